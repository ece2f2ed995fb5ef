package positions

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
)

const (
	// writeInterval is how long a position waits to be written, unless somebody needs it earlier.
	writeInterval = 500 * time.Millisecond
	// maxUnwritten limits the positions in writer.pending, for example during an outage of the store.
	// Further positions are dropped, and their devices get some messages again.
	maxUnwritten = 250_000
	// Writing a position is expensive if it is unchecked, that is, not known to exist in the store.
	// So that one user cannot delay other users, at most maxUnchecked such positions of a user or
	// token are queued, and at most maxChecksPerWrite of them are handled in one write. The rest
	// wait for the next write.
	maxUnchecked, maxChecksPerWrite = 10_000, 256
	// batchSize is the number of positions that must be written within one store timeout.
	batchSize = 2048
	// maxStoreCalls is how many calls of the store one operation makes concurrently, so that their
	// latencies overlap.
	maxStoreCalls = 64
)

// writer collects positions and writes them in batches.
type writer struct {
	cfg        *Config
	stats      *stats
	registry   *registry
	rounds     *rounds
	removalLog *removalLog
	isFailing  bool // owned by run

	mu        sync.Mutex
	pending   map[slot]position      // nil if it is empty, so that a burst leaves no large map behind
	writing   map[slot]position      // the positions of the write in progress; never modified
	unchecked map[message.Holder]int // the number of unchecked positions in pending, by slot.owner
	discarded []removal              // the removals that concern the write in progress
	written   chan struct{}          // closed when that write has ended
	late      []latePosition         // positions of slow writes; only run changes the length
}

type update struct {
	slot
	position
}

func newWriter(cfg *Config, st *stats, r *registry, log *removalLog) *writer {
	return &writer{cfg: cfg, stats: st, registry: r, removalLog: log, rounds: newRounds()}
}

// add queues a position.
func (w *writer) add(at slot, p position) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addLocked(at, p)
}

func (w *writer) addLocked(at slot, p position) {
	if w.pending == nil {
		w.pending, w.unchecked = map[slot]position{}, map[message.Holder]int{}
	}
	if old, isQueued := w.pending[at]; isQueued || w.reserve(at) {
		w.pending[at] = old.merge(p)
	} else {
		w.stats.dropped.Add(1)
	}
}

// reserve reports whether a slot may be added to the queue. The caller holds w.mu.
func (w *writer) reserve(at slot) bool {
	switch {
	case len(w.pending) >= maxUnwritten:
		return false
	case w.registry.isChecked(at, w.cfg.Now()):
		return true
	}
	w.unchecked[at.owner()]++
	return w.unchecked[at.owner()] <= maxUnchecked
}

// lookup returns the position of a slot that has not been written yet, or the zero value.
func (w *writer) lookup(at slot) position {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writing[at].merge(w.pending[at])
}

// discard drops the queued positions that r includes, and forgets that any such positions are
// stored. If the write in progress has such positions, discard returns a channel that is closed
// when that write has ended. Otherwise it returns nil.
func (w *writer) discard(r removal) (written <-chan struct{}) {
	w.registry.generations.counter(cmp.Or(r.User, r.Key)).Add(1)
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.pending, func(at slot, _ position) bool { return r.includes(at) })
	for i := range w.late {
		if r.includes(w.late[i].slot) {
			w.late[i].isRemoved = true
		}
	}
	for at := range w.writing {
		if r.includes(at) {
			w.discarded = append(w.discarded, r)
			return w.written
		}
	}
	return nil
}

// isDiscarded reports whether a position of the write in progress has been discarded. The caller
// holds w.mu.
func (w *writer) isDiscarded(u update) bool {
	return slices.ContainsFunc(w.discarded, func(r removal) bool { return r.includes(u.slot) })
}

// unwritten returns the number of positions that have not been written yet.
func (w *writer) unwritten() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.pending) + len(w.writing)
}

// flush returns when the positions that were queued before the call have been written. The only
// exception is a user with more than maxChecksPerWrite new positions.
func (w *writer) flush(ctx context.Context) error {
	if w.unwritten() == 0 {
		return nil
	}
	return w.rounds.await(ctx)
}

// run writes the queued positions until ctx ends, and then once more.
func (w *writer) run(ctx context.Context) {
	ticker := time.NewTicker(writeInterval)
	defer ticker.Stop()
	for isLast := false; !isLast; {
		wanted := w.rounds.wanted
		if w.isFailing {
			wanted = nil // Retry only on the ticker, however many callers are waiting.
		}
		select {
		case <-ticker.C:
		case <-wanted:
		case <-ctx.Done():
			isLast = true
		}
		w.report(w.rounds.perform(func() error { return w.writeAll(context.WithoutCancel(ctx)) }))
	}
}

