package inbox

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"time"

	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// Rights are the rights that a client needs to list its inbox.
const Rights = grant.Subscribe | grant.History

// maxInboxBytes limits the messages of a Page, unless it has only one.
const maxInboxBytes = 256 << 10

// State has the counts of an inbox, in the JSON of all protocols.
type State struct {
	statusJSON
	bellJSON
}

type bellJSON struct {
	Seen       string    `json:"seen"`
	Unseen     int       `json:"unseen"`
	MutedUntil time.Time `json:"muted_until,omitzero"`
}

func (r *Receipt) inboxState(now time.Time) State {
	state := State{r.status(), bellJSON{Seen: message.FormatID(r.Marks.Seen()), Unseen: r.Unseen}}
	if end := message.IDTime(r.Marks.MuteEnd()); end.After(now) {
		state.MutedUntil = end.UTC()
	}
	return state
}

// Flags is what the marks of a user say about one message, in the JSON of all protocols.
type Flags struct {
	IsRead     bool `json:"read"`
	IsArchived bool `json:"archived"`
}

// An Item is a message in the inbox of one user.
type Item struct {
	message.Message
	Flags
}

// A Page is the answer to a Query. Each protocol encodes the messages in its own form.
type Page struct {
	State
	Messages []Item `json:"-"`
	Next     string `json:"next,omitempty"` // the value of "before" for the next page
}

// Truncate leaves all but the first n messages to the next page. n must be positive.
func (p *Page) Truncate(n int) {
	if n < len(p.Messages) {
		p.Messages, p.Next = p.Messages[:n], message.FormatID(p.Messages[n-1].FirstID())
	}
}

// Inbox returns a page of the messages of a key, newest first, with the counts of the read marker
// h. It creates no position. The query must have passed its method Check.
func (s *Service) Inbox(ctx context.Context, g grant.Grant, h message.Holder, q Query) (Page, error) {
	return grant.Use(g, Rights, func(key string) (Page, error) {
		receipt, err := s.cfg.Positions.Load(ctx, g, h)
		if err != nil {
			return Page{}, err
		}
		p := newPager(q, Receipt{Receipt: receipt})
		err = p.fill(ctx, s.counter.newScanner(key, fullCount, p.visit))
		p.State = p.receipt.inboxState(s.cfg.Now())
		return p.Page, err
	})
}

// A pager fills a page and counts the unread messages in one scan, so that both agree.
type pager struct {
	Page
	receipt Receipt
	floor   int64 // the messages up to this ID are not counted

	view   string
	ids    []int64 // in ascending order
	before int64
	limit  int
	size   int // of the messages so far, in bytes
}

func newPager(q Query, r Receipt) *pager {
	p := &pager{receipt: r, floor: r.floor(), view: q.View, ids: sortIDs(q.IDs)}
	p.before, p.limit = int64(*cmp.Or(q.Before, new(ID(math.MaxInt64)))), *cmp.Or(q.Limit, new(maxInboxMessages))
	if p.view == "" && len(p.ids) == 0 {
		p.view = viewInbox
	}
	return p
}

// isFull reports whether the page has all its messages, and one that shows that more follow.
func (p *pager) isFull() bool {
	return p.limit == 0 || len(p.Messages) > p.limit || len(p.Messages) > 1 && p.size > maxInboxBytes
}

func (p *pager) visit(m *message.Message) (wantsMore bool) {
	flags, isCounted := p.receipt.flagsOf(m), m.FirstID() > p.floor
	if isCounted {
		p.receipt.tally(m, flags)
	}
	if !p.isFull() && m.FirstID() < p.before && flags.isIn(p.view) && (len(p.ids) == 0 || hasID(p.ids, m)) {
		kept := Item{*m, flags}
		kept.Payload = bytes.Clone(m.Payload) // The payload may share its memory with many others.
		p.Messages, p.size = append(p.Messages, kept), p.size+m.Size()
	}
	return isCounted || !p.isFull()
}

func (p *pager) fill(ctx context.Context, sc *scanner) error {
	after := min(p.floor, p.lowerBound())
	err := sc.scan(ctx, after, math.MaxInt64)
	p.receipt.MoreUnread, p.floor = sc.cutAt > p.floor, math.MaxInt64
	switch {
	case err != nil || p.isFull():
	case len(p.ids) > 0:
		err = sc.finishWith(ctx, p.ids)
	case sc.cutAt > 0:
		// The page gets a limit of its own, so that a client can reach the oldest messages.
		if err = sc.scan(ctx, after, min(sc.cutAt, p.before-1)); sc.cutAt > 0 {
			p.Next = message.FormatID(sc.cutAt + 1)
		}
	}
	p.Truncate(p.limit)
	for i, size := 0, 0; i < len(p.Messages) && err == nil; i++ {
		err = sc.restorePayload(ctx, &p.Messages[i].Message)
		if size += p.Messages[i].Size(); size > maxInboxBytes {
			p.Truncate(max(i, 1))
		}
	}
	return err
}

// lowerBound returns an ID up to which no message belongs on the page.
func (p *pager) lowerBound() int64 {
	switch {
	case p.limit == 0 || p.view == viewUnread:
		return p.floor
	case len(p.ids) > 0:
		return p.ids[0] - 1
	case p.view == viewArchived:
		return p.receipt.Marks.Below(positions.ArchivedMark, 1)
	}
	return 0
}
