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
	// crowdJobs is the number of jobs with one time that the prompt lane leaves to the backlog.
	crowdJobs = message.BulkPushes
	// maxPromptLag is how old all jobs of a full scan must be for the prompt lane to skip ahead.
	maxPromptLag = time.Second
)

// A queue is a Queue with the state that its lanes share.
type queue struct {
	Queue
	runner                *Runner
	prompt, backlog, bulk *lane // bulk is nil unless HasBulk is set
	small                 *lane // nil unless HasSmallBulk is set
	lanes                 []*lane
	bulkEnd               string // the name at which the bulk lane ends, and the small one begins
	front                 string // the name that follows both bulk lanes
	warnings              pace.Throttle

	mu       sync.Mutex             // also guards some fields of the lanes
	boundary string                 // the name at which the prompt lane begins; front if there is no backlog
	active   map[string]bool        // the jobs in progress, by name
	scans    map[chan struct{}]bool // each channel is closed when the jobs of one scan are handled
}

func newQueue(r *Runner, cfg Queue) *queue {
	q := &queue{Queue: cfg, runner: r, active: map[string]bool{}, scans: map[chan struct{}]bool{}}
	if q.Now == nil {
		q.Now = time.Now
	}
	q.prompt, q.backlog = q.addLane(), q.addLane()
	if q.HasBulk {
		q.bulk = q.addLane()
		q.front = q.Times.Prefix(time.UnixMilli(endOfBulk))
		q.bulkEnd = q.front
	}
	if q.HasSmallBulk {
		q.small = q.addLane()
		q.bulkEnd = q.Times.Prefix(time.UnixMilli(startOfSmall))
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
		switch it := &items[i]; {
		case it.Set != q.Set:
		case it.Name < q.bulkEnd:
			q.bulk.include(it.Name)
		case it.Name < q.front:
			q.small.include(it.Name)
		case it.Name < q.boundary:
			q.backlog.include(it.Name)
		default:
			q.prompt.include(it.Name)
		}
	}
}

// divide takes the items that the prompt lane has read. It returns the leading ones that this lane
// should handle, and the name at which it should continue, or "" if it gets all items.
func (q *queue) divide(items []store.Item, isFull bool) (prompt []store.Item, next string) {
	due := func(i int) time.Time { return q.Times.Due(items[i].Name) }
	for i := 0; i+crowdJobs <= len(items); i++ {
		if !due(i).Equal(due(i + crowdJobs - 1)) {
			continue
		}
		if i > 0 {
			return items[:i], items[i].Name
		}
		return nil, q.extendBacklog(items[0].Name, due(0))
	}
	if now := q.Now(); isFull && now.Sub(due(len(items)-1)) > maxPromptLag {
		return nil, q.extendBacklog(items[0].Name, now.Add(-maxPromptLag))
	}
	return items, ""
}

// extendBacklog leaves all jobs up to a time to the backlog, and returns the new boundary.
func (q *queue) extendBacklog(first string, last time.Time) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.boundary = max(q.Times.after(last), store.NameAfter(first))
	q.backlog.include(min(first, q.prompt.start))
	return q.boundary
}

// endBacklog is called when the backlog has no jobs before the given boundary.
func (q *queue) endBacklog(boundary string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.boundary == boundary {
		q.boundary = q.front
	}
}

// beginScan returns the jobs in progress, and a function to call when the jobs of the scan are
// handled. The scan must skip these jobs, because it may still find one that ends meanwhile.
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
