package serving

import (
	"context"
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

// Active implements cluster.Processes. It returns the other processes that have written their
// records within half their timeout. While the store fails, this process cannot see that, and
// returns none.
func (l *Lease) Active() []cluster.Process {
	if l.storeErr.Load() != nil {
		return nil
	}
	return l.others.processes((*entry).isActive)
}

// ActiveSince implements cluster.Processes. It returns the other processes that are known to have
// written their records after t.
func (l *Lease) ActiveSince(t time.Time) []cluster.Process {
	return l.others.processes(func(e *entry) bool { return e.writtenAfter.After(t) })
}

// HasOtherRules reports whether the record of another process has other rules than this process.
// The rules are a text for the settings on which all should agree (Config.Rules). It does not
// block.
func (l *Lease) HasOtherRules() bool {
	own := l.rules()
	return l.others.contains(func(e *entry) bool { return e.Rules != own })
}

func (l *Lease) rules() string {
	if l.cfg.Rules == nil {
		return ""
	}
	return l.cfg.Rules()
}

// compareRules calls Config.OnOtherRules for each record with other rules. It gets the records that
// other processes have written since the previous read.
func (l *Lease) compareRules(written []record) {
	for _, r := range written {
		if l.cfg.OnOtherRules != nil && r.Rules != l.rules() {
			l.cfg.OnOtherRules()
		}
	}
}
