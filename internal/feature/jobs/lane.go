package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/peers"
	"gopush/internal/store"
)

const (
	// PollInterval is how often the leader looks for jobs that other nodes have added.
	PollInterval = time.Second
	// minPause is the least time between two passes, except after Notice. It lets jobs accumulate
	// into pages.
	minPause = 100 * time.Millisecond
	// rewindInterval is how often a pass begins at the first name of its lane. Other passes skip
	// the names whose jobs were already deleted, because a read across deleted items is slow. If
	// another node stores a job among those names, the job may therefore wait for this long.
	rewindInterval = 5 * time.Second
)

// A lane serves the jobs of a queue whose item names lie in one range. Names begin with times, so a
// name also serves as a position in the queue. The package comment describes the lanes.
//
// A lane works in passes. A pass visits each job that was due when the pass began, and visits it
// once. It consists of scans, each of which is one read from the store. A scan hands its jobs to
// the handler in one or more pages.
type lane struct {
	queue   *queue
	wake    chan struct{} // capacity 1; ends a pause
	freed   chan struct{} // capacity 1; signals that jobs have ended
	workers sync.WaitGroup
	rewound time.Time // when a pass last began at the lane's first name; only run uses it
	// pollAt is the time of the lane's next poll, if its last pass found no job. Only the goroutine
	// of the method run uses it.
	pollAt time.Time

	isOutOfOrder bool // scanLatest or serveUrgent is running; only run uses it

	// Only a fixed lane has these fields. They never change.
	number   int    // see bulkLane
	from, to string // the range of names

	// queue.mu guards the following fields.
	start      string    // the name at which the next pass begins
	inProgress int       // the number of jobs that are being handled or are resting
	hadJobs    bool      // the lane has found a job at least once
	arrivals   []arrival // sorted by recency

	// The status reports the oldest of these delays. A job is "kept" if it stays in the store for
	// another attempt, and it may "rest" before that attempt; see Result. queue.mu guards them too.
	waiting    delay           // the next job to start, and the error that ended the last pass
	kept       delay           // the oldest job that this pass has kept
	keptBefore delay           // the same for the last complete pass
	resting    map[*delay]bool // the kept jobs that passes skip during their rest
}

// run serves the lane whenever this node is the leader. It returns when ctx and the lane's handlers
// have ended.
func (l *lane) run(ctx context.Context) {
	peers.Lead(ctx, l.queue.runner.cfg.Nodes, l.queue.Leader, peers.Duty{Work: l.work, StandBy: l.standBy, Wake: l.wake})
	l.workers.Wait()
}

func (l *lane) isFixed() bool { return l.to != "" }

func (l *lane) isBulk() bool { return l.isFixed() && l.number != highLane }

func (l *lane) locked(f func()) {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	f()
}

// include wakes the lane, and makes sure that its next pass does not skip the given name. The
// caller holds queue.mu.
func (l *lane) include(name string) {
	l.start = min(l.start, name)
	sleep.Signal(l.wake)
}

// idlePause returns how long a lane without jobs waits before its next pass. Only the prompt lane
// must poll often, because other nodes add their jobs there. The leader itself fills the other
// lanes, and wakes them when it does.
func (l *lane) idlePause() time.Duration {
	switch {
	case l == l.queue.prompt:
		return PollInterval
	case l.isFixed():
		// A former leader may still add jobs. The pause grows with the number of fixed lanes, so
		// that their total rate of polls does not.
		return time.Duration(max(len(l.queue.fixed), 2)) * rewindInterval
	}
	return time.Hour
}

// standBy resets the lane while this node must not work on the queue. It returns the pause before
// the next check.
func (l *lane) standBy(context.Context) time.Duration {
	l.rewound = time.Time{}
	l.locked(func() {
		l.waiting, l.kept, l.keptBefore = delay{}, delay{}, delay{}
		l.queue.boundary = l.queue.front
	})
	return sleep.Aligned(l.idlePause())
}

// work makes one pass, and returns the pause before the next one.
func (l *lane) work(ctx context.Context) time.Duration {
	if !l.queue.mayWork(ctx) {
		return l.standBy(ctx)
	}
	pause, err := l.pass(ctx)
	if err != nil {
		l.noteFailure(ctx, err)
		return PollInterval
	}
	l.locked(func() {
		// Without MaxJobs, a kept job gets no minimum rest, so this pause spaces its attempts.
		if !l.kept.since.IsZero() && l.queue.MaxJobs == nil {
			pause = PollInterval
		}
		// Only a further pass brings the status up to date.
		if !l.kept.since.IsZero() || l.inProgress > 0 {
			pause = min(pause, PollInterval)
		}
		l.waiting, l.kept, l.keptBefore = delay{}, delay{}, l.kept
	})
	return pause
}

// nameAfter returns the exclusive upper bound for the names of the lane's jobs that are due by t.
func (l *lane) nameAfter(t time.Time) string {
	if l.isFixed() {
		t = timeInLane(l.number, t)
	}
	return l.queue.Times.after(t)
}

