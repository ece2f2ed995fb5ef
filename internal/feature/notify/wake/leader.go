package wake

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/feature/events"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemqueue"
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
	// maxMisses is how often the leader looks again for a message that it has not found, after 2, 4,
	// 8, 16 and 32 seconds. Usually the message was deleted or its push has failed, but a slow append
	// may also store it after its deadline.
	maxMisses = 5
)

func (s *Service) standBy(context.Context) time.Duration {
	s.Stats.noteIdle()
	s.scanner.Rewind()
	return itemqueue.PollInterval
}

// work calls handleDue, and reports its failures.
func (s *Service) work(ctx context.Context) time.Duration {
	if !s.hasReceiver() { // The deadlines wait until a reload adds one.
		return s.standBy(ctx)
	}
	pause, err := s.handleDue(ctx)
	if err == nil || ctx.Err() != nil {
		s.failures = 0
		s.Stats.failure.Store(nil)
		return pause
	}
	s.Stats.noteFailure(err)
	if s.failures++; s.failures&(s.failures-1) == 0 {
		s.cfg.Log.Warn("wake-ups are delayed", "err", err, "failures", s.failures)
	}
	return pause
}

// handleDue acts on the oldest deadlines that are due. It returns how long the caller should wait
// before it calls handleDue again, also after an error.
func (s *Service) handleDue(ctx context.Context) (pause time.Duration, err error) {
	scanCtx, cancel := context.WithTimeout(ctx, s.cfg.StoreTimeout)
	defer cancel()
	items, pause, err := s.scanner.Scan(scanCtx, s.cfg.Now(), maxScanItems)
	if err != nil {
		return itemqueue.PollInterval, fmt.Errorf("read deadlines: %w", err)
	}
	if len(items) == maxScanItems {
		pause = 0
	}
	var keyErr error
	for len(items) > 0 && s.cfg.Nodes.Leads(events.Key) {
		if keyErr == nil {
			s.Stats.noteWaiting(s.cfg.Now().Sub(itemqueue.DueTime(&items[0])))
		}
		p := s.readPage(items)
		if err := s.handlePage(ctx, p); err != nil {
			return itemqueue.PollInterval, err
		}
		items, keyErr = items[len(p.items):], cmp.Or(keyErr, p.keyErr())
	}
	switch {
	case pause == 0: // More deadlines are due.
	case keyErr != nil:
		pause = itemqueue.PollInterval
	default:
		s.Stats.noteIdle()
	}
	return pause, keyErr
}

// A page is a batch of due deadlines that are handled, and then removed, together.
type page struct {
	items []store.Item
	keys  map[string][]dueDeadline
	// groups divides the keys. It is set by handlePage.
	groups []*group
}

// keyErr returns the error of the first key of p that could not be handled, or nil.
func (p *page) keyErr() (err error) {
	for _, g := range p.groups {
		err = cmp.Or(err, cmp.Or(g.failures...))
	}
	return err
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
// removes the deadlines. It is safe to repeat after a failure at any point. A failure that concerns
// only some keys is not returned: their deadlines stay in the queue, and p.keyErr has the cause.
func (s *Service) handlePage(ctx context.Context, p *page) error {
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(p.keys)), groupKeys) {
		p.groups = append(p.groups, newGroup(p, keys))
	}
	if err := parallel.Each(len(p.groups), maxGroups, func(i int) error { return s.handleGroup(ctx, p.groups[i]) }); err != nil {
		return err
	}
	if err := s.cfg.Store.DeleteItems(ctx, p.items); err != nil {
		return fmt.Errorf("remove deadlines: %w", err)
	}
	return nil
}
