package serving

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// overlap tracks when other processes have used the store. An overlap begins with the first sign of
// another process, and lasts until Lease.EndOverlap ends it.
type overlap struct {
	mu       sync.Mutex
	seen     periods     // the times at which another process was seen to write
	isActive atomic.Bool // changes only under mu
}

// noteWrite records that another process has just been seen to write.
func (o *overlap) noteWrite() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen.add(time.Now())
	o.isActive.Store(true)
}

// notePredecessor records that another process has been running up to now.
func (o *overlap) notePredecessor() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen = periods{{from: time.Time{}, to: time.Now()}} // Its start is unknown.
	o.isActive.Store(true)
}

// endIfQuiet ends the overlap, and reports true, if no write was seen from the given time on.
func (o *overlap) endIfQuiet(since time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	isQuiet := o.seen.last().Before(since)
	if isQuiet {
		o.isActive.Store(false)
	}
	return isQuiet
}

// hasWriteNear reports whether another process was seen to write at about the time t.
func (o *overlap) hasWriteNear(t time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen.isNear(t)
}

// IsOverlapping reports whether another process may be using the store. That is so from the read
// that finds a sign of such a process until EndOverlap succeeds. It takes no lock.
func (l *Lease) IsOverlapping() bool { return l.others.overlap.isActive.Load() }

// EndOverlap ends the overlap unless another process was seen to write after the given time. It
// reports whether the overlap is over.
func (l *Lease) EndOverlap(quietSince time.Time) bool {
	if l.mustYield() {
		return false // The other process may only seem quiet because the store was unreachable.
	}
	return l.others.overlap.endIfQuiet(quietSince)
}

// Overlapping returns the sorted names of the processes that overlap this one and may still have
// clients. It does not block.
func (l *Lease) Overlapping() (names []string) {
	if !l.IsOverlapping() {
		return nil
	}
	for _, p := range l.others.all() {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// mustYield reports whether this process must promise not to extend its own lease (record.Yields).
// That is so during an overlap, as long as another process keeps writing its record.
func (l *Lease) mustYield() bool {
	return l.IsOverlapping() && l.others.contains(keepsWriting)
}

// keepsWriting reports whether the process of e still renews its record: since its last write, it
// has never been silent for half its timeout.
func keepsWriting(e *entry) bool { return !e.wasInactive }

// WasShared reports whether another process is known to have used the store at about the time t.
func (l *Lease) WasShared(t time.Time) bool { return l.others.overlap.hasWriteNear(t) }

// HasSuccessor reports whether a process without a cluster has started after this one, and still
// writes to the store. Both processes compare the same two start times, so they agree on which is
// newer even if a clock is wrong.
func (l *Lease) HasSuccessor() bool {
	// The record of a process in a cluster has no start time, so its Started is 0.
	ownStart := l.term.origin.UnixNano()
	isSuccessor := func(e *entry) bool { return e.Started > ownStart && keepsWriting(e) }
	return l.others.contains(isSuccessor)
}
