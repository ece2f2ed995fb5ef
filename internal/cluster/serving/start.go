package serving

import (
	"context"
	"maps"
	"slices"
	"time"

	"gopush/internal/base/sleep"
)

// A process without a cluster may start while its predecessor still runs. The two have no link, and
// see each other only through their records, whose counters rise with each write. The new process
// takes three steps before it stores messages:
//
//  1. FindRunning watches the records. If one changes, overlap.notePredecessor begins an overlap,
//     and IsOverlapping is true from then on.
//  2. Begin writes this process's record.
//  3. In an overlap, AwaitNotice waits until the predecessor has read that record.

// search is what FindRunning has found.
type search struct {
	first     map[string]record // the unended records at its first read, by ID; nil before that read
	runningID string            // the ID of a record that has been written since then
}

func (s *search) hasRead() bool { return s.first != nil }

// FindRunning begins an overlap if another process is writing its record. Call it before Begin. If
// the previous process has crashed, the call takes about a second. A record with the same
// Config.Place as this process does not prove a crash, because some platforms give all their
// containers the same host name and ports.
func (l *Lease) FindRunning(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := l.watchForWrite(ctx); err != nil {
		// Another process cannot be ruled out, so assume an overlap.
		l.others.overlap.notePredecessor()
	}
}

// watchForWrite reads the records, and then reads them again until one has changed or the time is
// up. It returns an error only if a read fails.
func (l *Lease) watchForWrite(ctx context.Context) error {
	deadline := time.Now().Add(l.interval * 3 / 2) // A running process writes within this time.

	list, err := l.cfg.Store.ListLeases(ctx)
	if err != nil {
		return err
	}
	l.search.first = parseRecords(list.Leases)
	maps.DeleteFunc(l.search.first, func(_ string, r record) bool { return r.Ended })
	if len(l.search.first) == 0 {
		return nil
	}

	for !l.IsOverlapping() && !time.Now().After(deadline) {
		if sleep.For(ctx, l.pollInterval()) != nil {
			break
		}
		list, err := l.cfg.Store.ListLeases(ctx)
		if err != nil {
			return err
		}
		l.noteRunning(parseRecords(list.Leases))
	}
	return nil
}

// pollInterval returns the pause between two reads while a starting process waits for the others.
func (l *Lease) pollInterval() time.Duration { return l.interval / 8 }

// noteRunning begins an overlap if another process has written one of the records since FindRunning
// first read them. That includes a new record: its counter is at least 1, and a missing one reads
// as 0.
func (l *Lease) noteRunning(records map[string]record) {
	for id, r := range records {
		if !r.Ended && r.Counter != l.search.first[id].Counter {
			l.search.runningID = id
			l.others.overlap.notePredecessor()
		}
	}
}

// AwaitNotice waits until the other processes without a cluster have read this one's record, and
// reports whether they have. Call it while Run is running, and before the process stores messages.
// It waits for at most one lease. It does not wait if no other process has shown a sign of life,
// because that would prolong the outage after each crash.
func (l *Lease) AwaitNotice(ctx context.Context) bool {
	deadline := time.Now().Add(l.cfg.Timeout)
	noticed := notices{}
	for {
		if isCurrent := l.refreshUnlessFailing(ctx); isCurrent {
			listed := l.others.snapshot()
			noticed.update(listed)
			if mustWait := slices.ContainsFunc(listed, noticed.isUnaware); !mustWait {
				// All processes that are listed now have noticed. But one may have been dropped
				// from the list before it noticed, and may still be running.
				return noticed.isComplete()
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

// notices tracks which processes have read the record of this one, by instance. A process reads the
// records before each write. So its second write from now on follows a read that has found this
// process.
type notices map[string]notice

type notice struct {
	firstCounter uint64 // the counter of the process's record when the wait began
	isAware      bool
}

// update applies the current records of the other processes.
func (all notices) update(listed []record) {
	for _, r := range listed {
		n, isKnown := all[r.Process.Instance]
		if !isKnown {
			n.firstCounter = r.Counter
		}

		// Only processes without a cluster are waited for, and only they record their start.
		isInCluster := r.Started == 0
		hasWrittenTwice := r.Counter >= n.firstCounter+2
		if isInCluster || hasWrittenTwice {
			n.isAware = true
		}
		all[r.Process.Instance] = n
	}
}

func (all notices) isUnaware(r record) bool { return !all[r.Process.Instance].isAware }

// isComplete reports whether every process that was ever listed has read the record.
func (all notices) isComplete() bool {
	for _, n := range all {
		if !n.isAware {
			return false
		}
	}
	return true
}
