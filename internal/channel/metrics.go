package channel

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Register exports the counters of s as Prometheus metrics.
func (s *Stats) Register(reg prometheus.Registerer) {
	pushes := func(outcome string, v *atomic.Int64) {
		registerCounter(reg, "gopush_pushes_total", "Pushes, by outcome.", prometheus.Labels{"outcome": outcome}, v)
	}
	pushes("accepted", &s.Pushed)
	pushes("duplicate", &s.Duplicates)
	pushes("refused", &s.Refused)
	pushes("failed", &s.Failed)
	pushes("unknown", &s.Unknown)
	pushes("skipped", &s.Skipped)
	registerCounter(reg, "gopush_pushes_stored_total", "Pushes whose message was stored.", nil, &s.Stored)
	registerCounter(reg, "gopush_subscriptions_total", "Subscriptions that were started.", nil, &s.Subscribed)
	registerCounter(reg, "gopush_unsubscriptions_total", "Subscriptions that ended.", nil, &s.Unsubscribed)
	registerCounter(reg, "gopush_resumes_total", "Subscriptions that read missed messages from the store.", nil, &s.Resumes)
	registerCounter(reg, "gopush_resume_gaps_total", "Gap notices sent to clients. A gap notice tells a client that some of the messages it missed are no longer stored.", nil, &s.Gaps)
	registerCounter(reg, "gopush_appends_fenced_total", "Writes that the store refused because another node had written to the same key. The node retried each of these writes.", nil, &s.Conflicts)
	registerCounter(reg, "gopush_keys_disowned_total", "Times this node took over a key for which the store recorded another node as the owner.", nil, &s.ClaimsRefused)
	registerCounter(reg, "gopush_messages_late_total", "Messages that were found in the store after newer messages had already been sent. These late messages were not sent to connected subscribers.", nil, &s.Late)
	registerCounter(reg, "gopush_cluster_relay_gaps_total", "Times a stored message of a relayed key did not reach this node. The node disconnected the key's subscribers, so that they resume from the store.", nil, &s.GapDisconnects)
	registerCounter(reg, "gopush_prev_unknown_total", "Unstored messages sent while the ID of the key's last stored message could not be read.", nil, &s.PrevUnknown)
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gopush_keys_subscribed", Help: "Keys with at least one subscriber.",
	}, func() float64 { return float64(s.Created.Load() - s.Deleted.Load()) }))
}

func registerCounter(reg prometheus.Registerer, name, help string, labels prometheus.Labels, v *atomic.Int64) {
	reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels},
		func() float64 { return float64(v.Load()) }))
}
