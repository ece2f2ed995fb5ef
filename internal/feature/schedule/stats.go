package schedule

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
	"gopush/internal/feature/jobs"
)

// overdueAfter is how long a push may be due before Stats.Err reports an error.
const overdueAfter = time.Minute

// Stats has the counters and the state of a Service.
type Stats struct {
	Scheduled, Cancelled, Pushed, Rejected atomic.Int64

	runner        *jobs.Runner
	lastRejection atomic.Pointer[rejection]
}

// rejectionShown is how long a dropped push is a problem in the status.
const rejectionShown = 24 * time.Hour

type rejection struct {
	at    time.Time
	cause error
}

func (s *Stats) noteRejection(cause error) {
	s.Rejected.Add(1)
	s.lastRejection.Store(&rejection{time.Now(), cause})
}

// Err returns an error with the cause if scheduled pushes are overdue, and otherwise nil.
func (s *Stats) Err() error { return s.runner.Status(QueueName).Err }

// DropErr returns an error with the cause if this node has recently dropped a scheduled push.
func (s *Stats) DropErr() error {
	last := s.lastRejection.Load()
	if last == nil || time.Since(last.at) > rejectionShown {
		return nil
	}
	return fmt.Errorf("%d so far, the last one at %s: %w", s.Rejected.Load(), last.at.UTC().Format(time.RFC3339), last.cause)
}

// Register registers the metrics.
func (s *Stats) Register(reg prometheus.Registerer) {
	metric.Counter(reg, "gopush_schedule_added_total", "Pushes that this node has scheduled.", &s.Scheduled)
	metric.Counter(reg, "gopush_schedule_cancelled_total", "Scheduled pushes that this node has cancelled.", &s.Cancelled)
	metric.Counter(reg, "gopush_schedule_pushed_total", "Scheduled pushes that this node has pushed when they were due.", &s.Pushed)
	metric.Counter(reg, "gopush_schedule_rejected_total", "Scheduled pushes that were refused when they were due, and were dropped. The log has the reasons.", &s.Rejected)
	metric.Gauge(reg, "gopush_schedule_lag_seconds", "For how long the oldest scheduled push has been due. Only the leader reports more than 0.", func() float64 { return s.runner.Status(QueueName).Lag.Seconds() })
	metric.Failing(reg, "gopush_schedule_overdue", "1 if scheduled pushes have been due for a minute without being stored.", s.Err)
	metric.Failing(reg, "gopush_schedule_dropped", "1 if this node has dropped a scheduled push within the last day, because it was refused when it was due.", s.DropErr)
}
