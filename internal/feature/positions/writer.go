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
	"gopush/internal/base/sleep"
	"gopush/internal/peers"
	"gopush/internal/store"
)

const (
	// writeInterval is how long a position waits to be written, unless somebody needs it earlier.
	writeInterval = 500 * time.Millisecond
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
	isFailing  bool          // owned by run
	added      chan struct{} // signaled when pending is no longer empty

	mu        sync.Mutex
	pending   queue
	writing   queue          // the positions of the write in progress; never modified
	discarded []removal      // the removals that concern the write in progress
	written   chan struct{}  // closed when that write has ended
	late      []latePosition // positions of slow writes; only run changes the length
}

func newWriter(cfg *Config, st *stats, r *registry, log *removalLog) *writer {
	return &writer{cfg: cfg, stats: st, registry: r, removalLog: log, rounds: newRounds(), added: make(chan struct{}, 1)}
}

// add queues a position.
func (w *writer) add(at slot, p position, why reason) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addLocked(update{at, p, why})
}

func (w *writer) addLocked(u update) {
	if len(w.pending.updates) == 0 {
		sleep.Signal(w.added)
	}
	if !w.pending.add(u, w.isChecked(&u, w.cfg.Now())) {
		w.stats.dropped.Add(1)
	}
}

// isChecked reports whether u can be written without reading the stored position first.
func (w *writer) isChecked(u *update, now time.Time) bool {
	if u.holder.IsTemporary() {
		return true // Service.createTemporary has written it, and no limit removes it.
	}
	return u.reason == receipt && w.registry.checked.has(u.slot, now)
}

// lookup returns the position of a slot that has not been written yet, or the zero value.
func (w *writer) lookup(at slot) position {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writing.find(at).merge(w.pending.find(at))
}

// discard drops the queued positions that r includes, and forgets that any such positions are
// stored. If the write in progress has such positions, discard returns a channel that is closed
// when that write has ended. Otherwise it returns nil.
func (w *writer) discard(r removal) (written <-chan struct{}) {
	w.registry.checked.removeAllOf(cmp.Or(r.User, r.Key))
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.pending.updates, func(at slot, _ *update) bool { return r.includes(at) })
	for i := range w.late {
		if r.includes(w.late[i].slot) {
			w.late[i].isRemoved = true
		}
	}
	for at := range w.writing.updates {
		if r.includes(at) {
			w.discarded = append(w.discarded, r)
			return w.written
		}
	}
	return nil
}

// isDiscarded reports whether a position of the write in progress has been discarded. The caller
// holds w.mu.
func (w *writer) isDiscarded(u *update) bool {
	return slices.ContainsFunc(w.discarded, func(r removal) bool { return r.includes(u.slot) })
}

// unwritten returns the number of positions that have not been written yet.
func (w *writer) unwritten() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.pending.updates) + len(w.writing.updates)
}

// flush returns when the positions that were queued before the call have been written. The only
// exception is a user with more than maxChecksPerWrite unchecked positions.
func (w *writer) flush(ctx context.Context) error {
	if w.unwritten() == 0 {
		return nil
	}
	return w.rounds.await(ctx)
}

// run writes the queued positions until ctx ends, and then once more.
func (w *writer) run(ctx context.Context) {
	var due <-chan time.Time // nil while there is nothing to do, so that an idle node stays asleep
	for isLast, start := false, time.Now(); !isLast; {
		hasWork := w.unwritten() > 0 || len(w.late) > 0 || w.isFailing
		if due == nil && hasWork {
			due = time.After(writeInterval - time.Since(start)%writeInterval)
		}
		wanted := w.rounds.wanted
		if w.isFailing {
			wanted = nil // Retry only when it is due, however many callers are waiting.
		}
		select {
		case <-w.added:
			continue
		case <-due:
			due = nil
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
	w.pending, w.writing, w.written = queue{}, taken, make(chan struct{})
	w.mu.Unlock()

	checked, unchecked, postponed := w.classify(taken)
	w.requeue(postponed)
	writeBatches := func(updates []*update, write func(context.Context, []*update) error) {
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
	writeBatches(unchecked[receipt], w.checkAndWrite)
	writeBatches(unchecked[renewal], w.checkAndWrite)
	if err == nil && len(w.late) > 0 {
		err = w.applyRemovals(ctx)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.writing, w.discarded = queue{}, nil
	close(w.written)
	return err
}

// writeBatch calls write with those positions of batch that have not been removed meanwhile.
func (w *writer) writeBatch(ctx context.Context, batch []*update, write func(context.Context, []*update) error) error {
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
func (w *writer) classify(q queue) (checked []*update, unchecked [reasons][]*update, postponed []*update) {
	checks, now := map[share]int{}, w.cfg.Now()
	for _, u := range q.sorted() {
		switch {
		case w.isChecked(u, now):
			checked = append(checked, u)
		case checks[u.share()] < maxChecksPerWrite:
			checks[u.share()]++
			unchecked[u.reason] = append(unchecked[u.reason], u)
		default:
			postponed = append(postponed, u)
		}
	}
	return checked, unchecked, postponed
}

func (w *writer) requeue(batch []*update) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, u := range batch {
		if !w.isDiscarded(u) {
			w.addLocked(*u)
		}
	}
}

// write writes positions that are known to be registered.
func (w *writer) write(ctx context.Context, batch []*update) error {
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

// checkAndWrite reads the stored positions in one call. It writes the positions of batch, except
// for renewals that would change nothing, and registers those that are not in the store.
func (w *writer) checkAndWrite(ctx context.Context, batch []*update) error {
	spans := make([]store.Span, len(batch))
	for i, u := range batch {
		spans[i].Set = keySet(u.key)
		spans[i].From, spans[i].To = ownerRange(u.holder)
	}
	found, err := w.cfg.Store.ReadItems(ctx, spans)
	if err != nil {
		return err
	}

	var items []store.Item
	if len(batch) > 0 && batch[0].reason == receipt {
		items = make([]store.Item, 0, 2*len(batch)) // A receipt also renews its user's list of keys.
	}
	var written, missing []int // indexes in batch
	now := w.cfg.Now()
	for i, u := range batch {
		stored, isStored := findRecord(found[i], u.holder)
		switch {
		case !isStored:
			missing = append(missing, i)
		case u.reason == receipt || u.id > stored.id || w.cfg.isStale(u.slot, stored, len(found[i])) || w.cfg.isRecentlyErased(u.holder.User):
			items = w.registry.appendItems(items, u.slot, stored.merge(u.position), now)
			written = append(written, i)
		}
	}

	// Write before registering, which may evict some of these positions. A skipped position stays
	// unchecked, because its next write must also renew the user's list of keys.
	if len(items) > 0 {
		if err := w.cfg.Store.PutItems(ctx, items); err != nil {
			return err
		}
	}
	for _, i := range written {
		w.registry.checked.add(batch[i].slot, now)
	}

	return parallel.Each(len(missing), maxStoreCalls, func(n int) error {
		i := missing[n]
		err := w.registry.register(ctx, batch[i].slot, batch[i].position, len(found[i]) == 0)
		if errors.Is(err, ErrNoRoom) {
			w.stats.dropped.Add(1)
			return nil
		}
		return err
	})
}
