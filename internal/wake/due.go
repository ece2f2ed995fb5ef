package wake

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/message"
)

// maxSearchedItems is the most items that Due reads from each of its starting points.
const maxSearchedItems = 2000

// Due returns the deadlines that are still to be handled for the messages of key with
// from <= ID <= to, by message ID. Deadlines are ordered by time and not by key, so on a busy node
// Due may miss one, above all if its push has set its own wake_after.
func (s *Service) Due(ctx context.Context, key string, from, to int64) (map[int64]time.Time, error) {
	if !s.hasReceiver() {
		return nil, nil
	}
	due := map[int64]time.Time{}
	expected := message.IDTime(max(from, 0)).Add(s.cfg.Namespaces().For(key).WakeAfter)
	for _, start := range []string{"", timePrefix(expected)} {
		items, err := s.cfg.Store.ListItems(ctx, deadlineSet, start, "", maxSearchedItems)
		if err != nil {
			return nil, fmt.Errorf("read deadlines: %w", err)
		}
		for i := range items {
			misses, deadlines, _ := decodeDeadlines(items[i].Value) // The leader reports a malformed item.
			for _, d := range deadlines {
				if misses == 0 && d.Key == key && from <= d.ID && d.ID <= to {
					due[d.ID] = dueTime(&items[i])
				}
			}
		}
		if len(items) < maxSearchedItems {
			break
		}
	}
	return due, nil
}
