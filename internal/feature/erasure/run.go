package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store/itemsearch"
)

const (
	// requestSearchBytes limits the bytes that a request reads in each search, so that its cost
	// does not depend on the data of other users. In a small app, the searches finish within this
	// limit, and no work is left for the leader.
	requestSearchBytes = 128 << 10
	// walkTime limits how long one attempt erases a user's keys. After that time, it finishes its
	// current page of keys, and leaves the other keys to the next attempt.
	walkTime = 5 * time.Second
	// stepTimeout limits a step for one user. A search has no limit but that of each read.
	stepTimeout  = time.Minute
	parallelJobs = 8
)

// A step deletes one kind of data. It has one of the two functions.
type step struct {
	name string
	// forUser deletes data that can be looked up by its user.
	forUser func(context.Context, *job) error
	// search deletes data that lies among that of other users, for many jobs at once.
	search func(context.Context, []*job, *itemsearch.Budget) error
}

// A delayError says why a step must continue later, although nothing has failed.
type delayError string

func (e delayError) Error() string { return string(e) }

// runSteps runs the open steps of jobs, and records the outcomes in the jobs. It goes on after a
// failure, because a store that is full or partly unreachable still allows other deletions.
func (s *Service) runSteps(ctx context.Context, all []*job) {
	for _, st := range s.steps() {
		open := slices.DeleteFunc(slices.Clone(all), func(j *job) bool { return slices.Contains(j.Done, st.name) })
		if len(open) > 0 {
			st.run(ctx, open)
		}
	}
}

func (st step) run(ctx context.Context, open []*job) {
	if st.forUser != nil {
		pauseAt := time.Now().Add(walkTime)
		forEach(open, func(j *job) {
			ctx, cancel := context.WithTimeout(ctx, stepTimeout)
			defer cancel()
			j.pauseAt = pauseAt
			j.record(st.name, st.forUser(ctx, j))
		})
		return
	}
	var budget *itemsearch.Budget
	if open[0].isInRequest {
		budget = itemsearch.NewBudget(requestSearchBytes)
	}
	err := st.search(ctx, open, budget)
	for _, j := range open {
		j.record(st.name, err)
	}
}

func forEach(all []*job, do func(*job)) {
	_ = parallel.Each(len(all), parallelJobs, func(i int) error {
		do(all[i])
		return nil
	})
}

// record notes the outcome of a step.
func (j *job) record(step string, err error) {
	_, isDelay := errors.AsType[delayError](err)
	switch {
	case j.noteMissing(err) == nil:
		j.Done = append(j.Done, step)
	case isDelay || errors.Is(err, itemsearch.ErrTooLong):
		j.delay = cmp.Or(j.delay, fmt.Errorf("%s: %w", step, err))
	default:
		j.err = cmp.Or(j.err, fmt.Errorf("erase the user's %s: %w", step, err))
	}
}

// noteMissing returns err, unless it only says that some nodes have not answered. The data in the
// store is deleted in that case, and the response names the nodes.
func (j *job) noteMissing(err error) error {
	if names, ok := errors.AsType[message.MissingNodes](err); ok {
		j.missing = append(j.missing, names...)
		return nil
	}
	return err
}
