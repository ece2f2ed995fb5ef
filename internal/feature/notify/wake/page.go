package wake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/feature/events"
	"gopush/internal/feature/jobs"
	"gopush/internal/message"
	"gopush/internal/store"
)

const (
	// pageItems is the number of store items in a page. Each has up to maxItemDeadlines deadlines.
	pageItems = 512
	// A page is handled in parts. Items are added to a part until it has at least partDeadlines.
	partDeadlines = 4096
	// The keys of a part are handled in groups of groupKeys keys, up to maxGroups groups at a time,
	// so that one group is read while others are written. A group is small enough that pushes do
	// not wait long for its writes.
	groupKeys = 512
	maxGroups = 3
	// bulkGroupKeys replaces groupKeys in the bulk lanes. An urgent notification needs about 20
	// round trips, and in a busy store each of them waits behind the calls of all groups in
	// progress.
	bulkGroupKeys = 128
	// If the deadlines of the small batches in a page together take maxPromptBulkBytes, which is
	// about 500 pushes, they move to the bulk lane. Fewer deadlines cause little delay, so they
	// stay in order with the other deadlines.
	maxPromptBulkBytes = 12 << 10
	// maxMisses is how often the leader looks again for a message that it has not found, after 2,
	// 4, 8, 16 and 32 seconds. Usually the message was deleted or its push has failed, but a slow
	// append may also store it after its deadline.
	maxMisses = 5
)

// handlePage decides which users to wake for the due deadlines, and stores the outcome.
func (s *Service) handlePage(ctx context.Context, page *jobs.Page) error {
	pending := page.Jobs
	if !page.IsBulk {
		var moved []*jobs.Job
		pending, moved = moveBulk(pending)
		for _, j := range moved {
			s.order.remember(&j.Item, s.cfg.Now())
		}
		// The moved deadlines are stored only after the rest of the page has been handled.
		// Otherwise the bulk lane could handle them before earlier deadlines of the same keys.
		defer page.Complete(ctx, moved)
	}
	for len(pending) > 0 {
		p := s.readPart(pending, page.IsBulk)
		if err := s.handlePart(ctx, p); err != nil {
			s.Stats.countFailure(err)
			return err
		}
		page.Complete(ctx, p.items)
		pending = pending[len(p.items):]
	}
	return nil
}

// findHigh returns the items with a high priority. It remembers the deadlines of the other items,
// which may now be overtaken; see order.go.
func (s *Service) findHigh(backlog []store.Item) (high []store.Item) {
	for _, it := range backlog {
		if priorityOf(&it) == message.High {
			high = append(high, it)
		} else {
			s.order.remember(&it, s.cfg.Now())
		}
	}
	return high
}

// moveBulk divides the jobs of a page. The jobs in "moved" get a result that stores them again in
// the bulk lane. They are the deadlines of campaigns, and also those of smaller batches if these
// reach maxPromptBulkBytes.
func moveBulk(all []*jobs.Job) (others, moved []*jobs.Job) {
	sizeOfSmall := 0
	for _, j := range all {
		if priorityOf(&j.Item) == message.SmallBulk {
			sizeOfSmall += len(j.Value)
		}
	}
	for _, j := range all {
		if p := priorityOf(&j.Item); p == message.Low || p == message.SmallBulk && sizeOfSmall >= maxPromptBulkBytes {
			moved = append(moved, j)
		} else {
			others = append(others, j)
		}
	}
	for _, j := range moved {
		prefix := jobs.Millis.Prefix(jobs.BulkTime(jobs.Millis.Due(j.Name)))
		j.Next = []store.Item{{Set: j.Set, Name: prefix + j.Name, Value: j.Value}}
	}
	return others, moved
}

// A part holds due deadlines that are handled, and then removed, together.
type part struct {
	items        []*jobs.Job
	keys         map[string]*dueKey
	isInBulkLane bool
}

// A dueKey is a key with its due deadlines, and with what has become of them.
type dueKey struct {
	name      string
	deadlines []dueDeadline    // sorted by message ID
	priority  message.Priority // the highest of the deadlines
	isBulk    bool             // all deadlines are bulk work

	isLarge bool          // the key has too many members to be handled together with other keys
	missing []dueDeadline // the deadlines whose messages were not found
	// err concerns only this key, which is tried again later, and does not keep the other keys from
	// being handled.
	err error
}

type dueDeadline struct {
	message.Deadline
	misses int // how often the message was not found
}

