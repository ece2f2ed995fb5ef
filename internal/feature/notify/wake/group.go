package wake

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/store"
)

const (
	// maxBulkMembers limits the positions that are read for each key when many keys with bulk
	// deadlines are read together. A key with more positions counts as large. This limits the time
	// and the memory that a batch to many rooms takes at once.
	maxBulkMembers = 128
	// maxEarlierRecords limits the records that are read for a key with few members. If it has
	// more, a user may be woken more often than necessary. Large keys have no such limit.
	maxEarlierRecords = 4096
)

// handleGroup decides which users to wake in some keys, stores the records and events, and queues
// the notifications. The keys share each round trip. A key with too many members is only marked as
// large, and is handled later.
func (s *Service) handleGroup(ctx context.Context, keys []*dueKey, isInBulkLane bool) error {
	var decisions []*decision
	for i, loaded := range notify.Isolate(ctx, keys, s.loadDecisions) {
		keys[i].err = loaded.Err
		if loaded.Value != nil {
			decisions = append(decisions, loaded.Value)
		} else {
			keys[i].isLarge = loaded.Err == nil
		}
	}
	shared := s.newReads()
	var deciding sync.WaitGroup
	for _, d := range decisions {
		d.reads = shared
		deciding.Go(func() { d.key.err = d.decide(ctx) })
	}
	deciding.Wait()
	decisions = slices.DeleteFunc(decisions, func(d *decision) bool { return d.key.err != nil })
	if !isInBulkLane {
		decisions = postponeCrowds(decisions)
	}
	if err := s.saveWakeUps(ctx, decisions); err != nil {
		return err
	}
	notifyAll := func(ctx context.Context, some []*decision) ([]*decision, error) {
		if err := s.notify(ctx, some); err != nil {
			return nil, err
		}
		return some, s.hurryCovered(ctx, some)
	}
	for i, notified := range notify.Isolate(ctx, decisions, notifyAll) {
		decisions[i].key.err = notified.Err
	}
	return nil
}

// loadDecisions reads the members and the earlier wake-ups of keys. The result is nil for a large
// key.
func (s *Service) loadDecisions(ctx context.Context, keys []*dueKey) ([]*decision, error) {
	queries := make([]audience.Query, len(keys))
	for i, k := range keys {
		queries[i] = audience.Query{Key: k.name, Limit: audience.PageSize}
		if k.isBulk && len(keys)*audience.PageSize > groupKeys*maxBulkMembers {
			queries[i].Limit = maxBulkMembers
		}
	}
	pages, err := s.cfg.Audience.List(ctx, queries)
	if err != nil {
		return nil, err
	}
	decisions := make([]*decision, len(keys))
	var spans []store.Span
	for i, k := range keys {
		if !pages[i].IsPartial {
			decisions[i] = s.newDecision(k, pages[i], nil)
			spans = append(spans, recordSpan(k.name, k.deadlines[0].ID, maxEarlierRecords))
		}
	}
	found, err := s.cfg.Store.ReadItems(ctx, spans)
	if err != nil {
		return nil, fmt.Errorf("read earlier wake-ups: %w", err)
	}
	for _, d := range decisions {
		if d != nil {
			d.earlier, found = decodeRecords(d.key.name, found[0]), found[1:]
			d.repeats = slices.Clone(d.earlier)
		}
	}
	return decisions, nil
}
