package jobs

import (
	"context"
	"time"

	"gopush/internal/store"
)

// maxGathered is the number of jobs that are worth a pass of their own.
const maxGathered = 64

// gather returns how long the lane should wait, so that its first job, which is due, shares a pass
// with the jobs that follow. Most of the cost of a pass does not depend on the number of its jobs.
//
// No job waits longer than its Queue.Patience, or waits at all unless another job follows within
// that time. The wait is at most PollInterval, so new jobs are found as soon as in an idle lane.
func (l *lane) gather(ctx context.Context, first *store.Item, now time.Time) (time.Duration, error) {
	q := l.queue
	if q.Patience == nil || l != q.prompt {
		return 0, nil
	}

	dueIn := func(job *store.Item) time.Duration { return q.Times.Due(job.Name).Sub(now) }
	limit := dueIn(first) + min(q.Patience(first), PollInterval)
	if limit < minPause {
		return 0, nil
	}

	coming, err := l.list(ctx, first.Name, l.nameAfter(now.Add(limit)), maxGathered)
	if err != nil {
		return 0, err
	}

	var wait time.Duration
	for i := 0; i < len(coming) && dueIn(&coming[i]) <= limit; i++ {
		wait = dueIn(&coming[i])
		limit = min(limit, wait+q.Patience(&coming[i]))
	}
	return max(wait-q.Now().Sub(now), 0), nil
}
