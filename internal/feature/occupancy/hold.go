package occupancy

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// A hold is a period in which departures cause no events, so that clients have time to reconnect
// after they have lost their node. It protects only the users and keys that arrived before it
// began. When it ends, the decider checks all stored names again. Holds are kept in the store, so
// that they survive a restart of the node and a change of the leader.
type hold struct {
	Begins, Ends int64 // in Unix milliseconds
}

func (cfg *Config) holdSet() string { return cfg.label() + ":holds" }

// holdLinger is how long a hold stays in the store after its end, so that the decider notices it.
const holdLinger = 10 * time.Minute

// covers reports whether the hold still delays the departure of a user or key that arrived at the
// given time. Both times are in Unix milliseconds.
func (h hold) covers(arrived, now int64) bool { return arrived <= h.Begins && now < h.Ends }

// readHolds returns the holds of all nodes.
func readHolds(ctx context.Context, cfg *Config) ([]hold, error) {
	found, err := cfg.Items.ListItems(ctx, cfg.holdSet(), "", "", 0)
	if err != nil {
		return nil, fmt.Errorf("read from the store: %w", err)
	}
	var holds []hold
	for _, item := range found {
		var h hold
		if json.Unmarshal(item.Value, &h) == nil {
			holds = append(holds, h)
		}
	}
	return holds, nil
}

// holdWriter stores this node's holds, the periods in which departures cause no events. A node has
// at most one hold for each of five causes: the process has started, it has joined the cluster, the
// node drains, its list of users and keys has reached its memory limit, or it has requested a
// sweep.
type holdWriter struct {
	cfg          Config
	started      time.Time
	isStartKnown atomic.Bool  // the hold for the start is stored
	overflowedAt atomic.Int64 // when the nameList last forgot a name, in Unix milliseconds
	requestedAt  atomic.Int64 // when requestSweep was last called, in Unix milliseconds
	drain        atomic.Pointer[drain]

	writing    chan struct{}   // capacity 1; full during a write, and guards the following fields
	written    map[string]hold // the holds that are in the store, by cause
	wasOutside bool            // the process was no member at the last write
	joinedAt   int64           // when it last became a member, in Unix milliseconds
}

// drain describes the node's latest drain.
type drain struct {
	began, ended time.Time     // "ended" is zero while the drain is in progress
	wait         time.Duration // how long its clients are told to wait
}

// drainLease is how much longer a drain in progress is assumed to last. Its hold is extended every
// second, so the hold ends soon if the node dies.
const drainLease = 3 * time.Second

func newHoldWriter(cfg Config) *holdWriter {
	return &holdWriter{cfg: cfg, started: time.Now(), writing: make(chan struct{}, 1), written: map[string]hold{}}
}

func (w *holdWriter) hasWrittenStart() bool { return w.isStartKnown.Load() }

func (w *holdWriter) noteOverflow() { w.overflowedAt.Store(time.Now().UnixMilli()) }

// requestSweep makes the leader sweep after the grace period, whichever node is the leader then.
func (w *holdWriter) requestSweep() { w.requestedAt.Store(time.Now().UnixMilli()) }

func (w *holdWriter) beginDrain(wait time.Duration) (end func()) {
	began := time.Now()
	w.drain.Store(&drain{began: began, wait: wait})
	return func() { w.drain.Store(&drain{began, time.Now(), wait}) }
}

// wanted returns the holds that should be in the store, by cause.
func (w *holdWriter) wanted() map[string]hold {
	now, grace, holds := time.Now(), w.cfg.Grace(), map[string]hold{}
	if !w.hasWrittenStart() {
		// Clients back off while their node is down, so they need longer than after a page reload.
		holds["start"] = hold{w.started.UnixMilli(), now.Add(2 * grace).UnixMilli()}
	}
	if at := w.joinedAt; at != 0 {
		// If a standby has replaced a crashed process, the leader sees no change of the members.
		holds["join"] = hold{at, at + grace.Milliseconds()}
	}
	if at := w.overflowedAt.Load(); at != 0 {
		holds["overflow"] = hold{at, at + grace.Milliseconds()}
	}
	if at := w.requestedAt.Load(); at != 0 {
		// This hold delays no departure. It only causes a sweep when it ends.
		holds["sweep"] = hold{0, at + grace.Milliseconds()}
	}
	if d := w.drain.Load(); d != nil {
		end := d.ended
		if end.IsZero() {
			end = now.Truncate(time.Second).Add(drainLease)
		}
		holds["drain"] = hold{d.began.UnixMilli(), end.Add(d.wait + grace).UnixMilli()}
	}
	return holds
}

// write stores the holds that have changed.
func (w *holdWriter) write(ctx context.Context) error {
	w.writing <- struct{}{}
	defer func() { <-w.writing }()

	isMember := w.cfg.isMember()
	if isMember && w.wasOutside {
		w.joinedAt = time.Now().UnixMilli()
	}
	w.wasOutside = !isMember

	for cause, h := range w.wanted() {
		if w.written[cause] == h {
			continue
		}
		if err := w.put(ctx, cause, h); err != nil {
			return fmt.Errorf("write to the store: %w", err)
		}
		w.written[cause] = h
	}
	w.isStartKnown.Store(true)
	return nil
}

func (w *holdWriter) put(ctx context.Context, cause string, h hold) error {
	value, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return timed.Items(w.cfg.Items, w.cfg.Timeout).PutItems(ctx, []store.Item{{
		Set: w.cfg.holdSet(), Name: cause + " " + w.cfg.Nodes.Self(), Value: value, Expires: time.UnixMilli(h.Ends).Add(holdLinger),
	}})
}
