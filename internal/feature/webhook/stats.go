package webhook

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
)

// Stats tells operators what the Sender of this node has done.
type Stats struct {
	Accepted, Failed atomic.Int64 // numbers of requests, by outcome
	// Events counts the delivered events. Losses counts those of the type events.lost, which tell
	// the backend that it has missed events.
	Events, Losses atomic.Int64

	failure atomic.Pointer[error] // the error of the last attempt, or nil
	// oldest is when the oldest waiting event was stored, in Unix milliseconds, or 0.
	oldest atomic.Int64
}

func (s *Stats) countDelivery(b *batch) {
	s.Accepted.Add(1)
	s.Events.Add(int64(len(b.events)))
	s.Losses.Add(int64(b.losses))
}

// Err returns why the last attempt has failed. It returns nil if the attempt has succeeded, or if
// another node is the sender.
func (s *Stats) Err() error {
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// LagSeconds returns the age of the oldest event that waits for the webhook, or 0.
func (s *Stats) LagSeconds() float64 {
	if oldest := s.oldest.Load(); oldest != 0 {
		return max(time.Since(time.UnixMilli(oldest)).Seconds(), 0)
	}
	return 0
}

// Register registers the metrics.
func (s *Stats) Register(reg prometheus.Registerer) {
	metric.Counters(reg, "gopush_webhook_requests_total", "Requests to the webhook, by outcome: accepted (status 2xx) or failed.",
		"outcome", map[string]*atomic.Int64{"accepted": &s.Accepted, "failed": &s.Failed})
	metric.Counter(reg, "gopush_webhook_events_total", "Events that the webhook has accepted.", &s.Events)
	metric.Counter(reg, "gopush_webhook_losses_total", "Times that the webhook was sent events.lost, because it had missed events.", &s.Losses)
	metric.Failing(reg, "gopush_webhook_failing", "1 if this node sends the webhook and its last attempt has failed, otherwise 0.", s.Err)
	metric.Gauge(reg, "gopush_webhook_lag_seconds", "Age of the oldest event that waits for the webhook. It is 0 if none waits, or if another node sends the webhook.", s.LagSeconds)
}