// beginPass returns the range of names for a pass. The result "to" is exclusive. It is empty for
// the prompt lane, whose range has no end.
func (l *lane) beginPass(now time.Time) (from, to string) {
	q := l.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	// If the node has just begun to work, the fixed lanes must look for a former leader's jobs.
	if l == q.prompt && l.rewound.IsZero() {
		for _, other := range q.fixed {
			other.include("")
		}
	}
	if time.Since(l.rewound) > rewindInterval {
		l.start, l.rewound = "", time.Now()
	}
	// The next pass overlaps this one, so that it finds jobs that are stored slightly late.
	from, l.start = l.start, l.nameAfter(now.Add(-PollInterval))
	switch {
	case l.isFixed():
		return max(from, l.from), l.to
	case l == q.backlog:
		return max(from, q.front), q.boundary
	}
	return max(from, q.boundary), ""
}

// pass starts all due jobs of the lane, and returns the pause before the next pass.
func (l *lane) pass(ctx context.Context) (pause time.Duration, err error) {
	q, now := l.queue, l.queue.Now()
	from, to := l.beginPass(now)
	if l == q.backlog && to == q.front { // There is no backlog.
		return l.idlePause(), nil
	}
	first, err := l.listFirst(ctx, from, to)
	if err == nil && len(first) == 0 {
		if l == q.backlog {
			q.endBacklog(to)
		}
		l.pollAt = q.runner.poller.lastPollWithin(l.idlePause())
		return time.Until(l.pollAt), nil
	}
	if err == nil {
		from = first[0].Name
	}
	// The next pass must visit these jobs again, because some of them may be kept.
	l.locked(func() { l.start, l.hadJobs = min(l.start, from), l.hadJobs || err == nil })
	if err != nil {
		return 0, err
	}
	if l != q.backlog {
		to = l.nameAfter(now)
	}
	if from >= to { // The first job is not due yet.
		return min(max(q.Times.Due(from).Sub(now), minPause), PollInterval), nil
	}
	if wait, err := l.gather(ctx, &first[0], now); wait > 0 || err != nil {
		return wait, err
	}
	for searched := from; from < to && err == nil && q.mayWork(ctx); {
		if searched, err = l.serveUrgent(ctx, searched); err != nil {
			break
		}
		from, err = l.scan(ctx, from, to)
		if err == nil && from < to {
			err = l.scanLatest(ctx, from)
		}
	}
	return minPause - max(q.Now().Sub(now), 0), err
}

// listFirst returns the first job in a range of names, if there is one. If the call is the periodic
// poll of an idle lane, it shares one read of the store with other lanes.
func (l *lane) listFirst(ctx context.Context, from, to string) ([]store.Item, error) {
	isPoll := !l.pollAt.IsZero() && !time.Now().Before(l.pollAt)
	l.pollAt = time.Time{}
	if isPoll {
		// If the shared read fails, the lane repeats the read on its own, because the error may
		// come from a shard that only another lane needs.
		if first, err := l.queue.runner.poller.read(ctx, store.Span{Set: l.queue.Set, From: from, To: to, Limit: 1}); err == nil {
			l.queue.observe(ctx, nil)
			return first, nil
		}
	}
	return l.list(ctx, from, to, 1)
}

func (l *lane) list(ctx context.Context, from, to string, limit int) ([]store.Item, error) {
	items, err := l.queue.runner.cfg.Items.ListItems(ctx, l.queue.Set, from, to, limit)
	l.queue.observe(ctx, err)
	if err != nil {
		return nil, fmt.Errorf("read the jobs that are due: %w", err)
	}
	return items, nil
}

// scan reads the first jobs of a range of names, and passes them to the handler. It returns the
// name at which the next scan must begin.
func (l *lane) scan(ctx context.Context, from, to string) (next string, err error) {
	q := l.queue
	var pages sync.WaitGroup
	active, endScan := q.beginScan()
	defer l.workers.Go(func() {
		pages.Wait()
		endScan()
	})
	limit := q.PageSize
	if q.MaxJobs != nil {
		limit = max(limit, q.MaxJobs())
	}
	items, err := l.list(ctx, from, to, limit)
	if err != nil {
		return "", err
	}
	next = to
	if len(items) == limit {
		next = store.NameAfter(items[limit-1].Name)
	}
	items = slices.DeleteFunc(items, func(it store.Item) bool { return active[it.Name] })
	if l == q.prompt {
		var rest string
		items, rest = q.divide(items, len(items) == limit)
		next = cmp.Or(rest, next)
	}
	if l == q.backlog && l.isOutOfOrder {
		items = q.FindUrgent(items)
	}
	for len(items) > 0 && err == nil {
		p := l.takePage(ctx, items)
		if p == nil {
			return to, nil
		}
		items = items[len(p.Jobs):]
		if q.MaxJobs == nil {
			err = l.handle(ctx, p)
		} else {
			pages.Go(func() { _ = l.handle(ctx, p) }) // handle records the error in the jobs.
		}
	}
	return next, err
}
