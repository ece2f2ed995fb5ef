package serving

import (
	"context"
	"maps"
	"sync"
	"time"
)

// reads is the state of the reads of the store, of which only one runs at a time.
type reads struct {
	mu        sync.Mutex // held while the store is read; guards the other fields
	lastBegan time.Time  // when the last read began
	lastErr   error      // the result of that read
	failedAt  time.Time  // when the last failed read ended
	goodBegan time.Time  // when the last successful read began; zero before the first
}

// isFirst reports whether no read has succeeded yet.
func (r *reads) isFirst() bool { return r.goodBegan.IsZero() }

// canShareLast reports whether a caller that has waited for r.mu since the given time can use the
// result of the last read.
func (r *reads) canShareLast(called time.Time) bool {
	// A read that began after the call has seen everything that a read of the caller must see.
	if r.lastBegan.After(called) {
		return true
	}
	// A failure during the wait is shared too, so that the caller does not wait for a second
	// timeout.
	return r.lastErr != nil && r.failedAt.After(called)
}

// Refresh reads the records of the other processes. The end of ctx does not cancel the read,
// because concurrent calls share its result.
func (l *Lease) Refresh(ctx context.Context) error { return l.read(context.WithoutCancel(ctx)) }

// refreshUnlessFailing calls Refresh, unless the last renewal has failed. It reports whether it has
// read the records.
func (l *Lease) refreshUnlessFailing(ctx context.Context) bool {
	if l.storeErr.Load() != nil {
		return false
	}
	return l.Refresh(ctx) == nil
}

// read brings l.others up to date with the store. Concurrent calls share a read, so that many
// requests of backends do not delay the renewal of the lease.
func (l *Lease) read(ctx context.Context) error {
	r, called := &l.reads, time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.canShareLast(called) {
		return r.lastErr
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	r.lastBegan = time.Now()
	r.lastErr = l.readRecords(ctx)
	if r.lastErr == nil {
		r.goodBegan = r.lastBegan
	} else {
		r.failedAt = time.Now()
	}
	return r.lastErr
}

// readRecords reads the store once, and acts on the records. The caller must hold l.reads.mu.
func (l *Lease) readRecords(ctx context.Context) error {
	ownID := l.own.currentID()
	list, err := l.cfg.Store.ListLeases(ctx)
	if err != nil {
		return err
	}
	records := parseRecords(list.Leases)

	l.noteLateStarter(records)
	l.endIfDropped(ownID, records[ownID])

	// From here on, only the records of other processes are of interest.
	maps.DeleteFunc(records, func(_ string, r record) bool { return r.Process.Instance == l.cfg.Self.Instance })
	if err := l.dropLeftOvers(ctx, records); err != nil {
		return err
	}

	previousRead := l.reads.goodBegan // read advances it only after this function has returned.
	writtenSince := l.others.update(records, previousRead)
	l.compareRules(writtenSince)
	if l.cfg.OnCount != nil {
		l.cfg.OnCount(len(l.others.all()) + 1)
	}
	return nil
}

// noteLateStarter begins an overlap if another process has written its record just before the first
// read. A write shows only as a difference between two reads, so the first one is compared with the
// search for running processes (start.go), if this process has made one:
//
//	search ── a write that only this function finds ──> first read ──> second read …
func (l *Lease) noteLateStarter(records map[string]record) {
	if l.reads.isFirst() && l.search.hasRead() {
		l.noteRunning(records)
	}
}

// endIfDropped ends the lease if another process has dropped this one's record, and so no longer
// counts on it. The record had the given ID when the read began.
func (l *Lease) endIfDropped(id string, own record) {
	if id != l.own.currentID() {
		return // This process has ended that record itself during the read, and has a new one.
	}
	if own.Ended {
		l.term.endNow()
	}
}

// dropLeftOvers drops the records that are left over, and deletes them from the map.
func (l *Lease) dropLeftOvers(ctx context.Context, records map[string]record) error {
	for id, r := range records {
		if !l.isLeftOver(id, r) {
			continue
		}
		if err := l.drop(ctx, id, r, endedLifetime); err != nil {
			return err
		}
		delete(records, id)
	}
	return nil
}

// isLeftOver reports whether the process of r has ended, although r does not say so.
func (l *Lease) isLeftOver(id string, r record) bool {
	if r.Ended {
		return false
	}

	// Two processes cannot listen on the same sockets of one machine. So if this one has just
	// started in the place of r, that process has crashed, unless it was seen to write during the
	// start.
	hasSameSockets := r.Place == l.cfg.Place
	wasSeenWriting := id == l.search.runningID
	isReplaced := l.reads.isFirst() && hasSameSockets && !wasSeenWriting

	// The record had already ended, so the store has returned to an older state.
	isRestored := l.others.hasEnded(id, r)
	return isReplaced || isRestored
}
