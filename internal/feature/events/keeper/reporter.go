package keeper

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/feature/events"
	"gopush/internal/message"
)

// reporter holds the deletions that this node has to report to the leader.
type reporter struct {
	noted chan struct{} // signals new deletions; has a capacity of 1

	mu      sync.Mutex // guards the following fields
	fresh   map[deletion]struct{}
	dropped int // number of deletions that did not fit into "fresh"

	// Only reportDeletions uses the following fields.
	unsent  []deletion
	repeats []repeat // oldest first
}

// repeat holds deletions that are reported a second time.
type repeat struct {
	due       time.Time
	deletions []deletion
}

const (
	// maxFresh limits the deletions that wait for a report. The texts of further deleted messages
	// stay in their events.
	maxFresh = 100_000
	// reportDeletionCount is the most deletions in one request.
	reportDeletionCount = 500
	// reportPause lets deletions accumulate into batches.
	reportPause = 250 * time.Millisecond
	// repeatDelay is the time after which a deletion is reported again. A wake-up that had read the
	// message just before the deletion has stored its event by then.
	repeatDelay = 10 * time.Second
)

// NoteDeleted makes the leader withdraw the events that have the texts of the given messages.
// Without IDs, it means all messages before the oldest one that key still has. An ID can be
// store.UnknownVersion. NoteDeleted does not block.
func (k *Keeper) NoteDeleted(key string, ids ...int64) {
	if key == events.Key || len(key) > message.MaxKeyBytes {
		return
	}
	if len(ids) == 0 {
		ids = []int64{0}
	}
	r := &k.reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fresh == nil {
		r.fresh = map[deletion]struct{}{}
	}
	if len(r.fresh) >= maxFresh {
		r.dropped += len(ids)
		return
	}
	for _, id := range ids {
		r.fresh[deletion{key, id}] = struct{}{}
	}
	sleep.Signal(r.noted)
}

// reportDeletions reports deletions to the leader until ctx ends.
func (k *Keeper) reportDeletions(ctx context.Context) {
	k.reporter.unsent = []deletion{{Key: anyKey}} // The previous process may have crashed.
	k.sendUnsent(ctx)
	for ctx.Err() == nil {
		select {
		case <-k.reporter.noted:
		case <-time.After(roundInterval):
		case <-ctx.Done():
		}
		k.report(ctx)
		sleep.For(ctx, reportPause)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	k.report(ctx)
}

// report sends the deletions that are due. After a failure, the rest waits for the next call. The
// leader logs the cause.
func (k *Keeper) report(ctx context.Context) {
	r := &k.reporter
	if !k.sendUnsent(ctx) {
		return
	}
	r.mu.Lock()
	fresh, dropped := r.fresh, r.dropped
	r.fresh, r.dropped = nil, 0
	r.mu.Unlock()
	if dropped > 0 {
		k.cfg.Log.Warn("the texts of some deleted messages may stay in their events, because too many deletions were waiting", "deletions", dropped)
	}
	if len(fresh) > 0 {
		r.unsent = slices.Collect(maps.Keys(fresh))
		r.repeats = append(r.repeats, repeat{time.Now().Add(repeatDelay), slices.Clone(r.unsent)})
	}
	for len(r.repeats) > 0 && time.Now().After(r.repeats[0].due) {
		r.unsent, r.repeats = append(r.unsent, r.repeats[0].deletions...), slices.Delete(r.repeats, 0, 1)
	}
	k.sendUnsent(ctx)
}

// sendUnsent reports whether the leader has handled all deletions in reporter.unsent.
func (k *Keeper) sendUnsent(ctx context.Context) bool {
	for r := &k.reporter; len(r.unsent) > 0; {
		n := min(len(r.unsent), reportDeletionCount)
		err := k.step(ctx, func(ctx context.Context) error {
			_, err := k.clean.CallLeader(ctx, events.Key, r.unsent[:n])
			return err
		})
		if err != nil {
			return false
		}
		r.unsent = r.unsent[n:]
	}
	return true
}
