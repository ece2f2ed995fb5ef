package schedule

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// Cancel cancels the key's scheduled push of that name, or all of them if the name is empty. It
// returns how many it has cancelled. These pushes are never stored. Cancel works in a full store.
func (s *Service) Cancel(ctx context.Context, key, name string) (int, error) {
	return s.cancelWithReason(ctx, key, name, "")
}

func (s *Service) cancelWithReason(ctx context.Context, key, name, reason string) (total int, err error) {
	// The jobs in the store are cancelled even if the outbox fails.
	var outboxErr error
	if s.cfg.CancelInOutbox != nil {
		total, outboxErr = s.cfg.CancelInOutbox(ctx, key, name)
	}
	err = s.eachPage(ctx, spanOf(key, name), func(jobs []*job) error {
		n, err := s.cancelJobs(ctx, jobs, reason)
		total += n
		return err
	})
	if name != "" {
		total = min(total, 1) // The pushes of one name would have replaced each other.
	}
	return total, cmp.Or(err, unknownOutcome(outboxErr))
}

// cancelOnce applies a push that cancels. If the push is repeated with its idempotency key, it
// spares the jobs that were added after its first success.
func (s *Service) cancelOnce(ctx context.Context, p *message.Push) error {
	request := s.request(&job{Push: *p}, confirmed)
	err := s.eachPage(ctx, spanOf(p.Key, p.Schedule.Name), func(jobs []*job) error {
		// Reading the request after the jobs also covers a first attempt that has just ended.
		found, err := s.cfg.Items.GetItems(ctx, requestSet, []string{request.Name})
		if err == nil && found[0] == nil {
			_, err = s.cancelJobs(ctx, jobs, "")
		}
		return err
	})
	if err != nil || len(p.IdemKey) == 0 {
		return err
	}
	return s.cfg.Items.PutItems(store.WithReserve(ctx), []store.Item{request})
}

// cancelJobs cancels and deletes the jobs that have not fired, and returns their number.
func (s *Service) cancelJobs(ctx context.Context, jobs []*job, reason string) (n int, err error) {
	outcomes, isNew := make([]store.Item, len(jobs)), make([]bool, len(jobs))
	err = parallel.Each(len(jobs), maxCalls, func(i int) (err error) {
		outcomes[i], isNew[i], err = s.cfg.Items.CreateItem(store.WithReserve(ctx), s.outcome(jobs[i].id, cancelled))
		return err
	})
	if err != nil {
		return 0, unknownOutcome(err)
	}
	var ended []*job
	for i, j := range jobs {
		if outcomes[i].Version == cancelled {
			ended = append(ended, j)
		}
		if isNew[i] {
			n++
		}
	}
	s.Stats.Cancelled.Add(int64(n))
	s.noteCancellations(ctx, ended, reason)
	return n, unknownOutcome(s.remove(ctx, ended, entriesOf(ended)))
}

// LastVersion returns a number that divides the jobs that exist now from later ones; see Erase.
func (s *Service) LastVersion(ctx context.Context) (int64, error) {
	_, version, err := s.readCurrent(ctx, nil)
	return version, err
}

// Erase deletes the jobs of a user's keys, up to the given version. These keys have one of the
// endings, each of which contains "#", and isOwn accepts them. Unlike Cancel, Erase also stops a
// push that has fired and is waiting for a retry.
func (s *Service) Erase(ctx context.Context, endings []string, isOwn func(key string) bool, lastVersion int64) error {
	isErased := func(key string, version int64) bool { return version <= lastVersion && isOwn(key) }
	isKept := func(j *job) bool { return !isErased(j.Key, j.id.version()) }
	for _, ending := range endings {
		names := spanOfEnding(ending)
		if err := s.eraseCancellations(ctx, names, isErased); err != nil {
			return err
		}
		if err := s.eachPage(ctx, names, func(jobs []*job) error { return s.erase(ctx, slices.DeleteFunc(jobs, isKept)) }); err != nil {
			return err
		}
	}
	return nil
}

// spanOfEnding returns a range of names that includes the jobs of all keys with the given ending.
// It may include jobs of other users: if a user's ID contains "#" or ",", the names of the jobs
// begin with only a part of that ID.
func spanOfEnding(ending string) span {
	return prefixSpan(strings.TrimSuffix(keyPrefix(ending), ending+"\x00"))
}

func (s *Service) erase(ctx context.Context, jobs []*job) error {
	var outcomes []store.Item
	for _, j := range jobs {
		outcome := s.outcome(j.id, cancelled)
		outcome.Value = []byte(erasedValue)
		outcomes = append(outcomes, outcome)
	}
	if err := s.cfg.Items.PutItems(store.WithReserve(ctx), outcomes); err != nil {
		return err
	}
	s.Stats.Cancelled.Add(int64(len(jobs)))
	return s.remove(ctx, jobs, entriesOf(jobs))
}

// remove deletes jobs before entries, because a job without an entry would stay for ever.
func (s *Service) remove(ctx context.Context, jobs []*job, entries []store.Item) error {
	items := make([]store.Item, len(jobs))
	for i, j := range jobs {
		items[i] = j.reference()
	}
	if err := s.cfg.Items.DeleteItems(ctx, items); err != nil {
		return err
	}
	return s.cfg.Items.DeleteItems(ctx, entries)
}

func entriesOf(jobs []*job) (entries []store.Item) {
	for _, j := range jobs {
		entries = append(entries, j.id.entry(j.id.due(), confirmed))
	}
	return entries
}
