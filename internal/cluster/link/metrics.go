package link

import (
	"errors"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Stats holds the counters of the links. It is safe for concurrent use.
type Stats struct {
	Dialled    atomic.Int64 // links to peers that came up
	DialFailed atomic.Int64 // failed attempts to establish a link
	Lost       atomic.Int64 // links to peers that were up and broke
	Accepted   atomic.Int64 // links from peers that came up

	Refused [numRefusals]atomic.Int64 // failed handshakes, by reason
	Broken  [numBreaks]atomic.Int64   // dialled and accepted links that ended, by reason

	Forwarded atomic.Int64 // pushes sent to peers
	// ForwardFailed counts the pushes that failed because of the link, before or after they were
	// sent.
	ForwardFailed atomic.Int64
	ForwardedIn   atomic.Int64 // pushes received from peers
	Relayed       atomic.Int64 // messages queued for other nodes that requested them
	Received      atomic.Int64 // messages received from other nodes
	// Dropped counts how often this node stopped sending the messages of a key or pattern to a peer
	// because a queue was full.
	Dropped atomic.Int64
}

// RefusalReason is the reason why a handshake failed.
type RefusalReason uint8

// Values of RefusalReason.
const (
	BadSecret RefusalReason = iota
	BadVersion
	BadHandshake   // malformed, timed out, or answered by the wrong node
	SettingsDiffer // the settings of the nodes differ; see ErrDiffers
	numRefusals
)

// refusalReason returns the metrics category of a handshake that failed with err.
func refusalReason(err error) RefusalReason {
	switch {
	case errors.Is(err, errSecret):
		return BadSecret
	case errors.Is(err, errVersion):
		return BadVersion
	case errors.Is(err, ErrDiffers):
		return SettingsDiffer
	}
	return BadHandshake
}

// BreakReason is the reason why a link ended.
type BreakReason uint8

// Values of BreakReason.
const (
	Closed    BreakReason = iota // closed by either end or by the network
	Silent                       // no input for three heartbeat intervals
	Malformed                    // an invalid frame arrived
	QueueFull                    // the queue of commands exceeded its limit
	numBreaks
)

// breakReason returns the metrics category of a link that ended with err.
func breakReason(err error) BreakReason {
	switch {
	case errors.Is(err, errSilent):
		return Silent
	case errors.Is(err, errMalformed):
		return Malformed
	case errors.Is(err, errQueueFull):
		return QueueFull
	}
	return Closed
}

// Register registers the counters with reg.
func (s *Stats) Register(reg prometheus.Registerer) {
	counter(reg, "gopush_link_dials_total", "Attempts to connect to other nodes, by outcome.", prometheus.Labels{"outcome": "up"}, &s.Dialled)
	counter(reg, "gopush_link_dials_total", "Attempts to connect to other nodes, by outcome.", prometheus.Labels{"outcome": "failed"}, &s.DialFailed)
	counter(reg, "gopush_links_lost_total", "Established links to other nodes that were lost.", nil, &s.Lost)
	counter(reg, "gopush_links_accepted_total", "Links that other nodes have established to this node.", nil, &s.Accepted)
	for r, reason := range [numRefusals]string{"secret", "version", "handshake", "settings"} {
		counter(reg, "gopush_links_refused_total", "Connections from other nodes that were refused, by reason.", prometheus.Labels{"reason": reason}, &s.Refused[r])
	}
	for b, reason := range [numBreaks]string{"closed", "silent", "malformed", "overfull"} {
		counter(reg, "gopush_links_broken_total", "Links to and from other nodes that ended, by reason.", prometheus.Labels{"reason": reason}, &s.Broken[b])
	}
	counter(reg, "gopush_forwarded_total", "Pushes forwarded to the nodes that own their keys.", nil, &s.Forwarded)
	counter(reg, "gopush_forward_failures_total", "Forwarded pushes that the key's owner did not receive or did not reply to.", nil, &s.ForwardFailed)
	counter(reg, "gopush_carried_total", "Pushes that other nodes forwarded to this node.", nil, &s.ForwardedIn)
	counter(reg, "gopush_relayed_total", "Messages that this node relayed to other nodes for their subscribers.", nil, &s.Relayed)
	counter(reg, "gopush_relay_received_total", "Messages received from the owners of relayed keys.", nil, &s.Received)
	counter(reg, "gopush_follows_dropped_total", "Times the relaying of a key to another node was interrupted because too much data was queued for the link to that node.", nil, &s.Dropped)
}

func counter(reg prometheus.Registerer, name, help string, labels prometheus.Labels, v *atomic.Int64) {
	reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels},
		func() float64 { return float64(v.Load()) }))
}
