package serving

// HasOldProcess reports whether another process may run version 0.6.0, whose records have no rules.
// It does not block.
func (l *Lease) HasOldProcess() bool {
	return len(l.others.processes(func(e *entry) bool { return e.Rules == "" })) > 0
}
