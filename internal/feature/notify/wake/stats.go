package wake

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
	"gopush/internal/feature/jobs"
)

// overdueAfter is how long a due deadline may remain unhandled before Stats.Err reports an error.
const overdueAfter = 15 * time.Second

// Stats has the counters and the state of a Service.
type Stats struct {
	Deadlines, WakeUps, Failures atomic.Int64

	runner *jobs.Runner
}

// QueueName is the name of the deadlines in the runner.
const QueueName = "deadlines"

func (s *Stats) countFailure(err error) {
	if err != nil {
		s.Failures.Add(1)
	}
}

// Err returns an error with the cause if deadlines are overdue, and otherwise nil.
func (s *Stats) Err() error { return s.runner.Status(QueueName).Err }

// Register registers the metrics.
func (s *Stats) Register(reg prometheus.Registerer) {
	metric.Counter(reg, "gopush_wake_deadlines_total", "Deadlines that this node has set for messages with wake_after.", &s.Deadlines)
	metric.Counter(reg, "gopush_wake_ups_total", "Wake-ups that this node has decided on. One wake-up has up to 1,000 users.", &s.WakeUps)
	metric.Counter(reg, "gopush_wake_failures_total", "Failed attempts to handle deadlines. The node tries again.", &s.Failures)
	metric.Gauge(reg, "gopush_wake_lag_seconds", "For how long the oldest deadline that is not handled yet has been due. Only the node that handles deadlines reports more than 0.", func() float64 { return s.runner.Status(QueueName).Lag.Seconds() })
	metric.Failing(reg, "gopush_wake_overdue", "1 if deadlines have been due for 15 seconds without being handled.", s.Err)
}
