package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
)

// A delay says since when a job has been due, and why it is not done. Both fields may be zero.
type delay struct {
	since time.Time
	err   error
}

// merge keeps the earlier time, and the later error.
func (d *delay) merge(other delay) {
	if d.since.IsZero() || !other.since.IsZero() && other.since.Before(d.since) {
		d.since = other.since
	}
	d.err = cmp.Or(other.err, d.err)
}

// noteFailure records the error that has ended a pass. It may be unknown whether any jobs are due.
// The lane then assumes that some are, unless it has never had one.
func (l *lane) noteFailure(ctx context.Context, err error) {
	isDelayed := false
	l.locked(func() {
		l.keptBefore.merge(l.kept)
		l.kept = delay{}
		isDelayed = l.hadJobs
		if isDelayed {
			l.waiting.merge(delay{l.queue.Now(), err})
		}
	})
	if isDelayed {
		l.queue.warn(ctx, err)
	}
}

func (q *queue) warn(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil && q.warnings.Allow(time.Minute) {
		q.runner.cfg.Log.Warn("jobs are delayed", "queue", q.Name, "err", err)
	}
}

// Status describes the delay of queues. It is zero on all nodes but the leader.
type Status struct {
	Lag time.Duration // for how long the oldest unfinished job has been due
	// Err is the cause if jobs are overdue. Jobs of a bulk lane are overdue only while they fail.
	Err error
}

// Status returns the status of the queues with one of the given names.
func (r *Runner) Status(names ...string) (s Status) {
	for _, q := range r.allQueues() {
		if slices.Contains(names, q.Name) {
			for _, l := range q.lanes {
				own := l.status()
				s = Status{max(s.Lag, own.Lag), cmp.Or(s.Err, own.Err)}
			}
		}
	}
	return s
}

func (l *lane) status() Status {
	q := l.queue
	var d delay
	l.locked(func() {
		for _, part := range []delay{l.keptBefore, l.kept, l.waiting} {
			d.merge(part)
		}
		for resting := range l.resting {
			d.merge(*resting)
		}
	})
	if d.since.IsZero() {
		return Status{}
	}
	lag := max(q.Now().Sub(d.since), 0)
	switch {
	case lag < q.Overdue:
		d.err = nil
	case d.err == nil && !l.isBulk():
		d.err = fmt.Errorf("the node is still working on %s that were due %v ago", q.Name, lag.Round(time.Second))
	}
	return Status{lag, d.err}
}

func (r *Runner) names() (names []string) {
	for _, q := range r.allQueues() {
		names = append(names, q.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Err returns the cause if the jobs of any queue but the named ones are overdue, and otherwise nil.
func (r *Runner) Err(except ...string) error {
	for _, name := range r.names() {
		if err := r.Status(name).Err; err != nil && !slices.Contains(except, name) {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// RegisterMetrics registers the lag of the present and future queues, and a metric for the given
// call of Err.
func (r *Runner) RegisterMetrics(reg prometheus.Registerer, overdue func() error) {
	metric.Failing(reg, "gopush_jobs_overdue",
		"1 if notifications, checks of streams or other jobs are overdue. Deadlines and scheduled pushes have their own metrics.", overdue)
	const help = "For how long the oldest job of each queue has been due. Only the leader reports more than 0."
	lag := prometheus.NewDesc("gopush_jobs_lag_seconds", help, []string{"queue"}, nil)
	reg.MustRegister(lagCollector{r, lag})
}

// A lagCollector reports the lag of each queue. Unlike a prometheus.CollectorFunc, it describes its
// metric even before the first queue is added, which the generated reference of metrics needs.
type lagCollector struct {
	runner *Runner
	lag    *prometheus.Desc
}

func (c lagCollector) Describe(descriptions chan<- *prometheus.Desc) { descriptions <- c.lag }

func (c lagCollector) Collect(metrics chan<- prometheus.Metric) {
	for _, name := range c.runner.names() {
		metrics <- prometheus.MustNewConstMetric(c.lag, prometheus.GaugeValue, c.runner.Status(name).Lag.Seconds(), name)
	}
}
