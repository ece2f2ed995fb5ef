package serving

import "context"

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