// report counts failed writes, and logs when they begin and end.
func (w *writer) report(err error) {
	if err != nil {
		w.stats.writeErrors.Add(1)
	}
	switch {
	case err != nil && !w.isFailing:
		w.cfg.Log.Warn("cannot save the positions of devices; they may get messages again", "err", err)
	case err == nil && w.isFailing:
		w.cfg.Log.Info("the positions of devices are saved again")
	}
	w.isFailing = err != nil
}

// writeAll writes all queued positions. After a failure, it queues the rest again.
func (w *writer) writeAll(ctx context.Context) (err error) {
	w.mu.Lock()
	taken := w.pending
	w.pending, w.unchecked, w.writing, w.written = nil, nil, taken, make(chan struct{})
	w.mu.Unlock()

	checked, unchecked, postponed := w.classify(taken)
	w.requeue(postponed)
	writeBatches := func(updates []update, write func(context.Context, []update) error) {
		for batch := range slices.Chunk(updates, batchSize) {
			if err == nil {
				err = w.writeBatch(ctx, batch, write)
			}
			if err != nil {
				w.requeue(batch)
			}
		}
	}
	// Write these positions first, because the unchecked ones take longer.
	writeBatches(checked, w.write)
	writeBatches(unchecked, w.checkAndWrite)
	if err == nil && len(w.late) > 0 {
		err = w.applyRemovals(ctx)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.writing, w.discarded = nil, nil
	close(w.written)
	return err
}

// writeBatch calls write with those positions of batch that have not been removed meanwhile.
func (w *writer) writeBatch(ctx context.Context, batch []update, write func(context.Context, []update) error) error {
	began := time.Now()
	if err := w.applyRemovals(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, w.cfg.StoreTimeout)
	defer cancel()
	w.mu.Lock()
	if len(w.discarded) > 0 {
		batch = slices.DeleteFunc(slices.Clone(batch), w.isDiscarded)
	}
	w.mu.Unlock()
	err := write(ctx, batch)
	if time.Since(began) >= removalsMaxAge && !peers.IsSingle(w.cfg.Nodes) {
		w.markLate(batch) // Even a write that has failed may have reached the store.
	}
	return err
}

// classify divides positions into those that are known to be registered, those that are checked in
// this write, and those whose check must wait.
func (w *writer) classify(all map[slot]position) (checked, unchecked, postponed []update) {
	checks, now := map[message.Holder]int{}, w.cfg.Now()
	for at, p := range all {
		switch {
		case w.registry.isChecked(at, now):
			checked = append(checked, update{at, p})
		case checks[at.owner()] < maxChecksPerWrite:
			checks[at.owner()]++
			unchecked = append(unchecked, update{at, p})
		default:
			postponed = append(postponed, update{at, p})
		}
	}
	return checked, unchecked, postponed
}

func (w *writer) requeue(batch []update) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, u := range batch {
		if !w.isDiscarded(u) {
			w.addLocked(u.slot, u.position)
		}
	}
}

// write writes positions that are known to be registered.
func (w *writer) write(ctx context.Context, batch []update) error {
	items, now := make([]store.Item, len(batch)), w.cfg.Now()
	for i, u := range batch {
		if u.holder.IsTemporary() {
			items[i] = newTemporaryItem(u.slot, u.id, now)
		} else {
			items[i] = newItem(u.slot, u.position, now.Add(w.cfg.keepOf(u.slot)))
		}
	}
	return w.cfg.Store.PutItems(ctx, items)
}

// checkAndWrite writes positions, and registers those that are not in the store.
func (w *writer) checkAndWrite(ctx context.Context, batch []update) error {
	isStored := make([]bool, len(batch))
	err := parallel.Each(len(batch), maxStoreCalls, func(i int) error {
		u := &batch[i]
		owned, err := w.registry.loadOwned(ctx, u.slot)
		if err != nil {
			return err
		}
		if r, ok := owned[u.holder]; ok {
			isStored[i], u.position = true, r.merge(u.position)
			return nil
		}
		if err = w.registry.register(ctx, u.slot, u.position, len(owned) == 0); errors.Is(err, ErrNoRoom) {
			w.stats.dropped.Add(1)
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	var items []store.Item
	now := w.cfg.Now()
	for i, u := range batch {
		if isStored[i] {
			items = w.registry.appendItems(items, u.slot, u.position, now)
			w.registry.markChecked(u.slot, now)
		}
	}
	return w.cfg.Store.PutItems(ctx, items)
}
