package schedule

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
)

// KeysWithJobs returns the keys that have the given ending and scheduled pushes. It may also return
// keys of other users, so the caller must check each key.
func (s *Service) KeysWithJobs(ctx context.Context, ending string) (keys []string, err error) {
	err = s.eachPage(ctx, spanOfEnding(ending), func(jobs []*job) error {
		for _, j := range jobs {
			keys = append(keys, j.Key)
		}
		return nil
	})
	return slices.Compact(keys), err
}

// VisitCancellations calls visit for each recorded cancellation, until visit fails. It selects the
// keys as KeysWithJobs does.
func (s *Service) VisitCancellations(ctx context.Context, ending string, visit func(key string, c *Cancellation) error) error {
	names := spanOfEnding(ending)
	all := store.Span{Set: cancellationSet, From: names.from, To: names.to}
	return itemsearch.EachPage(ctx, s.cfg.Items, all, nil, func(items []store.Item) error {
		for _, it := range items {
			var c Cancellation
			parts := strings.SplitN(it.Name, "\x00", 3) // These are the user, the key and the name.
			if len(parts) < 3 || json.Unmarshal(it.Value, &c) != nil {
				continue
			}
			c.Name = parts[2]
			if err := visit(parts[1], &c); err != nil {
				return err
			}
		}
		return nil
	})
}
