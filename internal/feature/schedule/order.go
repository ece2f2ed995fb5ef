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

// A reminder passes a campaign that is due before it, but the jobs of one key keep their order. So
// a job that is ahead in the queue takes the earlier jobs of its key along. Their entries stay
// behind, and are dropped when their turn comes. Firing a job twice is harmless, as with two
// leaders.

const (
	// fewJobs is the number of jobs that are read for each key at first, together with other keys.
	fewJobs = 4
	// maxSearchedJobs is the most jobs that a key may have for one of them to pass other keys.
	maxSearchedJobs = 1024
)

var errManyJobs = errors.New("the key has too many scheduled pushes to search")

// addOvertaken returns the firings together with the earlier jobs of their keys, in order. It
// leaves out and keeps the firings that must wait for their turn.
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
		if searched += len(page); searched > maxSearchedJobs {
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
