package schedule

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
)

// overdueAfter is how long a push may be due before Stats.Err reports an error.
const overdueAfter = time.Minute

// Stats has the counters and the state of a Service.
type Stats struct {
	Scheduled, Cancelled, Pushed, Rejected atomic.Int64

	dueSince atomic.Pointer[time.Time] // when the oldest entry became due, or nil if none is due
	failure  atomic.Pointer[error]     // the error of the leader's last step, or nil
}

func (s *Stats) lag() time.Duration {
	if since := s.dueSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// Err returns an error with the cause if scheduled pushes are overdue, and otherwise nil.
func (s *Stats) Err() error {
	if s.lag() < overdueAfter {
		return nil
	}
	if failure := s.failure.Load(); failure != nil {
		return *failure
	}
	return fmt.Errorf("the node is still working on pushes that were due %v ago", s.lag().Round(time.Second))
}

// Register registers the metrics.
func (s *Stats) Register(reg prometheus.Registerer) {
	metric.Counter(reg, "gopush_schedule_added_total", "Pushes that this node has scheduled.", &s.Scheduled)
	metric.Counter(reg, "gopush_schedule_cancelled_total", "Scheduled pushes that this node has cancelled.", &s.Cancelled)
	metric.Counter(reg, "gopush_schedule_pushed_total", "Scheduled pushes that this node has pushed when they were due.", &s.Pushed)
	metric.Counter(reg, "gopush_schedule_rejected_total", "Scheduled pushes that were refused when they were due, and were dropped. The log has the reasons.", &s.Rejected)
	metric.Gauge(reg, "gopush_schedule_lag_seconds", "For how long the oldest scheduled push has been due. Only the leader reports more than 0.", func() float64 { return s.lag().Seconds() })
	metric.Failing(reg, "gopush_schedule_overdue", "1 if scheduled pushes have been due for a minute without being stored.", s.Err)
}
