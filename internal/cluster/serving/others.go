package serving

import (
	"context"
	"sync"
	"time"

	"gopush/internal/cluster"
)

// Others implements cluster.Processes. While the store fails, it returns the last known processes
// without waiting. That list counts as complete as long as this process holds its lease, because a
// newer process opens a link to this one, through which the cluster learns of it.
func (l *Lease) Others(ctx context.Context) (others []cluster.Process, isComplete bool) {
	isCurrent := l.refreshUnlessFailing(ctx)
	isComplete = isCurrent || l.IsHeld()
	return l.others.all(), isComplete
}

// Active implements cluster.Processes.
func (l *Lease) Active() []cluster.Process {
	if l.storeErr.Load() != nil {
		return nil
	}
	return l.others.processes((*entry).isActive)
}

// ActiveSince implements cluster.Processes.
func (l *Lease) ActiveSince(t time.Time) []cluster.Process {
	return l.others.processes(func(e *entry) bool { return e.writtenAfter.After(t) })
}

// watch reads the records, and drops those whose leases must have ended.
func (l *Lease) watch(ctx context.Context) error {
	if err := l.read(ctx); err != nil {
		return err
	}
	var wg sync.WaitGroup
	for id, e := range l.others.age(l.interval) {
		wg.Go(func() { l.dropUnlessExtended(ctx, id, e) })
	}
	wg.Wait()
	return nil
}

// dropUnlessExtended drops the record of a silent process, unless that process may still serve.
func (l *Lease) dropUnlessExtended(ctx context.Context, id string, silent entry) {
	if l.mayBeExtended(ctx, id, silent) {
		return
	}
	if err := l.drop(ctx, id, silent.record, recordLifetime); err != nil {
		return // A later renewal drops the record.
	}
	l.cfg.Log.Info("an unresponsive node is now assumed to have no clients", "node", silent.Process.Name)
}

// read brings l.others up to date with the store. Concurrent calls share a read, so that many
// requests of backends do not delay the renewal of the lease.
func (l *Lease) read(ctx context.Context) error {
	called := time.Now()
	l.reading.Lock()
	defer l.reading.Unlock()

	// While this call waited for the lock, another one may have done its work, or have failed.
	hasNewerRead := l.readAt.After(called)
	hasFailedMeanwhile := l.readErr != nil && l.failedAt.After(called)
	if hasNewerRead || hasFailedMeanwhile {
		return l.readErr
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	l.readAt = time.Now()
	l.readErr = l.readRecords(ctx)
	if l.readErr != nil {
		l.failedAt = time.Now()
	}
	return l.readErr
}

// readRecords reads the store once, and updates l.others. It also ends the lease if another process
// has dropped the own record, and drops the records that are left over. The caller must hold
// l.reading.
func (l *Lease) readRecords(ctx context.Context) error {
	ownID := *l.id.Load()
	list, err := l.cfg.Store.ListLeases(ctx)
	if err != nil {
		return err
	}
	records := parseRecords(list.Leases)

	// A process may have started between FindRunning and the first read.
	isFirstRead, wasSearched := l.goodReadAt.IsZero(), l.firstRecords != nil
	if isFirstRead && wasSearched {
		l.noteRunning(records)
	}

	// If the own record has ended, another process has dropped it and no longer counts on this one.
	// The exception is a record that this process has ended during the read, which changes the ID.
	isStillOwn := ownID == *l.id.Load()
	if records[ownID].Ended && isStillOwn {
		l.endNow()
	}

	// Keep only the records of other processes, and none that is left over.
	for id, r := range records {
		switch {
		case r.Process.Instance == l.cfg.Self.Instance:
			delete(records, id)
		case l.isLeftOver(id, r):
			if err := l.drop(ctx, id, r, endedLifetime); err != nil {
				return err
			}
			delete(records, id)
		}
	}

	written := l.others.update(records, l.goodReadAt)
	l.compareRules(written)
	l.goodReadAt = l.readAt
	if l.cfg.OnCount != nil {
		l.cfg.OnCount(len(l.others.all()) + 1)
	}
	return nil
}

// isLeftOver reports whether the process of r has ended, although r does not say so. The caller
// must hold l.reading.
func (l *Lease) isLeftOver(id string, r record) bool {
	if r.Ended {
		return false
	}

	// This process has just started with the same machine and sockets as the process of r. That one
	// must therefore have crashed, unless FindRunning has seen it write.
	isFirstRead := l.goodReadAt.IsZero()
	isReplaced := isFirstRead && r.Place == l.cfg.Place && id != l.foundRunning
	// The record had already ended, so the store has returned to an older state.
	isRestored := l.others.hasEnded(id, r)
	return isReplaced || isRestored
}

// HasOtherRules reports whether another process has recorded rules that differ from the result of
// Config.Rules. It does not block.
func (l *Lease) HasOtherRules() bool {
	own := l.rules()
	return l.others.contains(func(e *entry) bool { return e.Rules != own })
}

// Refresh reads the records of the other processes. The end of ctx does not cancel the read, because
// concurrent calls share its result.
func (l *Lease) Refresh(ctx context.Context) error { return l.read(context.WithoutCancel(ctx)) }

// refreshUnlessFailing calls Refresh, unless the last renewal has failed. It reports whether it has
// read the records.
func (l *Lease) refreshUnlessFailing(ctx context.Context) bool {
	if l.storeErr.Load() != nil {
		return false
	}
	return l.Refresh(ctx) == nil
}

func (l *Lease) rules() string {
	if l.cfg.Rules == nil {
		return ""
	}
	return l.cfg.Rules()
}

// compareRules calls Config.OnOtherRules if a record that was just written has other rules.
func (l *Lease) compareRules(written []record) {
	for _, r := range written {
		if l.cfg.OnOtherRules != nil && r.Rules != l.rules() {
			l.cfg.OnOtherRules()
		}
	}
}
