package wake

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"gopush/internal/events"
	"gopush/internal/message"
	"gopush/internal/parallel"
	"gopush/internal/sleep"
	"gopush/internal/store"
)

const (
	// maxScanItems is the maximum number of store items that one scan of the deadline queue reads.
	maxScanItems = 512
	// Items are added to a page until it has at least pageDeadlines deadlines.
	pageDeadlines = 8192
	// The keys of a page are handled in groups of groupKeys keys, up to maxGroups groups at a time,
	// so that one group is read while others are written. A group is small enough that pushes do
	// not wait long for its writes.
	groupKeys = 512
	maxGroups = 3
	// groupTimeouts is the time limit for handling one group of keys, in multiples of
	// store_timeout.
	groupTimeouts = 10
	// maxMisses is how often the leader looks again for a message that it has not found, after 2, 4,
	// 8, 16 and 32 seconds. Usually the message was deleted or its push has failed, but a slow append
	// may also store it after its deadline.
	maxMisses = 5
)

// watchDeadlines acts on the deadlines that are due, until ctx ends.
func (s *Service) watchDeadlines(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		if !s.cfg.IsLeader() {
			s.Stats.noteIdle()
			s.scanner.start = ""
			sleep.For(ctx, pollInterval)
			continue
		}
		pause, err := s.handleDue(ctx)
		if err == nil || ctx.Err() != nil {
			failures = 0
			s.Stats.failure.Store(nil)
			sleep.For(ctx, pause)
			continue
		}
		s.Stats.noteFailure(err)
		if failures++; failures&(failures-1) == 0 {
			s.cfg.Log.Warn("wake-ups are delayed", "err", err, "failures", failures)
		}
		sleep.For(ctx, pollInterval)
	}
}

// handleDue acts on the oldest deadlines that are due. It returns how long the caller should wait
// before it calls handleDue again.
func (s *Service) handleDue(ctx context.Context) (pause time.Duration, err error) {
	scanCtx, cancel := context.WithTimeout(ctx, s.cfg.StoreTimeout)
	defer cancel()
	items, pause, err := s.scanner.scan(scanCtx, s.cfg.Now(), maxScanItems)
	if err != nil {
		return 0, fmt.Errorf("read deadlines: %w", err)
	}
	if len(items) == maxScanItems {
		pause = 0
	}
	for len(items) > 0 && s.cfg.IsLeader() {
		s.Stats.noteWaiting(s.cfg.Now().Sub(dueTime(&items[0])))
		p := s.readPage(items)
		if err := s.handlePage(ctx, p); err != nil {
			return 0, err
		}
		items = items[len(p.items):]
	}
	if pause > 0 {
		s.Stats.noteIdle()
	}
	return pause, nil
}

// A page is a batch of due deadlines that are handled, and then removed, together.
type page struct {
	items []store.Item
	keys  map[string][]dueDeadline
}

type dueDeadline struct {
	message.Deadline
	misses int // how often the message was not found
}

// readPage decodes items from the start of the slice until the page is full, and returns the page.
func (s *Service) readPage(items []store.Item) *page {
	p := &page{keys: map[string][]dueDeadline{}}
	for i, total := 0, 0; i < len(items) && total < pageDeadlines; i++ {
		misses, deadlines, err := decodeDeadlines(items[i].Value)
		if err != nil {
			s.cfg.Log.Error("stored deadlines cannot be read, and are dropped", "err", err)
		}
		for _, d := range deadlines {
			p.keys[d.Key] = append(p.keys[d.Key], dueDeadline{d, misses})
		}
		p.items, total = items[:i+1], total+len(deadlines)
	}
	return p
}

// handlePage decides which users to wake for the deadlines of p, stores the outcome, and then
// removes the deadlines. It is safe to repeat after a failure at any point.
func (s *Service) handlePage(ctx context.Context, p *page) error {
	groups := slices.Collect(slices.Chunk(slices.Sorted(maps.Keys(p.keys)), groupKeys))
	if err := parallel.Each(len(groups), maxGroups, func(i int) error { return s.handleKeys(ctx, p, groups[i]) }); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, groupTimeouts*s.cfg.StoreTimeout)
	defer cancel()
	if err := s.cfg.Store.DeleteItems(ctx, p.items); err != nil {
		return fmt.Errorf("remove deadlines: %w", err)
	}
	return nil
}

// handleKeys decides which users to wake in the given keys of p. It stores the records and events,
// queues the notifications, and postpones the deadlines whose messages were not found.
func (s *Service) handleKeys(ctx context.Context, p *page, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, groupTimeouts*s.cfg.StoreTimeout)
	defer cancel()
	decisions, err := s.decideAll(ctx, p, keys)
	if err != nil {
		return err
	}
	var out outcome
	for i := range decisions {
		out.add(s, &decisions[i])
	}
	if err := s.cfg.Store.PutItems(ctx, out.records); err != nil {
		return fmt.Errorf("record wake-ups: %w", err)
	}
	s.Stats.WakeUps.Add(int64(len(out.records)))
	if len(out.events) > 0 {
		if err := s.cfg.AppendEvents(ctx, out.events...); err != nil {
			return err
		}
	}
	if err := s.notify(ctx, out.notifications); err != nil {
		return err
	}
	if err := s.cfg.Store.PutItems(ctx, s.postpone(out.missing)); err != nil {
		return fmt.Errorf("postpone deadlines: %w", err)
	}
	return nil
}

func (s *Service) decideAll(ctx context.Context, p *page, keys []string) ([]decision, error) {
	positions, err := s.cfg.Positions(ctx, keys)
	if err != nil {
		return nil, fmt.Errorf("read positions: %w", err)
	}
	decisions := make([]decision, len(keys))
	return decisions, parallel.Each(len(keys), s.cfg.Readers, func(i int) error {
		deadlines := p.keys[keys[i]]
		slices.SortFunc(deadlines, func(a, b dueDeadline) int { return cmp.Compare(a.ID, b.ID) })
		return decisions[i].decide(ctx, s, deadlines, positions[i])
	})
}

// An outcome collects what must be stored for the decisions of a group of keys.
type outcome struct {
	records       []store.Item
	notifications []*wakeUp
	events        []events.Event
	// deadlines whose messages were not found, indexed by how often that has happened before
	missing [maxMisses][]message.Deadline
}

func (o *outcome) add(s *Service, d *decision) {
	for _, w := range d.wakeUps {
		if !w.isRepeat {
			o.records = append(o.records, w.item())
		}
		if w.EventID != "" && s.cfg.AppendEvents != nil {
			o.events = append(o.events, w.event())
		}
		if len(w.subscribers) > 0 {
			o.notifications = append(o.notifications, w)
		}
	}
	for _, m := range d.missing {
		if m.misses < maxMisses {
			o.missing[m.misses] = append(o.missing[m.misses], m.Deadline)
		}
	}
}

// postpone returns store items with new, later deadlines for the messages that were not found, so
// that the leader looks for these messages again.
func (s *Service) postpone(missing [maxMisses][]message.Deadline) (items []store.Item) {
	for misses, deadlines := range missing {
		for part := range slices.Chunk(deadlines, maxItemDeadlines) {
			items = append(items, deadlineItem(s.cfg.Now().Add(2*time.Second<<misses), misses+1, part))
		}
	}
	return items
}
