package inbox

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/web"
)

// maxPageAttempts limits how often a page is selected again, because some of its messages were
// removed before their payloads were read.
const maxPageAttempts = 16

var errUnsteady = fmt.Errorf("%w: the messages change faster than they can be read", message.ErrUnavailable)

// A pager selects the messages of a page from an outline, and reads only their payloads.
type pager struct {
	service *Service
	key     string
	reader  reader

	view   string
	ids    []int64 // in ascending order
	before int64
	limit  int

	outline outline
	loaded  []message.Message
}

func (s *Service) newPager(key string, q Query, r reader) *pager {
	p := &pager{service: s, key: key, reader: r, view: q.View, ids: sortIDs(q.IDs)}
	p.before = int64(*cmp.Or(q.Before, new(ID(math.MaxInt64))))
	p.limit = max(*cmp.Or(q.Limit, new(maxInboxMessages)), min(q.LongLimit, maxLongPage))
	if p.view == "" && len(p.ids) == 0 {
		p.view = viewInbox
	}
	return p
}

// lowerBound returns an ID up to which no message belongs on the page.
func (p *pager) lowerBound() int64 {
	switch {
	case p.limit == 0 || p.view == viewUnread:
		return p.reader.floor
	case len(p.ids) > 0:
		return p.ids[0] - 1
	case p.view == viewArchived:
		return p.reader.Marks.Below(positions.ArchivedMark, 1)
	}
	return 0
}

// need returns the range of messages that the outline must cover. The range is always large enough
// to count the unread messages, and usually large enough to fill the page.
func (p *pager) need() need {
	if bound := p.lowerBound(); bound != 0 {
		return need{after: min(p.reader.floor, bound), limit: fullCount}
	}
	const spare = 8 // for archived messages, and to see whether another page follows
	return need{after: min(p.reader.floor, p.before-1), least: p.limit + spare, limit: fullCount}
}

// read returns the page without its counts. Afterwards, p.outline agrees with the page.
func (p *pager) read(ctx context.Context) (page Page, err error) {
	p.outline, err = p.service.outlineOf(ctx, p.key, p.need())
	if err != nil || p.limit == 0 {
		return page, err
	}
	for range maxPageAttempts {
		selected, next, err := p.find(ctx)
		if err != nil {
			return page, err
		}
		missing, err := p.load(ctx, selected)
		if err != nil {
			return page, fmt.Errorf("read messages: %w", err)
		}
		if len(missing) == 0 {
			return p.assemble(selected, next), nil
		}
		if err := p.replaceMissing(ctx, missing); err != nil {
			return page, fmt.Errorf("read messages: %w", err)
		}
	}
	return page, errUnsteady
}

// find returns the entries of the page, and the ID below which the next page begins, or 0. It reads
// beyond the outline if necessary. That search has a limit of its own, so that a client can reach
// the oldest messages.
func (p *pager) find(ctx context.Context) (selected []*entry, next int64, err error) {
	o, err := p.service.withIDs(ctx, p.key, p.outline, p.ids)
	q := store.HeadQuery{Key: p.key, After: p.lowerBound(), Limit: 2 * maxInboxMessages}
	for searched := 0; err == nil; q.Limit = maxPageHeads {
		selected, next = p.selectFrom(&o)
		q.To = min(o.after, p.before-1)
		switch {
		case next != 0 || len(p.ids) > 0 || q.To <= q.After:
			return selected, next, nil
		case searched >= int(fullCount):
			return selected, o.after + 1, nil
		}
		var n int
		n, err = p.service.extend(ctx, &o, q)
		searched += max(n, maxInboxMessages) // Short pages have large messages.
	}
	return nil, 0, err
}

// selectFrom is like find, but looks only at o.
func (p *pager) selectFrom(o *outline) (selected []*entry, next int64) {
	size := 0
	for e := range o.live(p.reader.now) {
		// Skip an edit whose first ID is older than the outline. The messages between that ID and
		// the outline come first, and have not been read yet.
		isWanted := e.place() > o.after
		if len(p.ids) > 0 {
			isWanted = e.isAmong(p.ids)
		}
		if !isWanted || e.place() >= p.before || !p.reader.flagsOf(e).isIn(p.view) {
			continue
		}
		size += e.size
		if len(selected) == p.limit || len(selected) > 0 && size > maxInboxBytes {
			return selected, selected[len(selected)-1].place()
		}
		selected = append(selected, e)
	}
	return selected, 0
}

// load makes p.loaded hold the selected messages, and returns the IDs of those that are gone.
func (p *pager) load(ctx context.Context, selected []*entry) (missing []int64, err error) {
	for _, e := range selected {
		if err := web.ReserveMessage(ctx, e.size); err != nil {
			return nil, err
		}
		missing = append(missing, e.id)
	}
	slices.Sort(missing)
	slices.Reverse(missing)
	isLoaded := func(id int64) bool { return p.indexOf(id) >= 0 }
	p.loaded = slices.DeleteFunc(p.loaded, func(m message.Message) bool { return !slices.Contains(missing, m.ID) })
	missing = slices.DeleteFunc(missing, isLoaded)
	found, err := p.service.source.getMessages(ctx, p.key, slices.Clone(missing))
	p.loaded = append(p.loaded, found...)
	return slices.DeleteFunc(missing, isLoaded), err
}

func (p *pager) indexOf(id int64) int {
	for i := range p.loaded {
		if p.loaded[i].ID == id {
			return i
		}
	}
	return -1
}

// replaceMissing updates the outline after some of its messages were removed. The removed messages
// may have newer versions. It reads these versions together with their payloads, so that the page
// also gets a message that is replaced all the time.
func (p *pager) replaceMissing(ctx context.Context, missing []int64) error {
	if err := web.ReserveMessage(ctx, web.AnyMessage); err != nil {
		return err
	}
	record, err := p.service.cfg.Store.Info(ctx, p.key)
	if err != nil {
		return err
	}
	added, err := p.service.source.readAfter(ctx, p.key, p.outline.last)
	if err != nil {
		return err
	}
	newer := outline{record: record}
	var heads []store.Head
	for i := range slices.Backward(added) {
		heads = append(heads, store.HeadOf(&added[i]))
		newer.last = max(newer.last, added[i].ID)
	}
	newer.entries = p.service.hasher.entriesOf(heads, p.reader.now)
	p.outline.addNewer(newer, p.reader.now)
	p.loaded = append(p.loaded, added...)
	if len(added) == 0 || newer.last >= record.Last { // No further version can be waiting.
		p.outline.entries = slices.DeleteFunc(slices.Clone(p.outline.entries), func(e entry) bool {
			return record.Length == 0 && e.id <= record.Last || slices.Contains(missing, e.id)
		})
	}
	return nil
}

func (p *pager) assemble(selected []*entry, next int64) (page Page) {
	page.Messages = make([]Item, len(selected))
	for i, e := range selected {
		page.Messages[i] = Item{p.loaded[p.indexOf(e.id)], p.reader.flagsOf(e)}
	}
	if next != 0 {
		page.Next = message.FormatID(next)
	}
	return page
}
