// Package jobs runs all work that is due at certain times: deadlines, notifications, scheduled
// pushes and the timeouts of streams.
//
// A queue is a set of items whose names begin with their times. A feature stores the items and
// supplies a handler. On the leader, the Runner finds the due items, passes them to the handler in
// pages, stores the follow-up items, deletes the finished ones, and reports delays. An item is
// deleted last, so any node can take over, and a handler must be safe to repeat.
//
// The existing job queues for Go cannot replace this package, because none runs on all four stores.
//
// # Lanes
//
// A queue is served in up to five lanes, which are ranges of its names. Each lane has its own scans
// and its own limit on the jobs in progress, so no lane waits for another one, and none can starve.
//
//	│ bulk       │ small bulk     │ high       │ backlog        │ prompt     │ not due yet
//	1970         1978             1987         1996             boundary     now
//
// The first three lanes have fixed ranges. The leader puts a due job there by naming it with
// BulkTime, SmallBulkTime or HighTime. These functions map the job's time to the years before 1996,
// in which no real job is due.
//
// The backlog is usually empty. When the prompt lane finds a crowd of jobs with the same time, or
// the old jobs of a queue that is behind, it moves the boundary past them. They then belong to the
// backlog, and the prompt lane is free for the jobs that become due next.
//
// A message.Priority selects the lane. If the backend states none, the node that receives the
// request derives it from the request's size. A job that overtakes others must take the earlier
// jobs of its key along; see order.go in the packages schedule and wake.
package jobs

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// A Queue describes a set of jobs and their handler.
type Queue struct {
	// Name is the queue's label in metrics. Several queues may share it.
	Name   string
	Set    string
	Leader string // the name for peers.Lead; the node that leads it does the work
	Times  TimeCode
	Now    func() time.Time // nil means time.Now

	// Handle works on a page of due jobs, and sets their results. After an error, the jobs stay,
	// and the lane begins again with its oldest job a second later.
	Handle   func(ctx context.Context, p *Page) error
	PageSize int
	// MaxJobs returns how many jobs of a lane may be in progress. If it is nil, a lane handles one
	// page after the other.
	MaxJobs      func() int
	HasBulk      bool // the feature uses BulkTime
	HasSmallBulk bool // the feature also uses SmallBulkTime
	HasHigh      bool // the feature uses HighTime, in addition to both others
	// Recency returns a number that is higher for the jobs of a later request. The fixed lanes
	// then give every second scan to the latest request; see lane_latest.go. The field may be nil.
	Recency func(*store.Item) int64
	// FindUrgent gets the jobs of the backlog in order, and returns those that must not wait for
	// their turn; see lane_urgent.go. It may get a job more than once. The field may be nil.
	FindUrgent func([]store.Item) []store.Item
	// Patience returns how long a due job may wait to share a pass with later jobs; see
	// lane_gather.go. The field may be nil.
	Patience func(*store.Item) time.Duration
	// RestIfUnsaved is the Result.Rest of a job whose result cannot be stored.
	RestIfUnsaved time.Duration
	// Overdue is the lag at which Status reports a problem.
	Overdue time.Duration

	// IsOn reports whether the jobs can be handled. Otherwise they wait. It may be nil.
	IsOn func() bool
	// Observe is called concurrently with the outcome of each call that the runner makes to the
	// store for this queue. It may be nil.
	Observe func(error)
}

// Config configures a Runner. All fields are required.
type Config struct {
	Items store.Items // each call must have a timeout
	Nodes peers.Nodes
	Log   *slog.Logger
}

// A Runner serves queues. It is safe for concurrent use.
type Runner struct {
	cfg    Config
	poller *poller
	added  chan struct{} // capacity 1; signals that Run must start new queues

	mu     sync.Mutex
	queues []*queue // only grows
}

// New returns a Runner. Call Run to start it.
func New(cfg Config) *Runner {
	// The polls read at full seconds, when the node's other periodic work runs; see sleep.Aligned.
	now := time.Now()
	origin := now.Add(-time.Duration(now.Nanosecond()) - gatherTime)
	return &Runner{cfg: cfg, poller: &poller{items: cfg.Items, origin: origin}, added: make(chan struct{}, 1)}
}

// Add adds a queue, before or while the runner runs. No two queues may have the same set.
func (r *Runner) Add(q Queue) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queues = append(r.queues, newQueue(r, q))
	sleep.Signal(r.added)
}

func (r *Runner) allQueues() []*queue {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.queues
}

// Run serves the queues that this node leads. It returns when ctx and all handlers have ended.
func (r *Runner) Run(ctx context.Context) {
	var lanes sync.WaitGroup
	for started := 0; ctx.Err() == nil; {
		for _, q := range r.allQueues()[started:] {
			started++
			for _, l := range q.lanes {
				lanes.Go(func() { l.run(ctx) })
			}
		}
		select {
		case <-r.added:
		case <-ctx.Done():
		}
	}
	lanes.Wait()
}

// Notice tells the runner of items that this node has stored, so that it need not wait for its next
// scan. It ignores items that are not jobs.
func (r *Runner) Notice(items []store.Item) {
	for _, q := range r.allQueues() {
		q.notice(items)
	}
}

// AwaitPages returns when this node has handled the jobs of the given sets that it had begun to
// read before the call. The only error is that of ctx.
func (r *Runner) AwaitPages(ctx context.Context, sets ...string) error {
	var scans []chan struct{}
	for _, q := range r.allQueues() {
		if slices.Contains(sets, q.Set) {
			q.mu.Lock()
			scans = slices.AppendSeq(scans, maps.Keys(q.scans))
			q.mu.Unlock()
		}
	}
	for _, done := range scans {
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