// readPart decodes items from the start of the slice until a part is full.
func (s *Service) readPart(items []*jobs.Job, isInBulkLane bool) *part {
	p := &part{keys: map[string]*dueKey{}, isInBulkLane: isInBulkLane}
	for i, total := 0, 0; i < len(items) && total < partDeadlines; i++ {
		misses, deadlines, err := decodeDeadlines(items[i].Value)
		if err != nil {
			s.cfg.Log.Error("stored deadlines cannot be read, and are dropped", "err", err)
		}
		priority := priorityOf(&items[i].Item)
		if isInBulkLane && priority != message.High {
			priority = message.Low
		}
		for _, d := range deadlines {
			k := p.keys[d.Key]
			if k == nil {
				k = &dueKey{name: d.Key, priority: priority}
				p.keys[d.Key] = k
			}
			d.Priority = priority
			k.deadlines = append(k.deadlines, dueDeadline{d, misses})
			k.priority = max(k.priority, priority)
		}
		p.items, total = items[:i+1], total+len(deadlines)
	}
	for _, k := range p.keys {
		k.deadlines = sortDeadlines(k.deadlines)
		k.isBulk = isInBulkLane || k.priority.IsBulk()
	}
	return p
}

// sortDeadlines sorts deadlines by message ID, and removes duplicates. A deadline is in the queue
// twice if it was stored again, but its old item was not removed.
func sortDeadlines(all []dueDeadline) []dueDeadline {
	slices.SortFunc(all, func(a, b dueDeadline) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.misses, b.misses)) })
	return slices.CompactFunc(all, func(a, b dueDeadline) bool { return a.ID == b.ID && a.Delay == b.Delay })
}

var errNotLeader = errors.New("the node is no longer the leader")

// handlePart is safe to repeat after a failure at any point. It does not return a failure that
// concerns only some keys, but keeps their deadlines.
func (s *Service) handlePart(ctx context.Context, p *part) error {
	if !s.cfg.Nodes.Leads(events.Key) {
		return errNotLeader
	}
	if err := s.cfg.Audience.Sync(ctx); err != nil {
		return err
	}
	keys := slices.SortedFunc(maps.Values(p.keys), func(a, b *dueKey) int { return cmp.Compare(a.name, b.name) })
	size := groupKeys
	if p.isInBulkLane {
		size = bulkGroupKeys
	}
	groups := slices.Collect(slices.Chunk(keys, size))
	if err := parallel.Each(len(groups), maxGroups, func(i int) error { return s.handleInOrder(ctx, groups[i], p.isInBulkLane) }); err != nil {
		return err
	}
	var failure error
	for _, k := range keys {
		if k.isLarge && p.isInBulkLane {
			k.err = s.handleLargeKey(ctx, k)
		}
		failure = cmp.Or(failure, k.err)
	}
	if items := p.laterDeadlines(s.cfg.Now()); len(items) > 0 {
		if err := s.cfg.Store.PutItems(ctx, items); err != nil {
			return cmp.Or(failure, fmt.Errorf("postpone deadlines: %w", err))
		}
		s.cfg.Jobs.Notice(items)
	}
	if failure != nil {
		s.Stats.countFailure(failure)
		p.keepFailed()
	}
	return nil
}

// laterDeadlines returns the items for the deadlines that are handled later: those of large keys,
// and those whose messages were not found. Large keys move to the small bulk lane, where they do
// not wait for the deadlines of large batches.
func (p *part) laterDeadlines(now time.Time) (items []store.Item) {
	type place struct {
		due      time.Time
		priority message.Priority
		misses   int
	}
	later := map[place][]message.Deadline{}
	for _, k := range p.keys {
		if k.isLarge && !p.isInBulkLane {
			for _, d := range k.deadlines {
				at := place{jobs.SmallBulkTime(jobs.Millis.Due(p.items[0].Name)).Add(-time.Millisecond), k.priority, d.misses}
				later[at] = append(later[at], d.Deadline)
			}
		}
		for _, d := range k.missing {
			at := place{now.Add(2 * time.Second << d.misses), k.priority, d.misses + 1}
			if k.isBulk {
				at.due = jobs.BulkTime(at.due)
			}
			if k.err == nil && d.misses < maxMisses {
				later[at] = append(later[at], d.Deadline)
			}
		}
	}
	for at, deadlines := range later {
		for chunk := range slices.Chunk(deadlines, maxItemDeadlines) {
			items = append(items, deadlineItem(at.due, at.priority, at.misses, chunk))
		}
	}
	return items
}

// keepFailed leaves the deadlines of the failed keys in their items, so that they keep their order
// with the later deadlines of these keys.
func (p *part) keepFailed() {
	for _, j := range p.items {
		misses, all, _ := decodeDeadlines(j.Value) // readPart has reported a malformed item.
		failed := slices.DeleteFunc(all, func(d message.Deadline) bool { return p.keys[d.Key].err == nil })
		if len(failed) == 0 {
			continue
		}
		j.Keep, j.Err = true, fmt.Errorf("wake the users of %q: %w", failed[0].Key, p.keys[failed[0].Key].err)
		if len(failed) < len(all) {
			j.Next = []store.Item{{Set: j.Set, Name: j.Name, Value: encodeDeadlines(misses, failed)}}
		}
	}
}
