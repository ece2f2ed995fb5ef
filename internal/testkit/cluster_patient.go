package testkit

import "slices"

// PatientFlags returns the given flags, preceded by a store timeout and a session timeout that no
// stall of a busy machine exceeds. NewCluster applies them by default. They also suit a single
// node with a shared store, whose lease lasts as long as a session.
func PatientFlags(flags ...string) []string {
	return slices.Concat([]string{"--store-timeout", WaitTimeout.String(), "--cluster.session-timeout", "1m"}, flags)
}
