package jobs

import (
	"context"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

// takePage waits until the lane has room, and returns a page with the first items. It returns nil
// if the node should no longer work.
func (l *lane) takePage(ctx context.Context, items []store.Item) *Page {
	q := l.queue
	if !l.isOutOfOrder {
		l.locked(func() { l.waiting = delay{since: q.Times.Due(items[0].Name)} })
	}
	size := l.awaitRoom(ctx, min(len(items), q.PageSize))
	if !q.mayWork(ctx) {
		return nil
	}
	p := NewPage(items[:size])
	p.lane, p.IsBulk = l, l.isBulk()
	l.locked(func() {
		p.IsAhead = l == q.prompt && q.boundary != q.front || !l.kept.since.IsZero()
		l.inProgress += size
		for _, j := range p.Jobs {
			q.active[j.Name] = true
		}
	})
	return p
}

// awaitRoom returns how many of the wanted jobs may start, which is at least one unless ctx ends.
// It waits briefly for room for all of them, because small pages cost more round trips.
func (l *lane) awaitRoom(ctx context.Context, wanted int) int {
	if l.queue.MaxJobs == nil {
		return wanted
	}
	patience := time.After(minPause)
	for enough := wanted; ; {
		room := l.queue.MaxJobs()
		l.locked(func() { room -= l.inProgress })
		if room >= enough {
			return min(room, wanted)
		}
		select {
		case <-l.freed:
		case <-patience:
			enough = 1
		case <-ctx.Done():
			return 0
		}
	}
}

// handle calls the handler, and applies the results. It returns the handler's error.
func (l *lane) handle(ctx context.Context, p *Page) error {
	err := l.queue.Handle(ctx, p)
	rest := p.incomplete()
	if err == nil {
		p.Complete(ctx, rest)
		return nil
	}
	for _, j := range rest {
		j.Result = Result{Keep: true, Err: err}
	}
	l.release(ctx, rest)
	return err
}

// release records the delays of the kept jobs. It frees each job's place in the lane as soon as the
// job's Result.Rest has passed.
func (l *lane) release(ctx context.Context, done []*Job) {
	q := l.queue
	namesByRest := map[time.Duration][]string{}
	var kept delay
	for _, j := range done {
		j.isComplete = true
		if j.Keep {
			kept.merge(delay{q.Times.Due(j.Name), j.Err})
			if q.MaxJobs != nil { // The next pass may begin at any time.
				j.Rest = max(j.Rest, PollInterval)
			}
		}
		namesByRest[j.Rest] = append(namesByRest[j.Rest], j.Name)
	}
	q.warn(ctx, kept.err)
	l.locked(func() { l.kept.merge(kept) })
	for rest, names := range namesByRest {
		if rest == 0 {
			l.free(names)
			continue
		}
		resting := new(kept)
		l.locked(func() { l.resting[resting] = true })
		l.workers.Go(func() {
			sleep.For(ctx, rest)
			l.locked(func() {
				delete(l.resting, resting)
				l.kept.merge(kept)
			})
			l.free(names)
		})
	}
}

func (l *lane) free(names []string) {
	l.locked(func() {
		l.inProgress -= len(names)
		for _, name := range names {
			delete(l.queue.active, name)
		}
	})
	sleep.Signal(l.freed)
}
