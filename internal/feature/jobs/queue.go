package jobs

import (
	"context"
	"maps"
	"sync"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/message"
	"gopush/internal/store"
)

const (
	// If at least crowdJobs jobs are due at the same time, the prompt lane leaves them to the
	// backlog lane.
	crowdJobs = message.BulkPushes
	// If a scan reaches its limit and even its newest job is later than maxPromptLag, the queue is
	// behind. The prompt lane then leaves all jobs that are so late to the backlog lane.
	maxPromptLag = time.Second
)

// A queue is a Queue with the state that its lanes share. The item names front and boundary divide
// the queue's set among the lanes:
//
//	fixed lanes < front <= backlog < boundary <= prompt
//
// Only boundary changes. It equals front while there is no backlog.
type queue struct {
	Queue
	runner          *Runner
	prompt, backlog *lane
	fixed           []*lane // indexed by lane.number
	lanes           []*lane // all of the above
	front           string  // the name at which the last fixed lane ends; "" without such lanes
	warnings        pace.Throttle

	mu       sync.Mutex             // also guards some fields of the lanes
	boundary string                 // the name at which the prompt lane begins
	active   map[string]bool        // the jobs in progress, by name
	scans    map[chan struct{}]bool // each channel is closed when the jobs of one scan are handled
}

func newQueue(r *Runner, cfg Queue) *queue {
	q := &queue{Queue: cfg, runner: r, active: map[string]bool{}, scans: map[chan struct{}]bool{}}
	if q.Now == nil {
		q.Now = time.Now
	}
	q.prompt, q.backlog = q.addLane(), q.addLane()
	for number, isUsed := range [fixedLanes]bool{q.HasBulk, q.HasSmallBulk, q.HasHigh} {
		if isUsed {
			l := q.addLane()
			l.number, l.from = number, q.front
			l.to = q.Times.Prefix(time.UnixMilli(int64(number+1) * laneMillis))
			q.fixed, q.front = append(q.fixed, l), l.to
		}
	}
	q.boundary = q.front
	return q
}

func (q *queue) addLane() *lane {
	l := &lane{queue: q, resting: map[*delay]bool{}, wake: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
	q.lanes = append(q.lanes, l)
	return l
}

// mayWork reports whether this node should start jobs of q.
func (q *queue) mayWork(ctx context.Context) bool {
	return ctx.Err() == nil && q.runner.cfg.Nodes.Leads(q.Leader) && (q.IsOn == nil || q.IsOn())
}

func (q *queue) observe(ctx context.Context, err error) {
	if q.Observe != nil && ctx.Err() == nil {
		q.Observe(err)
	}
}

// notice wakes the lanes of those items that belong to q.
func (q *queue) notice(items []store.Item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range items {
		if items[i].Set == q.Set {
			q.laneOf(items[i].Name).include(items[i].Name)
		}
	}
	if q.Recency != nil {
		for _, l := range q.fixed {
			l.noteArrival(items)
		}
	}
}

// laneOf returns the lane of the job with the given name. The caller holds q.mu.
func (q *queue) laneOf(name string) *lane {
	for _, l := range q.fixed {
		if name < l.to {
			return l
		}
	}
	if name < q.boundary {
		return q.backlog
	}
	return q.prompt
}

// divide decides which of the items of a scan the prompt lane handles itself, and leaves crowds and
// late jobs to the backlog lane. isFull means that the scan has reached its limit.
//
// The result "prompt" is a prefix of items. The result "next" is the name at which the next scan
// must begin, or "" if that prefix has all items.
func (q *queue) divide(items []store.Item, isFull bool) (prompt []store.Item, next string) {
	due := func(i int) time.Time { return q.Times.Due(items[i].Name) }
	for i := 0; i+crowdJobs <= len(items); i++ {
		if !due(i).Equal(due(i + crowdJobs - 1)) {
			continue
		}
		if i > 0 { // Handle the jobs before the crowd first. The next scan begins with the crowd.
			return items[:i], items[i].Name
		}
		return nil, q.extendBacklog(items[0].Name, due(0))
	}
	if now := q.Now(); isFull && now.Sub(due(len(items)-1)) > maxPromptLag {
		return nil, q.extendBacklog(items[0].Name, now.Add(-maxPromptLag))
	}
	return items, ""
}

// extendBacklog gives the backlog lane all jobs that are due by the time "last", and at least the
// job with the name "first". It returns the new boundary.
func (q *queue) extendBacklog(first string, last time.Time) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.boundary = max(q.Times.after(last), store.NameAfter(first))
	q.backlog.include(min(first, q.prompt.start))
	return q.boundary
}

// endBacklog returns the backlog's range to the prompt lane. The caller has found no jobs before
// the given boundary. If the boundary has moved since then, the backlog has new jobs and stays.
func (q *queue) endBacklog(boundary string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.boundary == boundary {
		q.boundary = q.front
	}
}

// beginScan registers a scan for Runner.AwaitPages. The caller must call end when the jobs of the
// scan have been handled.
//
// The scan must skip the jobs in "active", which are in progress now. They are copied before the
// read, because the read may still return a job that ends meanwhile, which would then run twice.
func (q *queue) beginScan() (active map[string]bool, end func()) {
	done := make(chan struct{})
	q.mu.Lock()
	defer q.mu.Unlock()
	q.scans[done] = true
	return maps.Clone(q.active), func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		delete(q.scans, done)
		close(done)
	}
}
