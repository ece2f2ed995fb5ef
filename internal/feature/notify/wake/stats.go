package wake

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
)

// overdueAfter is how long a due deadline may remain unhandled before Stats.Err reports an error.
const overdueAfter = 15 * time.Second

// Stats has the counters and the state of a Service.
type Stats struct {
	Deadlines, WakeUps, Failures atomic.Int64

	// waitingSince is the time at which the oldest unhandled deadline became due. It is nil if no
	// deadline is known to be due.
	waitingSince atomic.Pointer[time.Time]
	failure      atomic.Pointer[error] // the error of the last attempt, or nil
}

func (s *Stats) noteIdle() {
	s.waitingSince.Store(nil)
	s.failure.Store(nil)
}

func (s *Stats) noteWaiting(d time.Duration) { s.waitingSince.Store(new(time.Now().Add(-d))) }

// noteFailure records a failed attempt to handle deadlines. If the attempt could not even read the
// deadlines, it is unknown whether any are due. The node then assumes that some are, unless it has
// never set a deadline or recorded a wake-up.
func (s *Stats) noteFailure(err error) {
	s.Failures.Add(1)
	s.failure.Store(&err)
	if s.Deadlines.Load()+s.WakeUps.Load() > 0 {
		s.waitingSince.CompareAndSwap(nil, new(time.Now()))
	}
}

func (s *Stats) lag() time.Duration {
	if since := s.waitingSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// Err returns an error with the cause if deadlines are overdue, and otherwise nil.
func (s *Stats) Err() error {
	lag := s.lag().Round(time.Second)
	switch failure := s.failure.Load(); {
	case lag < overdueAfter:
		return nil
	case failure != nil:
		return *failure
	}
	return fmt.Errorf("the node is still working on deadlines that were due %v ago", lag)
}

// Register registers the metrics.
func (s *Stats) Register(reg prometheus.Registerer) {
	metric.Counter(reg, "gopush_wake_deadlines_total", "Deadlines that this node has set for messages with wake_after.", &s.Deadlines)
	metric.Counter(reg, "gopush_wake_ups_total", "Wake-ups that this node has decided on. One wake-up has up to 1,000 users.", &s.WakeUps)
	metric.Counter(reg, "gopush_wake_failures_total", "Failed attempts to handle deadlines. The node tries again.", &s.Failures)
	metric.Gauge(reg, "gopush_wake_lag_seconds", "For how long the oldest deadline that is not handled yet has been due. Only the node that handles deadlines reports more than 0.", func() float64 { return s.lag().Seconds() })
	metric.Failing(reg, "gopush_wake_overdue", "1 if deadlines have been due for 15 seconds without being handled.", s.Err)
}
