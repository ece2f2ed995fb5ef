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
	isComplete = l.storeErr.Load() == nil && l.read(context.WithoutCancel(ctx)) == nil || l.IsHeld()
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
		wg.Go(func() {
			// If the store fails, a later call drops the record.
			if !l.mayBeExtended(ctx, id, e) && l.drop(ctx, id, e.record, recordLifetime) == nil {
				l.cfg.Log.Info("an unresponsive node is now assumed to have no clients", "node", e.Process.Name)
			}
		})
	}
	wg.Wait()
	return nil
}

// read brings l.others up to date with the store. Concurrent calls share a read, so that many
// requests of backends do not delay the renewal of the lease.
func (l *Lease) read(ctx context.Context) error {
	called := time.Now()
	l.reading.Lock()
	defer l.reading.Unlock()
	if l.readAt.After(called) || l.readErr != nil && l.failedAt.After(called) {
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

func (l *Lease) readRecords(ctx context.Context) error {
	own := *l.id.Load()
	list, err := l.cfg.Store.ListLeases(ctx)
	if err != nil {
		return err
	}
	records := parseRecords(list.Leases)
	if l.lastRead.IsZero() && l.firstRecords != nil {
		l.noteRunning(records)
	}
	if records[own].Ended && own == *l.id.Load() {
		l.ends.Store(0) // Another process has dropped the record.
	}
	for id, r := range records {
		isReplaced := l.lastRead.IsZero() && r.Place == l.cfg.Place && id != l.foundRunning
		switch {
		case r.Process.Instance == l.cfg.Self.Instance:
			delete(records, id)
		// Either this process has just bound the sockets of that one, which must have crashed, or the
		// store has returned to an older state.
		case !r.Ended && (isReplaced || l.others.hasEnded(id, r)):
			if err := l.drop(ctx, id, r, endedLifetime); err != nil {
				return err
			}
			delete(records, id)
		}
	}
	l.compareRules(l.others.update(records, l.lastRead))
	l.lastRead = l.readAt
	if l.cfg.OnCount != nil {
		l.cfg.OnCount(len(l.others.all()) + 1)
	}
	return nil
}

// HasOtherRules reports whether another process has recorded rules that differ from the result of
// Config.Rules. It does not block.
func (l *Lease) HasOtherRules() bool {
	own := l.rules()
	return len(l.others.processes(func(e *entry) bool { return e.Rules != own })) > 0
}

// Refresh reads the records of the other processes.
func (l *Lease) Refresh(ctx context.Context) error { return l.read(context.WithoutCancel(ctx)) }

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
