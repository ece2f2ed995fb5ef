package schedule

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"gopush/internal/feature/jobs"
	"gopush/internal/store"
)

// A single scheduled push may overtake a large batch that was due earlier, but the jobs of one key
// must keep their order. So when a job overtakes others, the earlier jobs of its key are fired with
// it. The entries of those earlier jobs stay in the queue, and are dropped when the runner reaches
// them. Firing a job twice is harmless, and can also happen when there are two leaders.

const (
	// fewJobs is the number of jobs that are read for each key at first, together with other keys.
	fewJobs = 4
	// maxSearchedJobs limits the search for the earlier jobs of a key. If a key has more jobs, none
	// of them overtakes the jobs of other keys.
	maxSearchedJobs = 1024
)

var errManyJobs = errors.New("the key has too many scheduled pushes to search")

// addOvertaken returns the firings together with the earlier jobs of their keys, in order. A firing
// that must wait for its turn is left out of the result, and its entry stays in the queue.
func (s *Service) addOvertaken(ctx context.Context, page []*firing) (all []*firing, _ error) {
	byKey := map[string][]*firing{}
	for _, f := range page {
		byKey[f.key()] = append(byKey[f.key()], f)
	}
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(byKey)), batchJobs/fewJobs) {
		spans := make([]store.Span, len(keys))
		for i, key := range keys {
			names := spanOf(key, "")
			spans[i] = store.Span{Set: jobSet, From: names.from, To: names.to, Limit: fewJobs}
		}
		found, err := s.cfg.Items.ReadItems(ctx, spans)
		if err != nil {
			return nil, err
		}
		for i, key := range keys {
			earlier, err := s.findEarlier(ctx, byKey[key], found[i])
			if err == nil {
				all = append(append(all, earlier...), byKey[key]...)
				continue
			}
			if errors.Is(err, errManyJobs) {
				err = nil // Waiting for the earlier jobs is no failure.
			}
			for _, f := range byKey[key] {
				f.keep(err)
			}
		}
	}
	slices.SortStableFunc(all, compareFirings)
	return all, nil
}

func compareFirings(a, b *firing) int { return bytes.Compare(a.id[:], b.id[:]) }

// findEarlier returns firings for the other jobs of a key that precede any of the given ones. The
// items are the first jobs of the key.
func (s *Service) findEarlier(ctx context.Context, own []*firing, items []store.Item) (earlier []*firing, err error) {
	last := slices.MaxFunc(own, compareFirings)
	searched := 0
	visit := func(page []*job) error {
		for _, j := range page {
			f := newFiring(&jobs.Job{Item: j.entry(j.id.due(), confirmed)})
			if compareFirings(f, last) < 0 && !slices.ContainsFunc(own, func(other *firing) bool { return other.id == f.id }) {
				earlier = append(earlier, f)
			}
		}
		searched += len(page)
		if searched > maxSearchedJobs {
			return errManyJobs
		}
		return nil
	}
	if len(items) == fewJobs {
		err = s.eachPage(ctx, spanOf(last.key(), ""), visit)
		return earlier, err
	}
	page, err := decodeJobs(items)
	if err == nil {
		err = visit(page)
	}
	return earlier, err
}
