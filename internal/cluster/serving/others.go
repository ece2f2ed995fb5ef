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

// HasOtherRules reports whether another process has recorded rules that differ from the result of
// Config.Rules. It does not block.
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

// compareRules calls Config.OnOtherRules if a record that was just written has other rules.
func (l *Lease) compareRules(written []record) {
	for _, r := range written {
		if l.cfg.OnOtherRules != nil && r.Rules != l.rules() {
			l.cfg.OnOtherRules()
		}
	}
}
