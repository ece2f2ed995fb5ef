package hooks

import (
	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
)

// The outcomes of a call. They are the values of the label "result" in the metrics.
const (
	resultOK          = "ok"
	resultRefused     = "refused"
	resultTimeout     = "timeout"
	resultUnreachable = "unreachable"
	resultStatus      = "bad_status"
	resultBadAnswer   = "bad_answer"
	resultOverloaded  = "overloaded"
)

type metrics struct {
	calls    *prometheus.CounterVec
	duration *prometheus.HistogramVec
	pending  *prometheus.GaugeVec
}

func newMetrics() metrics {
	m := metrics{
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "gopush_hook_calls_total",
			Help: "Calls of the backend's hooks, by result: ok, refused (the backend said no), or one of the failures timeout, unreachable, bad_status, bad_answer and overloaded.",
		}, []string{"hook", "result"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "gopush_hook_duration_seconds", Help: "Time that calls of hooks took, including the wait for a free slot.",
			Buckets: []float64{.005, .025, .1, .25, 1, 5},
		}, []string{"hook"}),
		pending: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "gopush_hook_calls_pending", Help: "Calls of hooks that are in progress or wait for a free slot.",
		}, []string{"hook"}),
	}
	for kind := range numKinds {
		m.duration.WithLabelValues(kind.String())
		m.pending.WithLabelValues(kind.String())
		for _, result := range []string{resultOK, resultRefused, resultTimeout, resultUnreachable, resultStatus, resultBadAnswer, resultOverloaded} {
			m.calls.WithLabelValues(kind.String(), result)
		}
	}
	return m
}

// RegisterMetrics registers the metrics of c with reg.
func (c *Client) RegisterMetrics(reg prometheus.Registerer) {
	reg.MustRegister(c.metrics.calls, c.metrics.duration, c.metrics.pending)
	metric.Failing(reg, "gopush_hook_failing", "1 if the last three calls of a hook have failed, and the last of them was within five minutes, otherwise 0.", c.Err)
	metric.Failing(reg, "gopush_hook_refresh_failing", "1 if a call of the refresh or sub_refresh hook has failed within the last 90 seconds, otherwise 0.", c.RefreshErr)
}
