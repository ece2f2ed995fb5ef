package serving

import (
	"context"
	"maps"
	"slices"
	"time"

	"gopush/internal/base/sleep"
)

// The methods in this file tell a process without a cluster about the others that use its store.

// FindRunning begins an overlap if another process is writing its record. Call it before Begin. If
// the previous process has crashed, the call takes about a second. A record with the same
// Config.Place as this process does not prove a crash, because some platforms give all their
// containers the same host name and ports.
func (l *Lease) FindRunning(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	deadline := time.Now().Add(l.interval * 3 / 2) // A running process writes within this time.
	for {
		list, err := l.cfg.Store.ListLeases(ctx)
		if err != nil {
			// Another process cannot be ruled out, so AwaitNotice has to wait for it.
			l.others.notePredecessor()
			return
		}
		records := parseRecords(list.Leases)
		if l.firstRecords == nil {
			maps.DeleteFunc(records, func(_ string, r record) bool { return r.Ended })
			l.firstRecords = records
		}
		l.noteRunning(records)

		isDecided := l.IsOverlapping() || len(l.firstRecords) == 0 || time.Now().After(deadline)
		if isDecided {
			return
		}
		if sleep.For(ctx, l.pollInterval()) != nil {
			return
		}
	}
}

// pollInterval returns the pause between two reads while a starting process waits for the others.
func (l *Lease) pollInterval() time.Duration { return l.interval / 8 }

// noteRunning begins an overlap if another process has written one of the records since FindRunning
// first read them. That includes a new record: its counter is at least 1, and a missing one reads as 0.
func (l *Lease) noteRunning(records map[string]record) {
	for id, r := range records {
		if !r.Ended && r.Counter != l.firstRecords[id].Counter {
			l.foundRunning = id
			l.others.notePredecessor()
		}
	}
}

// AwaitNotice waits until the other processes without a cluster have read this one's record, and
// reports whether they have. Call it while Run is running, and before the process stores messages.
// It waits for at most one lease. It does not wait if no other process has shown a sign of life,
// because that would prolong the outage after each crash.
func (l *Lease) AwaitNotice(ctx context.Context) bool {
	deadline := time.Now().Add(l.cfg.Timeout)
	noticed := notices{firstCounter: map[string]uint64{}, unaware: map[string]bool{}}
	for {
		isCurrent := l.refreshUnlessFailing(ctx)
		if isCurrent {
			listed := l.others.snapshot()
			noticed.update(listed)
			if mustWait := slices.ContainsFunc(listed, noticed.isUnaware); !mustWait {
				// Any process that is still unaware has lost its record, but may be running.
				return len(noticed.unaware) == 0
			}
		}

		hasTime := time.Until(deadline) >= l.pollInterval()
		if !l.IsOverlapping() || !hasTime {
			return false
		}
		if sleep.For(ctx, l.pollInterval()) != nil {
			return false
		}
	}
}

// notices tracks which processes have yet to read the record of this one. A process reads the
// records before each write. So its second write from now on follows a read that has found this
// process. Both maps are indexed by instance.
type notices struct {
	firstCounter map[string]uint64
	unaware      map[string]bool
}

// update applies the current records of the other processes.
func (n notices) update(listed []record) {
	for _, r := range listed {
		instance := r.Process.Instance
		if _, isKnown := n.firstCounter[instance]; !isKnown {
			n.firstCounter[instance] = r.Counter
			n.unaware[instance] = true
		}

		isInCluster := r.Started == 0 // Only processes without a cluster are waited for.
		hasWrittenTwice := r.Counter >= n.firstCounter[instance]+2
		if isInCluster || hasWrittenTwice {
			delete(n.unaware, instance)
		}
	}
}

func (n notices) isUnaware(r record) bool { return n.unaware[r.Process.Instance] }

// IsOverlapping reports whether another process may be using the store. That is so from the read
// that finds a sign of such a process until EndOverlap succeeds. It takes no lock.
func (l *Lease) IsOverlapping() bool { return l.others.isOverlapping.Load() }

// EndOverlap ends the overlap unless another process was seen to write after the given time. It
// reports whether the overlap is over.
func (l *Lease) EndOverlap(quietSince time.Time) bool {
	if l.mustYield() {
		return false // The other process may only seem quiet because the store was unreachable.
	}
	l.others.mu.Lock()
	defer l.others.mu.Unlock()
	isOver := l.others.seen.last().Before(quietSince)
	if isOver {
		l.others.isOverlapping.Store(false)
	}
	return isOver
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
	isRunning := func(e *entry) bool { return !e.wasInactive }
	return l.IsOverlapping() && l.others.contains(isRunning)
}

// WasShared reports whether another process is known to have used the store at about the time t.
func (l *Lease) WasShared(t time.Time) bool {
	l.others.mu.Lock()
	defer l.others.mu.Unlock()
	return l.others.seen.isNear(t)
}

// HasSuccessor reports whether a process without a cluster has started after this one, and still
// writes to the store. Both processes compare the same two start times, so they agree on which is
// newer even if a clock is wrong.
func (l *Lease) HasSuccessor() bool {
	isSuccessor := func(e *entry) bool { return e.Started > l.origin.UnixNano() && !e.wasInactive }
	return l.others.contains(isSuccessor)
}
