package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/itemqueue"
)

const (
	// The leader fires the jobs in pages. A page ends when it reaches either limit.
	pageJobs  = 1024
	pageBytes = 4 << 20
	// postponement is how far the entry of a failed push moves back if it delays other entries.
	postponement = 5 * time.Second
)

// Run fires the jobs that are due while this node is the leader. It returns when ctx ends.
func (s *Service) Run(ctx context.Context) {
	peers.Lead(ctx, s.cfg.Nodes, events.Key, peers.Duty{Work: s.work, StandBy: s.standBy})
}

func (s *Service) standBy(context.Context) time.Duration {
	s.Stats.dueSince.Store(nil)
	s.queue.Rewind()
	return itemqueue.PollInterval
}

// work calls fireDue, and reports its failures.
func (s *Service) work(ctx context.Context) time.Duration {
	pause, err := s.fireDue(ctx)
	if err == nil || ctx.Err() != nil {
		s.Stats.failure.Store(nil)
		return pause
	}
	if s.Stats.failure.Swap(&err) == nil && s.Stats.lag() > 0 {
		s.cfg.Log.Warn("scheduled pushes are delayed", "err", err)
	}
	return itemqueue.PollInterval
}

// A page is a batch of entries that are due. The slices have one element for each entry.
type page struct {
	entries  []store.Item
	jobs     []*job  // nil if the job is gone or was replaced
	hasFired []bool  // the job is to be pushed
	failures []error // why the push must be repeated
	isFull   bool    // further entries may be due
}

// fireDue fires one page of jobs, and returns the pause before the next page.
func (s *Service) fireDue(ctx context.Context) (pause time.Duration, err error) {
	entries, pause, err := s.queue.Scan(ctx, s.cfg.Now(), pageJobs)
	if err != nil {
		return 0, err
	}
	if s.measureLag(entries); len(entries) == 0 {
		return pause, nil
	}
	p, err := s.claim(ctx, entries)
	if err != nil {
		return 0, err
	}
	if s.push(ctx, p); p.isFull {
		pause = 0
	}
	return pause, cmp.Or(s.finish(ctx, p), cmp.Or(p.failures...))
}

// measureLag records since when the first of the entries has been due. Postponed entries are still
// overdue, so the record stays until they have had their next attempt.
func (s *Service) measureLag(entries []store.Item) {
	switch now := s.cfg.Now(); {
	case now.Before(s.postponedUntil.Add(postponement)):
	case len(entries) == 0:
		s.Stats.dueSince.Store(nil)
	default:
		s.Stats.dueSince.Store(new(time.Now().Add(itemqueue.DueTime(&entries[0]).Sub(now))))
	}
}

// claim decides the outcomes of as many entries as fit into a page, and reads their jobs.
func (s *Service) claim(ctx context.Context, entries []store.Item) (*page, error) {
	var claims []store.Item
	var ids, names []string
	n, total := 0, 0
	for ; n < len(entries) && total < pageBytes; n++ {
		id, name, size := decodeEntry(&entries[n])
		claims, total = append(claims, s.outcome(id, fired)), total+size
		ids, names = append(ids, claims[n].Name), append(names, name)
	}
	if err := s.cfg.Items.PutItems(ctx, claims); err != nil {
		return nil, err
	}
	outcomes, err := s.cfg.Items.GetItems(ctx, outcomeSet, ids)
	if err != nil {
		return nil, err
	}
	items, err := s.cfg.Items.GetItems(ctx, jobSet, names)
	p := &page{entries[:n], make([]*job, n), make([]bool, n), make([]error, n), n == pageJobs || n < len(entries)}
	for i, it := range items {
		if it == nil {
			continue
		}
		switch j, err := decodeJob(it); {
		case err != nil:
			p.failures[i] = err
		case outcomes[i] == nil:
			p.failures[i] = errors.New("the store has lost a write")
		case string(j.id[:]) == ids[i]:
			p.jobs[i], p.hasFired[i] = j, outcomes[i].Version == fired
		}
	}
	return p, err
}

// push pushes the jobs that have fired, and records the temporary failures in p.
func (s *Service) push(ctx context.Context, p *page) {
	pushes, indexes := make([]message.Push, 0, len(p.jobs)), make([]int, 0, len(p.jobs))
	for i, j := range p.jobs {
		if p.hasFired[i] {
			push := j.Push
			push.Schedule, push.IdemKey = nil, j.id[:]
			pushes, indexes = append(pushes, push), append(indexes, i)
		}
	}
	if len(pushes) == 0 {
		return
	}
	ctx = message.WithoutWaiting(ctx) // Jobs wait for a new owner in the queue.
	isBlocked := map[string]bool{}
	for n, r := range s.cfg.Publish(ctx, pushes) {
		i, key := indexes[n], pushes[n].Key
		// An invalid push makes other pushes of its call fail too, so each of them is tried alone.
		if r.Err != nil && !isBlocked[key] && (message.IsPermanent(r.Err) || errors.Is(r.Err, message.ErrSkipped)) {
			r = s.cfg.Publish(ctx, pushes[n:n+1])[0]
		}
		switch {
		case r.Err == nil:
			if !r.Duplicate {
				s.Stats.Pushed.Add(1)
			}
		case message.IsPermanent(r.Err) && !isBlocked[key]:
			s.Stats.Rejected.Add(1)
			s.cfg.Log.Error("a scheduled push was refused, and is dropped", "key", key, "schedule", p.jobs[i].Schedule.Name, "err", r.Err)
		default:
			p.failures[i], isBlocked[key] = fmt.Errorf("push to %q: %w", key, r.Err), true
		}
	}
}

// finish deletes the jobs and entries that need no further attempt. The entries of failed pushes
// keep their order, unless they would keep the leader from reaching other entries.
func (s *Service) finish(ctx context.Context, p *page) error {
	var ended []*job
	var handled, postponed []store.Item
	retryAt := s.cfg.Now().Add(postponement)
	for i, entry := range p.entries {
		switch {
		case p.failures[i] != nil && !p.isFull:
			continue
		case p.failures[i] != nil:
			s.postponedUntil = retryAt
			id, _, _ := decodeEntry(&entry)
			moved := id.entry(retryAt, confirmed)
			moved.Value = entry.Value
			postponed = append(postponed, moved)
		case p.jobs[i] != nil:
			ended = append(ended, p.jobs[i])
		}
		handled = append(handled, store.Item{Set: entrySet, Name: entry.Name, Version: entry.Version})
	}
	if err := s.cfg.Items.PutItems(ctx, postponed); err != nil {
		return err
	}
	return s.remove(ctx, ended, handled)
}
