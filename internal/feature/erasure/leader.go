package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/access/auditlog"
	"gopush/internal/feature/events"
	"gopush/internal/feature/jobs"
)

const (
	// takeOverAfter is the time after which the leader assumes that a request was interrupted.
	takeOverAfter = 10 * time.Second
	// Open jobs are due at multiples of passInterval, so that they share their searches.
	passInterval = 10 * time.Second
	jobsPerPass  = 1000
	// overdueAfter is the age at which the status reports an open job that has not failed.
	overdueAfter = 5 * time.Minute
)

// nextPass returns the time of the first pass that is at least half an interval away.
func (s *Service) nextPass() time.Time { return s.cfg.Now().Add(passInterval).Round(passInterval) }

// resume continues the jobs whose timers are in p.
func (s *Service) resume(ctx context.Context, p *jobs.Page) error {
	if err := s.cfg.Users.CatchUp(ctx); err != nil {
		return err
	}
	users := make([]string, len(p.Jobs))
	for i, timer := range p.Jobs {
		users[i] = userOfTimer(timer.Name)
	}
	found, err := s.load(ctx, users...)
	if err != nil {
		return err
	}
	var due []*job
	timers := map[*job]*jobs.Job{}
	for i, j := range found {
		switch {
		case j != nil && j.err != nil:
			p.Jobs[i].Result = jobs.Result{Keep: true, Err: j.err}
		case j != nil && j.timer().Name == p.Jobs[i].Name: // Any other timer is outdated.
			due = append(due, j)
			timers[j] = p.Jobs[i]
		}
	}
	forEach(due, func(j *job) { j.err = s.prepare(ctx, j) })
	s.runSteps(ctx, slices.DeleteFunc(slices.Clone(due), func(j *job) bool { return j.err != nil }))
	forEach(due, func(j *job) {
		err := s.conclude(ctx, j)
		timers[j].Result = jobs.Result{Keep: err != nil, Err: err}
	})
	return nil
}

// prepare finds out whether the user has returned, and takes over from an interrupted request.
func (s *Service) prepare(ctx context.Context, j *job) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	began := time.UnixMicro(j.Began).Truncate(time.Millisecond)
	if !j.IsHandedOver && s.cfg.Users.ErasedAt(j.user).Before(began) {
		if _, err := s.ban(ctx, j); err != nil {
			return err
		}
	}
	return s.advanceCutoff(ctx, j)
}

// advanceCutoff sets j.hasReturned. If the request of j has failed, it also moves the cutoff to the
// present, because the outbox and the schedules keep pushing to the user's keys until their pushes
// are erased. The cutoff becomes final when the user's ID may be in use again, that is, after the
// request has succeeded or the user has signed in.
func (s *Service) advanceCutoff(ctx context.Context, j *job) error {
	// The cutoff is taken first, so that it precedes any response or sign-in that the reads miss.
	now, err := s.newCutoff(ctx)
	if err != nil {
		return err
	}
	banned, err := s.cfg.Users.Banned(ctx, []string{j.user})
	if err != nil {
		return err
	}
	// A user who has returned and was then signed out counts as banned again. So a revocation after
	// the erasure also counts as a return.
	j.hasReturned = len(banned) == 0 || s.cfg.Users.RevokedAt(j.user).After(s.cfg.Users.ErasedAt(j.user))
	if j.IsHandedOver {
		return nil
	}
	isAnswered, err := s.isAnswered(ctx, j)
	if err != nil {
		return err
	}
	j.IsHandedOver = isAnswered || j.hasReturned
	if !j.IsHandedOver {
		j.Cutoff = now
	}
	return nil
}

// isAnswered reports whether the request of j was only slow, and has succeeded meanwhile.
func (s *Service) isAnswered(ctx context.Context, j *job) (bool, error) {
	stored, err := s.load(ctx, j.user)
	return err == nil && (stored[0] == nil || stored[0].IsHandedOver), err
}

// conclude deletes a job that is finished, and otherwise stores its progress.
func (s *Service) conclude(ctx context.Context, j *job) error {
	s.noteIfOverdue(j)
	if slices.Contains(j.Done, outboxStep) && slices.Contains(j.Done, schedulesStep) {
		j.IsHandedOver = true
	}
	if !j.IsHandedOver { // Pushes can still arrive, so the next attempt repeats all steps.
		j.Done, j.After = nil, ""
		if isAnswered, err := s.isAnswered(ctx, j); isAnswered || err != nil {
			return err
		}
	}
	switch {
	case j.err == nil && errors.Is(j.delay, errManyKeys):
		return s.save(ctx, j, s.cfg.Now().Add(time.Second))
	case j.isOpen():
		return s.save(ctx, j, s.nextPass())
	}
	result := map[string]any{"requested": time.UnixMicro(j.Began).UTC()}
	if len(j.missing) > 0 {
		result["missing"] = slices.Compact(slices.Sorted(slices.Values(j.missing)))
	}
	s.cfg.Audit(auditlog.Action{By: "gopush", Name: "finish an erasure", User: j.user, Result: result})
	return s.remove(ctx, j)
}

// An overdueJob is the job that the status reports.
type overdueJob struct {
	user  string
	err   error
	noted time.Time
}

func (s *Service) noteIfOverdue(j *job) {
	age := s.cfg.Now().Sub(time.UnixMicro(j.Began))
	if j.err == nil && (j.delay == nil || age < overdueAfter) {
		s.clearOverdue(j.user)
		return
	}
	err := fmt.Errorf("the erasure of the user %.64q has been open for %v: %w", j.user, age.Round(time.Second), cmp.Or(j.err, j.delay))
	s.overdue.Store(&overdueJob{j.user, err, time.Now()})
}

func (s *Service) clearOverdue(user string) {
	if known := s.overdue.Load(); known != nil && known.user == user {
		s.overdue.CompareAndSwap(known, nil)
	}
}

// Err describes an erasure that is failing or overdue, or what keeps all erasures pending. It
// returns nil if there is no such problem, and on all nodes but the leader.
func (s *Service) Err() error {
	if err := s.cfg.Index.Err(); err != nil {
		return err
	}
	// Each pass of the leader renews s.overdue while the job is open. An old value therefore means
	// that a repeated request has finished the erasure.
	known := s.overdue.Load()
	if known == nil || time.Since(known.noted) > 6*passInterval || !s.cfg.Nodes.Leads(events.Key) {
		return nil
	}
	return known.err
}
