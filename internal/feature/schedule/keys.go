package schedule

import (
	"context"
	"slices"
	"strings"

	"gopush/internal/store"
)

// KeyOfJob returns the key of the scheduled push that an item holds, or "" for any other item.
func KeyOfJob(it *store.Item) string {
	if it.Set != jobSet {
		return ""
	}
	_, rest, _ := strings.Cut(it.Name, "\x00")
	key, _, _ := strings.Cut(rest, "\x00")
	return key
}

// JobsOf selects the items that hold the scheduled pushes of key.
func JobsOf(key string) store.Span {
	names := spanOf(key, "")
	return store.Span{Set: jobSet, From: names.from, To: names.to}
}

// CancellationsOf selects the items that record the cancelled pushes of key.
func CancellationsOf(key string) store.Span {
	names := spanOf(key, "")
	return store.Span{Set: cancellationSet, From: names.from, To: names.to}
}

// Keys returns a page of the keys that have scheduled pushes, and the cursor for the next page. The
// first call passes an empty cursor, and the last page returns one.
func (s *Service) Keys(ctx context.Context, cursor string) (keys []string, next string, err error) {
	items, err := s.cfg.Items.ListItems(ctx, jobSet, max(cursor, store.NameAfter(counterName)), "", batchJobs)
	for i := range items {
		keys = append(keys, KeyOfJob(&items[i]))
	}
	if len(items) == batchJobs {
		next = store.NameAfter(items[batchJobs-1].Name)
	}
	return slices.Compact(keys), next, err
}
