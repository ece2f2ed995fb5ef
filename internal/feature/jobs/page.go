package jobs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"gopush/internal/store"
)

// A Job is a due item together with its result, which the handler sets.
type Job struct {
	store.Item
	Result

	isComplete bool
}

// A Result tells the runner what to do with a job. The zero value deletes the job.
type Result struct {
	Next []store.Item // stored before the job is deleted; for example, a retry at a later time
	// Keep leaves the job in its place, where it is tried again after about a second. It does not
	// block later jobs.
	Keep bool
	Err  error // why the job is delayed, for the status
	// Rest is how much longer the job counts as in progress. With Queue.MaxJobs, this limits the
	// rate of failing attempts.
	Rest time.Duration
}

// A Page holds due jobs of one lane, in the order of their times.
type Page struct {
	Jobs   []*Job
	IsBulk bool
	// IsAhead means that older jobs outside the bulk lane may be waiting. A handler that guarantees
	// the order of its jobs must then look for the older jobs itself.
	IsAhead bool

	lane *lane // nil if no Runner has made the page
}

// NewPage returns a page for a caller that runs a handler itself, and then calls Save.
func NewPage(items []store.Item) *Page {
	p := &Page{Jobs: make([]*Job, len(items))}
	for i := range items {
		p.Jobs[i] = &Job{Item: items[i]}
	}
	return p
}

// Complete applies the results of some jobs before the handler returns, so that they do not wait
// for a slow job of the page. Only the handler's goroutine may call it.
func (p *Page) Complete(ctx context.Context, done []*Job) {
	if len(done) == 0 || p.lane == nil {
		return
	}
	q := p.lane.queue
	// A node that is stopping completes these writes, so that the work is not repeated.
	unsaved, err := Save(context.WithoutCancel(ctx), q.runner.cfg.Items, done)
	q.observe(ctx, err)
	for _, j := range unsaved {
		j.Result = Result{Keep: true, Err: cmp.Or(j.Err, err), Rest: q.RestIfUnsaved}
	}
	var next []store.Item
	for _, j := range done {
		if !j.Keep {
			next = append(next, j.Next...)
		}
	}
	p.lane.release(ctx, done)
	q.runner.Notice(next)
}

// incomplete returns the jobs for which Complete has not been called.
func (p *Page) incomplete() []*Job {
	return slices.DeleteFunc(slices.Clone(p.Jobs), func(j *Job) bool { return j.isComplete })
}

// Save applies the results of jobs with two calls of the store, and returns the jobs for which that
// has failed. It deletes the jobs without follow-up items even if the store is full.
func Save(ctx context.Context, items store.Items, done []*Job) (unsaved []*Job, err error) {
	var next, ended []store.Item
	for _, j := range done {
		next = append(next, j.Next...)
	}
	if len(next) > 0 {
		err = items.PutItems(ctx, next)
	}
	for _, j := range done {
		if err != nil && len(j.Next) > 0 {
			unsaved = append(unsaved, j)
		} else if !j.Keep {
			ended = append(ended, store.Item{Set: j.Set, Name: j.Name, Version: j.Version})
		}
	}
	if len(ended) > 0 {
		if err := items.DeleteItems(ctx, ended); err != nil {
			return done, err
		}
	}
	return unsaved, err
}
