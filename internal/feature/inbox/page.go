package inbox

import (
	"cmp"
	"context"
	"time"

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
	Forecast *Forecast `json:"forecast,omitempty"`
}

type bellJSON struct {
	Seen       string    `json:"seen"`
	Unseen     int       `json:"unseen"`
	MutedUntil time.Time `json:"muted_until,omitzero"`
}

func (r *Receipt) inboxState(now time.Time) State {
	state := State{statusJSON: r.status(), Seen: message.FormatID(r.Marks.Seen()), Unseen: r.Unseen}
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
// h. It creates no position. The query must have passed its method Check. The error may match
// message.ErrNotIssued.
func (s *Service) Inbox(ctx context.Context, g grant.Grant, h message.Holder, q Query) (Page, error) {
	return grant.Use(g, Rights, func(key string) (Page, error) {
		receipt, err := s.cfg.Positions.Load(ctx, g, h)
		if err != nil {
			return Page{}, err
		}
		p := s.newPager(key, q, s.newReader(receipt))
		page, err := p.read(ctx)
		if err = cmp.Or(err, checkNotTimes(p.outline.record.First, q.Before, q.IDs)); err != nil {
			return Page{}, err
		}
		_, page.State = s.summarize(key, &p.reader, &p.outline, q.WantsForecast)
		return page, nil
	})
}

// summarize counts the messages of the outline for the reader. It returns the counts both as a
// Receipt and as a State. The State includes a forecast if wantsForecast is true.
func (s *Service) summarize(key string, r *reader, o *outline, wantsForecast bool) (Receipt, State) {
	receipt := r.count(o, fullCount)
	state := receipt.inboxState(s.cfg.Now())
	if wantsForecast {
		state.Forecast = r.forecast(o, s.cfg.MaxStored(key))
	}
	return receipt, state
}
