package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/message"
	"gopush/internal/store"
)

const (
	pageJobs = 1024
	// partBytes is the size of the pushes at which a page is divided.
	partBytes = 4 << 20
)

// A firing is an attempt to push one job.
type firing struct {
	entry *jobs.Job // gets the result
	id    jobID
	name  string // of the job's item
	size  int

	job       *job  // nil if the job is gone or was replaced
	hasFired  bool  // the job is to be pushed
	storedID  int64 // the ID of the stored message, or 0
	isUnknown bool  // the outcome of the push is unknown
}

func newFiring(entry *jobs.Job) *firing {
	f := &firing{entry: entry}
	f.id, f.name, f.size = decodeEntry(&entry.Item)
	return f
}

// key returns the key of the job, or "" if its entry is malformed.
func (f *firing) key() string {
	_, rest, _ := strings.Cut(f.name, "\x00")
	key, _, _ := strings.Cut(rest, "\x00")
	return key
}

// keep leaves the entry in the queue for another attempt.
func (f *firing) keep(cause error) { f.entry.Keep, f.entry.Err = true, cause }

// handlePage fires the jobs of a page of entries.
func (s *Service) handlePage(ctx context.Context, p *jobs.Page) error {
	if err := s.fireReminders(ctx, p); err != nil {
		return err
	}
	return s.firePage(ctx, p)
}

func (s *Service) firePage(ctx context.Context, p *jobs.Page) (err error) {
	pending := make([]*firing, len(p.Jobs))
	for i, entry := range p.Jobs {
		pending[i] = newFiring(entry)
	}
	if p.IsAhead {
		if pending, err = s.addOvertaken(ctx, pending); err != nil {
			return err
		}
	}
	blocked := map[string]error{} // the keys whose further pushes must wait for one that has failed
	for len(pending) > 0 && err == nil {
		n := 0
		for size := 0; n < len(pending) && size < partBytes; n++ {
			size += pending[n].size
		}
		err = s.fire(ctx, pending[:n], blocked)
		pending = pending[n:]
	}
	return err
}

// fire pushes jobs, and deletes those that need no further attempt. The runner then deletes their
// entries.
func (s *Service) fire(ctx context.Context, all []*firing, blocked map[string]error) error {
	began := s.cfg.Now()
	if err := s.claim(ctx, all); err != nil {
		return err
	}
	s.push(ctx, all, blocked)
	if s.cfg.Now().Sub(began) >= maxAwaitedFiring {
		s.deleteErased(ctx, all)
	}
	var ended []store.Item
	for _, f := range all {
		if f.job != nil && !f.entry.Keep {
			ended = append(ended, f.job.reference())
		}
		f.job = nil // Free the payload.
	}
	return s.cfg.Items.DeleteItems(ctx, ended)
}

// claim decides the outcomes of jobs, and reads the jobs.
func (s *Service) claim(ctx context.Context, all []*firing) error {
	claims, ids, names := make([]store.Item, len(all)), make([]string, len(all)), make([]string, len(all))
	for i, f := range all {
		claims[i], ids[i], names[i] = s.outcome(f.id, fired), string(f.id[:]), f.name
	}
	if err := s.cfg.Items.PutItems(ctx, claims); err != nil {
		return err
	}
	outcomes, err := s.cfg.Items.GetItems(ctx, outcomeSet, ids)
	if err != nil {
		return err
	}
	items, err := s.cfg.Items.GetItems(ctx, jobSet, names)
	for i, it := range items {
		if it == nil {
			continue
		}
		switch j, err := decodeJob(it); {
		case err != nil:
			all[i].keep(err)
		case outcomes[i] == nil:
			all[i].keep(errors.New("the store has lost a write"))
		case j.id == all[i].id:
			all[i].job, all[i].hasFired = j, outcomes[i].Version == fired
		}
	}
	return err
}

// push pushes the jobs that have fired, and keeps the entries of those that fail for now.
func (s *Service) push(ctx context.Context, all []*firing, blocked map[string]error) {
	var pushes []message.Push
	var pushed []*firing
	for _, f := range all {
		if cause := blocked[f.key()]; f.hasFired && cause != nil {
			f.keep(cause)
		} else if f.hasFired {
			pushes, pushed = append(pushes, f.newPush()), append(pushed, f)
		}
	}
	if len(pushes) == 0 {
		return
	}
	ctx = message.WithoutWaiting(ctx) // Jobs wait for a new owner in the queue.
	for n, r := range s.cfg.Publish(ctx, pushes) {
		f, key := pushed[n], pushes[n].Key
		// An invalid push makes other pushes of its call fail too, so each of them is tried alone.
		if blocked[key] == nil && r.Err != nil && (message.IsPermanent(r.Err) || errors.Is(r.Err, message.ErrSkipped)) {
			r = s.pushAlone(ctx, pushes[n])
		}
		switch {
		case r.Err == nil:
			if !r.Duplicate {
				s.Stats.Pushed.Add(1)
			}
			f.storedID = r.ID
		case message.IsPermanent(r.Err) && blocked[key] == nil:
			s.Stats.noteRejection(r.Err)
			s.cfg.Log.Error("a scheduled push was refused, and is dropped", "key", key, "schedule", f.job.Schedule.Name, "err", r.Err)
		default:
			blocked[key] = cmp.Or(blocked[key], fmt.Errorf("push to %q: %w", key, r.Err))
			f.keep(blocked[key])
			f.isUnknown = errors.Is(r.Err, message.ErrUnknown)
		}
	}
}

// newPush returns the push of the job. Its idempotency key makes it safe to repeat.
func (f *firing) newPush() message.Push {
	push := f.job.Push
	push.Schedule, push.IdemKey = nil, f.id[:]
	return push
}

// pushAlone pushes p. If its wake-up has become impossible since it was scheduled, for example
// because the node no longer has a phone app, the message is stored without that.
func (s *Service) pushAlone(ctx context.Context, p message.Push) message.Result {
	r := s.cfg.Publish(ctx, []message.Push{p})[0]
	if !errors.Is(r.Err, message.ErrWakeAfter) {
		return r
	}
	if s.warnings.Allow(time.Minute) {
		s.cfg.Log.Warn("a scheduled push is stored without its wake-up", "key", p.Key, "err", r.Err)
	}
	p.WakeAfter = message.NoWake
	return s.cfg.Publish(ctx, []message.Push{p})[0]
}
