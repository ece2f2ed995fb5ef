package testkit

import "slices"

// PatientFlags returns the given flags, preceded by a store timeout and a session timeout that no
// stall of a busy machine exceeds. They suit a cluster whose test waits for neither timeout.
func PatientFlags(flags ...string) []string {
	return slices.Concat(FaultFreeConfig().Flags, []string{"--cluster.session-timeout", "1m"}, flags)
}
