package schedule

import (
	"context"
	"errors"

	"gopush/internal/message"
	"gopush/internal/store"
)

// maxListBytes is the size of the pushes at which a page of List ends.
const maxListBytes = 1 << 20

var errListFull = errors.New("the list is full")

// A span selects the jobs whose items have from <= Name < to.
type span struct{ from, to string }

// prefixSpan relies on keys and names being UTF-8, which has no byte 0xff.
func prefixSpan(prefix string) span { return span{prefix, prefix + "\xff"} }

// spanOf selects the key's job of that name, or all its jobs if the name is empty.
func spanOf(key, name string) span {
	if name == "" {
		return prefixSpan(keyPrefix(key))
	}
	return span{keyPrefix(key) + name, store.NameAfter(keyPrefix(key) + name)}
}

// eachPage passes the jobs of a span to visit, until that returns an error.
func (s *Service) eachPage(ctx context.Context, names span, visit func([]*job) error) error {
	return s.eachPageOfSize(ctx, names, batchJobs, visit)
}

func (s *Service) eachPageOfSize(ctx context.Context, names span, pageJobs int, visit func([]*job) error) error {
	for {
		items, err := s.cfg.Items.ListItems(ctx, jobSet, names.from, names.to, pageJobs)
		if err != nil || len(items) == 0 {
			return err
		}
		jobs, err := decodeJobs(items)
		if err != nil {
			return err
		}
		if err := visit(jobs); err != nil || len(items) < pageJobs {
			return err
		}
		names.from = store.NameAfter(items[len(items)-1].Name)
	}
}

// List returns up to limit scheduled pushes of key, in the order of their names, beginning after
// the given name. It also reports whether more follow.
func (s *Service) List(ctx context.Context, key, after string, limit int) (pushes []message.Push, more bool, err error) {
	names, size := spanOf(key, ""), 0
	names.from += store.NameAfter(after)
	pageJobs := min(limit, batchJobs-1) + 1 // One further job shows that more follow.
	err = s.eachPageOfSize(ctx, names, pageJobs, func(jobs []*job) error {
		ids := make([]string, len(jobs))
		for i, j := range jobs {
			ids[i] = string(j.id[:])
		}
		outcomes, err := s.cfg.Items.GetItems(ctx, outcomeSet, ids)
		for i, outcome := range outcomes {
			switch {
			case outcome != nil && outcome.Version == cancelled: // A crash has left the job behind.
			case len(pushes) == limit || size >= maxListBytes:
				return errListFull
			default:
				pushes, size = append(pushes, jobs[i].Push), size+jobs[i].Size()
			}
		}
		return err
	})
	if errors.Is(err, errListFull) {
		return pushes, true, nil
	}
	return pushes, false, err
}
