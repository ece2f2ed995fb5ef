package serving

// release7 is the value of record.Release that version 0.7.0 writes.
const release7 = 7

// HasOldProcess reports whether another process runs a version before 0.7.0. It does not block.
func (l *Lease) HasOldProcess() bool {
	return len(l.others.processes(func(e *entry) bool { return e.Release < release7 })) > 0
}
