package channel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/store"
)

// An appender takes channels with waiting pushes, stores all those pushes in one call, and emits
// the messages that were stored. Under load its batches grow by themselves. A local store has one
// appender, because two would halve the batches and double the work of the disk.
//
//	loaders ─> take ─> build ─> Store.Append ─> settle ─> emit, acknowledge
//	             ^                                │
//	             └────────────────────────────────┘ pushes that arrived in the meantime
//
// Store.Append may block on a disk, and nothing can interrupt that. If the call has not returned by
// its deadline, another goroutine takes over as the appender; see overdue.
type appender struct {
	queue   readyQueue     // channels with pushes to store
	running sync.WaitGroup // all appender goroutines, including those blocked in an abandoned append
	givenUp atomic.Int32   // abandoned appends that have not returned and may still succeed
	turns   sync.Pool      // buffers (*turnHere) for Config.Instant
}

// start starts the appender goroutines.
func (a *appender) start(h *Hub) {
	n := 1
	if h.clock.epoch != nil {
		n = sharedAppenders
	}
	for range n {
		a.running.Go(func() { a.runAppender(h, new(batch)) })
	}
}

// stop waits until the queued pushes are stored and all appender goroutines have ended.
func (a *appender) stop() {
	a.queue.close()
	a.running.Wait()
}

// sharedAppenders is how many appends to a shared store may be in progress. With more than one, a
// push does not wait for the round trip of the previous batch, and the node and the store work at
// the same time.
const sharedAppenders = 8

// Limits of one append. Pushes beyond them go into the next append.
const (
	maxBatchChannels = 1024
	maxBatchBytes    = 4 << 20 // may be exceeded by one push
	// how often a push is requeued, for example after ErrOrder, before it fails
	maxFenced = 64
)

// appendShare guarantees every append at least store_timeout/appendShare. A push that has less time
// left fails alone, so that it does not make the whole batch time out.
const appendShare = 4

// A batch is the work of one turn of an appender: several channels and all their entries. The
// appender reuses its batch to avoid allocations.
type batch struct {
	works   []work
	entries []store.Entry
	since   time.Time // arrival time of the oldest push to be stored
	bytes   int
	timeout timeout

	mu      sync.Mutex
	storing context.Context // context of the append in progress, or nil; guarded by mu
}

// maxSpareEntries is the largest capacity of entries that a batch keeps between turns.
const maxSpareEntries = 4096

// begin prepares b for the given number of channels. now is the current time.
func (b *batch) begin(channels int, now time.Time) {
	b.works = slices.Grow(b.works, channels)[:channels]
	b.since, b.bytes = now, 0
}

// end drops b's references to the messages. If the argument kept is true, the store may still use
// the entries, so their slice is not reused.
func (b *batch) end(kept bool) {
	clear(b.works)
	b.works = b.works[:0]
	if kept || cap(b.entries) > maxSpareEntries {
		b.entries = nil
	}
	clear(b.entries)
	b.entries = b.entries[:0]
}

// work is the part of a batch that belongs to one channel.
type work struct {
	place
	// pushes are the pushes taken from the channel's queue. After build, the slice holds only the
	// pushes to be stored and the unstored pushes that come after the first stored one.
	pushes  []*pending
	entries []store.Entry // one for each stored push, in order; a part of batch.entries
	results []error       // one for each entry

	unclaimed  bool // the key was not claimed for this append: see unclaimed.go
	emitsLater bool // a loader will read the stored messages from the store and emit them
}

// runAppender stores batches until the hub is closed and no push waits, or until another goroutine
// has taken over because an append was overdue.
func (a *appender) runAppender(h *Hub, b *batch) {
	var channels []*Channel
	for {
		if channels = a.queue.take(channels, maxBatchChannels); len(channels) == 0 {
			b.timeout.end()
			return
		}
		if !a.turn(h, b, channels) {
			return
		}
		clear(channels)
	}
}

// turn processes one batch: it stores and emits the pushes that wait in the given channels. It
// returns false if the append took too long and another appender has taken over b.
func (a *appender) turn(h *Hub, b *batch, channels []*Channel) bool {
	b.begin(len(channels), h.clock.now())
	for i, c := range channels {
		w := &b.works[i]
		w.place = h.table.placeOf(c)
		h.Flush(a.build(h, b, w))
	}
	if entries := b.entries; len(entries) > 0 {
		ctx := b.storeUntil(h) // from here on, another appender may take over b
		results := h.cfg.Store.Append(ctx, entries)
		if !b.stored(ctx) {
			a.givenUp.Add(-1)
			return false
		}
		a.finish(h, b, results)
	} else {
		a.finish(h, b, nil)
	}
	return true
}

// finish applies the results of the append to the channels of b: it emits the stored messages and
// completes the pushes.
func (a *appender) finish(h *Hub, b *batch, results []error) {
	kept := slices.ContainsFunc(results, isUnknown) // the store may still use the entries
	var touched SinkSet
	var conflicts []place
	entries := b.entries // the store has set Prev here; w.entries may be in an earlier array
	for i := range b.works {
		w := &b.works[i]
		n := len(w.entries)
		w.entries, entries = entries[:n], entries[n:]
		w.results, results = results[:n], results[n:]
		posted, conflict := a.settle(h, w)
		if touched |= posted; conflict {
			conflicts = append(conflicts, w.place)
		}
	}
	h.Flush(touched)
	b.end(kept)
	if len(conflicts) > 0 {
		a.resolveConflicts(h, conflicts)
	}
}

// resolveConflicts calls resolveConflict for each key to which another node has appended. The calls
// run concurrently, because after a failover every key may have a conflict.
func (a *appender) resolveConflicts(h *Hub, conflicts []place) {
	var readers sync.WaitGroup
	for _, at := range conflicts {
		readers.Go(func() { a.resolveConflict(h, at) })
	}
	readers.Wait()
}

// storeUntil marks an append as in progress and returns its context, which ends shortly before the
// oldest push of b times out.
func (b *batch) storeUntil(h *Hub) context.Context {
	deadline, slack := h.appender.deadline(h, b.since)
	ctx := b.timeout.until(deadline, slack, h.cfg.StoreTimeout/grace, func(ctx context.Context) { h.appender.overdue(h, b, ctx) })
	b.mu.Lock()
	b.storing = ctx
	b.mu.Unlock()
	return ctx
}

// stored marks the append with the context ctx as finished, and reports whether the caller still
// owns b.
func (b *batch) stored(ctx context.Context) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.storing != ctx {
		return false
	}
	b.storing = nil
	return true
}

// overdue takes over b if the append with the context ctx has not returned. It fails the pushes
// with ErrUnknown, and then continues as the appender.
func (a *appender) overdue(h *Hub, b *batch, ctx context.Context) {
	b.mu.Lock()
	mine := b.storing == ctx
	if mine {
		b.storing = nil
		a.givenUp.Add(1)
		// This Add cannot race with Wait, because the blocked appender is still counted.
		a.running.Add(1)
	}
	b.mu.Unlock()
	if !mine {
		return
	}
	defer a.running.Done()
	a.finish(h, b, slices.Repeat([]error{errOverdue}, len(b.entries)))
	a.runAppender(h, b)
}

var errOverdue = fmt.Errorf("%w: the store has not answered in time", store.ErrUnknown)

func isUnknown(err error) bool { return errors.Is(err, store.ErrUnknown) }
