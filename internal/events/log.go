package events

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
)

// Publisher pushes messages on this node, without forwarding them. It is the node's hub.
type Publisher interface {
	Publish(ctx context.Context, pushes []message.Push) []message.Receipt
}

// Log appends events to Key. It is safe for concurrent use.
type Log struct {
	hub      Publisher
	nodes    Nodes
	stats    *Stats
	append   Procedure[[]encoded, struct{}]
	appended chan struct{} // signals that events were stored; has a capacity of 1
}

// encoded is an event on its way to the leader.
type encoded struct {
	ID   string
	JSON json.RawMessage
}

// NewLog returns the log of a node. It must be called before the node runs.
func NewLog(hub Publisher, nodes Nodes, stats *Stats) *Log {
	l := &Log{hub: hub, nodes: nodes, stats: stats, appended: make(chan struct{}, 1)}
	l.append = NewProcedure(nodes, "events.append", l.appendHere)
	return l
}

// A batch is sent as soon as it has reached one of these limits. Its last event may therefore take
// it above batchBytes.
const (
	batchEvents = 1024
	batchBytes  = 256 << 10
)

// Append stores the events durably, in the given order. It skips an event whose ID was already
// appended within the time that the setting idempotency_window gives. If Append fails, some of the
// first events may have been stored. The caller should then repeat the call, unless the error wraps
// ErrInvalid.
func (l *Log) Append(ctx context.Context, events ...Event) error {
	var batch []encoded
	size := 0
	for i := range events {
		text, err := events[i].Encode()
		if err != nil {
			return err
		}
		batch, size = append(batch, encoded{events[i].ID, text}), size+len(text)
		if len(batch) < batchEvents && size < batchBytes && i < len(events)-1 {
			continue
		}
		if _, err := l.append.CallLeader(ctx, batch); err != nil {
			l.stats.Failures.Add(1)
			return fmt.Errorf("append events: %w", err)
		}
		batch, size = nil, 0
	}
	return nil
}

// appendHere pushes a batch of events to Key. It fails unless this node is the leader.
func (l *Log) appendHere(ctx context.Context, batch []encoded) (none struct{}, err error) {
	if err := ctx.Err(); err != nil {
		return none, err
	}
	if !l.nodes.IsLeader() {
		return none, ErrNotLeader
	}
	pushes := make([]message.Push, len(batch))
	for i, e := range batch {
		pushes[i] = message.Push{Key: Key, Payload: e.JSON, Expire: Retention, IdemKey: []byte(e.ID), ByNode: true}
	}
	defer l.signalAppended()
	for _, r := range l.hub.Publish(ctx, pushes) {
		if r.Err != nil {
			return none, r.Err
		}
		if !r.Duplicate {
			l.stats.Appended.Add(1)
		}
	}
	return none, nil
}

func (l *Log) signalAppended() {
	select {
	case l.appended <- struct{}{}:
	default: // A signal is already pending.
	}
}

// Appended returns a channel that receives a value after this node has stored events as the leader.
// Only one goroutine may read from it.
func (l *Log) Appended() <-chan struct{} { return l.appended }

// Stats has the counters of a Log.
type Stats struct{ Appended, Failures atomic.Int64 }

// Register registers the counters as metrics.
func (s *Stats) Register(reg prometheus.Registerer) {
	counter := func(name, help string, value *atomic.Int64) {
		reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value.Load()) }))
	}
	counter("gopush_events_total", "Events for the backend that this node has stored.", &s.Appended)
	counter("gopush_events_append_failures_total", "Failed attempts to store events for the backend. The node tries again.", &s.Failures)
}
