package serving

import (
	"maps"
	"sync"
	"time"

	"gopush/internal/cluster"
)

// watchlist holds the records of the other processes. A record that vanishes from the store stays
// in the list, because the store may have lost its data.
type watchlist struct {
	mu      sync.Mutex
	entries map[string]*entry // by the ID of the record
	// ended has the records that are known to have ended. A store that returns from an older
	// snapshot shows them as running again, so the caller of update first filters them out with
	// hasEnded.
	ended   map[string]ending
	overlap overlap // is notified of each write by another process that a read reveals
}

// ending describes a record that is known to have ended.
type ending struct {
	counter uint64    // the highest record.Counter that was seen with the end
	at      time.Time // when the end was last seen
}

// entry is the last record of another process, and what this process has observed about it. Each
// write of that process replaces the entry. Without a write, its silence grows:
//
//	0 ──── active ──── Timeout/2 ──── inactive ──── Timeout ──── its lease must have ended
//
// A failure of the store resets the silence to 0, because it may have kept the process from
// writing.
type entry struct {
	record
	// silence is how long the counter has been seen to stand still while the store answered.
	silence time.Duration
	// wasInactive means that the silence has reached Timeout/2, even if it was reset afterwards.
	wasInactive bool
	// isInherited means that the record has not changed since this process first read the store.
	isInherited bool
	// writtenAfter is a time before the record was written: the start of the last read that did not
	// find it yet. It is zero if the first read found the record.
	writtenAfter time.Time
}

// isActive reports whether the process has recently written its record.
func (e *entry) isActive() bool { return e.silence < e.Timeout/2 }

// update applies the records that were just read from the store. The argument lastRead is when the
// previous read began, and is zero if there was none. It returns the records written since then.
func (w *watchlist) update(records map[string]record, lastRead time.Time) (written []record) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// The first read does not show when the records were written, so it finds no writes.
	if lastRead.IsZero() {
		for id, r := range records {
			w.putLocked(id, entry{record: r, isInherited: true})
		}
		return nil
	}

	for id, r := range records {
		if w.isNewLocked(id, r) {
			w.overlap.noteWrite()
			written = append(written, r)
		}
		w.putLocked(id, entry{record: r, writtenAfter: lastRead})
	}
	return written
}

// putLocked applies a record that was just read. If the record has not changed, its former entry
// stays, so that the silence keeps growing.
func (w *watchlist) putLocked(id string, e entry) {
	if e.Ended {
		w.endLocked(id, e.record)
	} else if w.isNewLocked(id, e.record) {
		w.entries[id] = &e
	}
}

// isNewLocked reports whether r shows a renewal or an end that is not known yet.
func (w *watchlist) isNewLocked(id string, r record) bool {
	if r.Ended {
		_, isKnown := w.ended[id]
		return !isKnown
	}
	known := w.entries[id]
	return known == nil || known.Counter != r.Counter
}

// age adds d to the silence of all records, and returns those whose leases must have ended. It also
// forgets the ended records that the store can no longer have. Calls must be at least d apart.
func (w *watchlist) age(d time.Duration) map[string]entry {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.ended, func(_ string, e ending) bool { return time.Since(e.at) > recordLifetime })
	silent := map[string]entry{}
	for id, e := range w.entries {
		e.silence += d
		if !e.isActive() {
			e.wasInactive = true
		}

		// The first call of age may have come right after the counter changed, so it does not count.
		certainSilence := e.silence - d
		if certainSilence >= e.Timeout {
			silent[id] = *e
		}
	}
	return silent
}

// resetSilence gives every process its whole timeout again. It is called when the store has failed.
func (w *watchlist) resetSilence() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.entries {
		e.silence = 0
	}
}

// remaining returns the time for which age will not return the record with the given ID. It
// reports false if the record is not in the list.
func (w *watchlist) remaining(id string) (time.Duration, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e := w.entries[id]; e != nil {
		return e.Timeout - e.silence, true
	}
	return 0, false
}

// end removes the record r from the list, and remembers that it has ended.
func (w *watchlist) end(id string, r record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.endLocked(id, r)
}

func (w *watchlist) endLocked(id string, r record) {
	delete(w.entries, id)
	w.ended[id] = ending{max(r.Counter, w.ended[id].counter), time.Now()}
}

// hasEnded reports whether r is no newer than a record that is known to have ended.
func (w *watchlist) hasEnded(id string, r record) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	e, ok := w.ended[id]
	return ok && r.Counter <= e.counter
}

// processes returns each process once for which the function "selects" returns true.
func (w *watchlist) processes(selects func(*entry) bool) (all []cluster.Process) {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := map[string]bool{}
	for _, e := range w.entries {
		if !seen[e.Process.Instance] && selects(e) {
			seen[e.Process.Instance] = true
			all = append(all, e.Process)
		}
	}
	return all
}

// contains reports whether the function "selects" returns true for any record.
func (w *watchlist) contains(selects func(*entry) bool) bool { return len(w.processes(selects)) > 0 }

// snapshot returns all records in the list.
func (w *watchlist) snapshot() (all []record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.entries {
		all = append(all, e.record)
	}
	return all
}

func (w *watchlist) all() []cluster.Process {
	return w.processes(func(*entry) bool { return true })
}
