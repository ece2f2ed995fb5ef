package events

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/peers"
)

// ErrNotLeader means that a request for the leader has reached another node. The caller should try
// again.
var ErrNotLeader = errors.New("this node does not own the key of the events")

// Publisher pushes messages on this node, without forwarding them. It is the node's hub.
type Publisher interface {
	Publish(ctx context.Context, pushes []message.Push) []message.Result
}

// Log appends events to Key. It is safe for concurrent use.
type Log struct {
	hub      Publisher
	nodes    peers.Nodes
	lifetime func() time.Duration
	stats    *Stats
	append   peers.Procedure[[]encoded, struct{}]
	appended chan struct{} // signals that events were stored; has a capacity of 1

	mu     sync.Mutex
	stored []Span // guarded by mu; see TakeStored
}

// Span describes events that were stored together.
type Span struct {
	First int64 // the message ID of the first event
	Count int64
}

// encoded is an event on its way to the leader.
type encoded struct {
	ID   string // the idempotency key
	JSON json.RawMessage
}

// NewLog returns the log of a node. Events expire after the time that the function "lifetime"
// returns. NewLog must be called before the node runs.
func NewLog(hub Publisher, nodes peers.Nodes, lifetime func() time.Duration, stats *Stats) *Log {
	l := &Log{hub: hub, nodes: nodes, lifetime: lifetime, stats: stats, appended: make(chan struct{}, 1)}
	l.append = peers.NewProcedure(nodes, "events.append", l.appendHere)
	return l
}

// A batch is sent as soon as it has reached one of these limits. Its last event may therefore take
// it above batchBytes.
const (
	batchEvents = 1024
	batchBytes  = 256 << 10
)

// Append stores the events durably, in the given order. It skips an event whose idempotency key was
// already appended within the time that the setting idempotency_window gives. It replaces an event
// that cannot be encoded with one of the type TypeLost, so that such an event blocks no queue. If
// Append fails, some of the first events may have been stored, and the caller should repeat the
// call.
func (l *Log) Append(ctx context.Context, events ...Event) error {
	var batch []encoded
	size := 0
	for i, e := range events {
		text, err := e.Encode()
		if err != nil {
			e = Loss{Reason: TooLarge}.Event(e.ID)
			text, _ = e.Encode() // Such an event can always be encoded.
		}
		batch, size = append(batch, encoded{cmp.Or(e.IdemKey, e.ID), text}), size+len(text)
		if len(batch) < batchEvents && size < batchBytes && i < len(events)-1 {
			continue
		}
		if _, err := l.append.CallLeader(ctx, Key, batch); err != nil {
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
	if !l.nodes.Leads(Key) {
		return none, ErrNotLeader
	}
	pushes := make([]message.Push, len(batch))
	for i, e := range batch {
		pushes[i] = message.Push{Key: Key, Payload: e.JSON, Expire: l.lifetime(), IdemKey: []byte(e.ID), ByNode: true}
	}
	var span Span
	for _, r := range l.hub.Publish(ctx, pushes) {
		err = cmp.Or(err, r.Err)
		if r.Err == nil && !r.Duplicate {
			span = Span{cmp.Or(span.First, r.ID), span.Count + 1}
		}
	}
	l.noteStored(span)
	sleep.Signal(l.appended)
	return none, err
}

// maxSpans limits Log.stored. Further spans are left out until TakeStored is called.
const maxSpans = 1 << 14

func (l *Log) noteStored(span Span) {
	l.stats.Appended.Add(span.Count)
	l.mu.Lock()
	defer l.mu.Unlock()
	if span.Count > 0 && len(l.stored) < maxSpans {
		l.stored = append(l.stored, span)
	}
}

// TakeStored returns the events that this node has stored as the leader since the previous call.
func (l *Log) TakeStored() (stored []Span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	stored, l.stored = l.stored, nil
	return stored
}

// Appended returns a channel that receives a value after this node has stored events as the leader.
// Only one goroutine may read from it. Others may send on it to wake that goroutine.
func (l *Log) Appended() chan struct{} { return l.appended }

// Stats has the counters of a Log.
type Stats struct{ Appended, Failures atomic.Int64 }

// Register registers the counters as metrics.
func (s *Stats) Register(reg prometheus.Registerer) {
	metric.Counter(reg, "gopush_events_total", "Events for the backend that this node has stored.", &s.Appended)
	metric.Counter(reg, "gopush_events_append_failures_total", "Failed attempts to store events for the backend. The node tries again.", &s.Failures)
}
