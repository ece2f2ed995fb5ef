package wake

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
)

// maxSearchedItems is the maximum number of store items that Due reads in each of its two searches:
// from the front of the queue, and from the time at which it expects the deadlines.
const maxSearchedItems = 2000

// Due returns the times of the unhandled deadlines of the messages of key with from <= ID <= to,
// indexed by message ID. The store orders deadlines by time and not by key, and Due searches only
// some of them. So on a busy node it may miss a deadline, especially if the push has set its own
// wake_after.
func (s *Service) Due(ctx context.Context, key string, from, to int64) (map[int64]time.Time, error) {
	if !s.hasReceiver() {
		return nil, nil
	}
	due := map[int64]time.Time{}
	expected := message.IDTime(max(from, 0)).Add(s.cfg.Namespaces().For(key).WakeAfter)
	for _, start := range []string{"", jobs.Millis.Prefix(expected)} {
		items, err := s.cfg.Store.ListItems(ctx, DeadlineSet, start, "", maxSearchedItems)
		if err != nil {
			return nil, fmt.Errorf("read deadlines: %w", err)
		}
		addDue(due, items, key, from, to)
		if len(items) < maxSearchedItems {
			break
		}
	}
	return due, nil
}

// DueFirst is like Due without an upper bound, but reads only the first few deadlines of the queue.
// It is for callers that ask about many keys, and can derive most deadlines from the messages.
func (s *Service) DueFirst(ctx context.Context, key string, from int64) (map[int64]time.Time, error) {
	if !s.hasReceiver() {
		return nil, nil
	}
	const maxBytes = 8 << 10
	due := map[int64]time.Time{}
	err := itemsearch.EachPage(ctx, s.cfg.Store, store.Span{Set: DeadlineSet}, itemsearch.NewBudget(maxBytes), func(items []store.Item) error {
		addDue(due, items, key, from, math.MaxInt64)
		return nil
	})
	if err != nil && !errors.Is(err, itemsearch.ErrTooLong) {
		return nil, fmt.Errorf("read deadlines: %w", err)
	}
	return due, nil
}

// addDue adds the deadlines in items that belong to the messages of key with from <= ID <= to.
func addDue(due map[int64]time.Time, items []store.Item, key string, from, to int64) {
	for i := range items {
		// A malformed item is skipped here; the leader logs it.
		misses, deadlines, _ := decodeDeadlines(items[i].Value)
		for _, d := range deadlines {
			if misses == 0 && d.Key == key && from <= d.ID && d.ID <= to {
				due[d.ID] = jobs.Millis.Due(items[i].Name)
			}
		}
	}
}
