package channel

import (
	"errors"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Stats contains the counters of a hub. Any goroutine may read them.
type Stats struct {
	Subscribed, Unsubscribed atomic.Int64 // subscriptions that began and ended
	// Created counts how often a key got its first subscriber on this node, and Deleted how often a
	// key lost its last subscriber.
	Created, Deleted atomic.Int64

	Pushed     atomic.Int64 // successful pushes, not counting duplicates
	Stored     atomic.Int64 // accepted pushes that were stored
	Duplicates atomic.Int64 // pushes that repeated the idempotency key of a stored message
	Refused    atomic.Int64 // invalid pushes, for example with a bad key or size
	Failed     atomic.Int64 // pushes that failed with ErrUnavailable
	Unknown    atomic.Int64 // pushes whose message may or may not be stored
	// Skipped counts the pushes that were not tried, because an earlier push to the same key had
	// failed in the same call of Publish.
	Skipped   atomic.Int64
	Conflicts atomic.Int64 // appends that were retried because another node had written to the key
	// ClaimsRefused counts how often the store refused to register this node as the owner of a key,
	// because another node was registered.
	ClaimsRefused atomic.Int64
	// Late counts the stored messages that were not sent to subscribers, because a message of the
	// same key with a higher ID had already been emitted.
	Late atomic.Int64
	// CatchingUp is the number of keys whose missed messages are being read from the store now.
	CatchingUp     atomic.Int64
	GapDisconnects atomic.Int64 // times a key's subscribers were disconnected for a missed message
	Repairs        atomic.Int64 // times the safety net found that listeners lacked a stored message
	// PrevUnknown counts the messages that were sent without Prev, the ID of the key's previous
	// stored message, because the store could not be read. This happens only for pushes that do not
	// ask for their message to be stored.
	PrevUnknown atomic.Int64

	lastFailure atomic.Pointer[error]
}

// A Counter counts those pushes of some keys that Stats.Pushed counts. It must not block.
type Counter = interface{ Inc() }

// LastFailure returns the error of the last push that was counted in Failed or Unknown, or nil.
func (s *Stats) LastFailure() error {
	if err := s.lastFailure.Load(); err != nil {
		return *err
	}
	return nil
}

// count increments the counters for the outcome of one push, which r describes.
func (s *Stats) count(r *message.Result) {
	switch {
	case r.Duplicate:
		s.Duplicates.Add(1)
	case isAccepted(r):
		s.Pushed.Add(1)
		if r.Stored {
			s.Stored.Add(1)
		}
	case leavesStreamUnchanged(r):
	case errors.Is(r.Err, message.ErrSkipped):
		s.Skipped.Add(1)
	case errors.Is(r.Err, store.ErrUnavailable):
		s.lastFailure.Store(new(r.Err))
		s.Failed.Add(1)
	case errors.Is(r.Err, store.ErrUnknown):
		s.lastFailure.Store(new(r.Err))
		s.Unknown.Add(1)
	default:
		s.Refused.Add(1)
	}
}

// isAccepted reports whether r is the result of a push that has produced a new message.
func isAccepted(r *message.Result) bool {
	return r.Err == nil && !r.Duplicate && !leavesStreamUnchanged(r)
}

// leavesStreamUnchanged reports whether r answers a request that has not changed its stream.
func leavesStreamUnchanged(r *message.Result) bool { return r.Answer != "" && !r.Stored }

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
	registerCounter(reg, "gopush_appends_fenced_total", "Writes that the store refused because another node had written to the same key. The node retried each of these writes.", nil, &s.Conflicts)
	registerCounter(reg, "gopush_keys_disowned_total", "Times this node took over a key for which the store recorded another node as the owner.", nil, &s.ClaimsRefused)
	registerCounter(reg, "gopush_messages_late_total", "Messages that were found in the store after newer messages had already been sent. These late messages were not sent to connected subscribers.", nil, &s.Late)
	registerCounter(reg, "gopush_cluster_relay_gaps_total", "Times a stored message did not reach this node, usually because another node had stored it. The node disconnected the key's subscribers, so that they resume from the store.", nil, &s.GapDisconnects)
	registerCounter(reg, "gopush_keys_repaired_total", "Times a comparison with the store found a stored message that had not reached the subscribers of its key. The node then delivered the message. This should happen only after a failure or an overload.", nil, &s.Repairs)
	registerCounter(reg, "gopush_prev_unknown_total", "Unstored messages sent while the ID of the key's last stored message could not be read.", nil, &s.PrevUnknown)
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gopush_keys_subscribed", Help: "Keys with at least one subscriber.",
	}, func() float64 { return float64(s.Created.Load() - s.Deleted.Load()) }))
}

func registerCounter(reg prometheus.Registerer, name, help string, labels prometheus.Labels, v *atomic.Int64) {
	reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels},
		func() float64 { return float64(v.Load()) }))
}
