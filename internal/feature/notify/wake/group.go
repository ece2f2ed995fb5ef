package wake

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/base/parallel"
	"gopush/internal/feature/events"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemqueue"
)

// A group is a part of the keys of a page, whose records and events are written together. Its
// slices have one element for each key.
type group struct {
	due       time.Time // when the first deadline of the page was due
	keys      []string
	deadlines [][]dueDeadline // sorted by message ID
	decisions []decision
	// failures has the errors that concern only one key. Such a key is tried again later, and does
	// not keep the other keys from being handled.
	failures []error
}

func newGroup(p *page, keys []string) *group {
	g := &group{due: itemqueue.DueTime(&p.items[0]), keys: keys, decisions: make([]decision, len(keys)), failures: make([]error, len(keys))}
	for _, key := range keys {
		deadlines := p.keys[key]
		slices.SortFunc(deadlines, func(a, b dueDeadline) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.misses, b.misses)) })
		// A deadline is in the queue twice if it was stored again, but its page was not removed.
		g.deadlines = append(g.deadlines, slices.CompactFunc(deadlines, func(a, b dueDeadline) bool { return a.Deadline == b.Deadline }))
	}
	return g
}

// tryEach calls do for the index of each key that has not failed, with up to limit calls in
// progress, and notes the errors.
func (g *group) tryEach(limit int, do func(i int) error) {
	_ = parallel.Each(len(g.keys), limit, func(i int) error {
		if g.failures[i] == nil {
			g.failures[i] = do(i)
		}
		return nil
	})
}

// handleGroup decides which users to wake in the keys of g. It stores the records and events,
// queues the notifications, and stores the deadlines that must be handled again.
func (s *Service) handleGroup(ctx context.Context, g *group) error {
	s.decideAll(ctx, g)
	if err := s.saveWakeUps(ctx, g); err != nil {
		return err
	}
	g.tryEach(maxNotifyCalls, func(i int) error { return s.notify(ctx, g.keys[i], g.decisions[i].wakeUps) })
	if items := s.remainingDeadlines(g); len(items) > 0 {
		if err := s.cfg.Store.PutItems(ctx, items); err != nil {
			return cmp.Or(cmp.Or(g.failures...), fmt.Errorf("postpone deadlines: %w", err))
		}
	}
	g.decisions = nil // Free the memory, because the page keeps all its groups.
	return nil
}

func (s *Service) decideAll(ctx context.Context, g *group) {
	highest, err := s.readPositions(ctx, g.keys)
	if err != nil {
		// Find out which keys are the cause.
		highest = make([][]positions.UserPosition, len(g.keys))
		g.tryEach(s.cfg.Readers, func(i int) error {
			one, err := s.readPositions(ctx, g.keys[i:i+1])
			copy(highest[i:], one)
			return err
		})
	}
	g.tryEach(s.cfg.Readers, func(i int) error { return g.decisions[i].decide(ctx, s, g.deadlines[i], highest[i]) })
}

func (s *Service) readPositions(ctx context.Context, keys []string) ([][]positions.UserPosition, error) {
	ctx, cancel := s.withCallTimeout(ctx)
	defer cancel()
	highest, err := s.cfg.Positions(ctx, keys)
	if err != nil {
		return nil, fmt.Errorf("read the positions of %q: %w", keys[0], err)
	}
	return highest, nil
}

// maxBatchBytes is the size of records at which a batch is full.
const maxBatchBytes = 512 << 10

// A batch holds records and their events, which are stored together.
type batch struct {
	records []store.Item
	events  []events.Event
	bytes   int
}

// saveWakeUps stores the records and the events of the keys of g that have not failed.
func (s *Service) saveWakeUps(ctx context.Context, g *group) error {
	var b batch
	for i := range g.keys {
		if g.failures[i] != nil {
			continue
		}
		keep := retentionOf(g.decisions[i].wakeUps)
		for _, w := range g.decisions[i].wakeUps {
			if s.addToBatch(&b, w, keep); b.bytes < maxBatchBytes {
				continue
			}
			if err := s.saveBatch(ctx, &b); err != nil {
				return err
			}
			b = batch{}
		}
	}
	return s.saveBatch(ctx, &b)
}

// retentionOf returns how long the records and results of the wake-ups of one key are kept.
func retentionOf(wakeUps []*wakeUp) time.Duration {
	users := 0
	for _, w := range wakeUps {
		users += len(w.Users)
	}
	return retentionFor(users)
}

func (s *Service) addToBatch(b *batch, w *wakeUp, keep time.Duration) {
	record := w.item(keep)
	if b.bytes += len(record.Value); !w.isRepeat {
		b.records = append(b.records, record)
		if sender := w.details.Sender; sender != "" {
			s.cfg.Quota.Charge(quota.Owner{User: sender}, quota.Item(quota.Deadlines, w.Key, &record))
		}
	}
	if w.EventID != "" && s.cfg.AppendEvents != nil {
		b.events = append(b.events, w.event())
	}
}

// saveBatch stores the records of b, and then their events.
func (s *Service) saveBatch(ctx context.Context, b *batch) error {
	if err := s.cfg.Store.PutItems(ctx, b.records); err != nil {
		return fmt.Errorf("record wake-ups: %w", err)
	}
	s.Stats.WakeUps.Add(int64(len(b.records)))
	if len(b.events) == 0 {
		return nil
	}
	ctx, cancel := s.withCallTimeout(ctx)
	defer cancel()
	return s.cfg.AppendEvents(ctx, b.events...)
}

// remainingDeadlines returns store items with the deadlines of g that must be handled again. Those
// of a key that has failed stay at the front of the queue, so that they keep their order with the
// key's later deadlines. Those whose messages were not found get a later time.
func (s *Service) remainingDeadlines(g *group) (items []store.Item) {
	var (
		failed  []message.Deadline
		missing [maxMisses][]message.Deadline // by how often the message was not found before
	)
	for i := range g.keys {
		if g.failures[i] != nil {
			for _, d := range g.deadlines[i] {
				failed = append(failed, d.Deadline)
			}
			continue
		}
		for _, d := range g.decisions[i].missing {
			if d.misses < maxMisses {
				missing[d.misses] = append(missing[d.misses], d.Deadline)
			}
		}
	}
	add := func(due time.Time, misses int, deadlines []message.Deadline) {
		for part := range slices.Chunk(deadlines, maxItemDeadlines) {
			items = append(items, deadlineItem(due, misses, part))
		}
	}
	add(g.due, 0, failed)
	for misses, deadlines := range missing {
		add(s.cfg.Now().Add(2*time.Second<<misses), misses+1, deadlines)
	}
	return items
}
