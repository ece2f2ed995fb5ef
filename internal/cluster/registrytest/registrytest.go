// Package registrytest contains the conformance tests that every registry runs against its real
// servers, and a proxy that injects network faults between a registry and its server.
package registrytest

import (
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/testkit/server"
)

// Kind describes a server-based registry to test.
type Kind struct {
	// Start starts a server that only this test uses.
	Start func(t testing.TB) *server.Server
	// Open returns the registry of a process that reaches the servers at addrs. The registry must
	// use Timeout as its session timeout, and read everything again every second.
	Open func(t testing.TB, addrs []string, prefix string, n cluster.Node) cluster.Registry
	// CreateInvalidEntries creates invalid entries on the server under the given prefix. Some of them
	// are under the given node name, and some elsewhere.
	CreateInvalidEntries func(t testing.TB, addr, prefix, node string)
	// Timeout is the session timeout.
	Timeout time.Duration

	// HasOneAddress means that the registry cannot be given several servers to choose from.
	HasOneAddress bool
	// LoseData deletes all data under a prefix from the running server. If it is nil, the server is
	// restarted without its files instead.
	LoseData func(prefix string)
}

// Run checks that a kind of registry fulfils the contract of cluster.Registry.
func Run(t *testing.T, k Kind) {
	t.Helper()
	if runAsChildProcess(t, k) {
		return
	}
	srv := k.Start(t)
	t.Run("server is up", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *group){
			"join and leave are reported":                 testJoinAndLeave,
			"killed process is removed after its session": testKill,
			"first process with a name serves":            testStandby,
			"lost session is replaced":                    testLostSession,
			"broken connection changes nothing":           testBrokenConnection,
			"session continues on another server":         testServerFailover,
			"paused process registers again":              testPausedProcess,
			"delayed changes are reported":                testDelayedWatch,
			"prefixes separate clusters":                  testTwoPrefixes,
			"invalid entries are ignored":                 testInvalidEntries,
			"cancelled join does not register":            testCancelledJoin,
			"random joins and leaves converge":            testRandomJoinsAndLeaves,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, newGroup(t, k, srv, "/"+t.Name()))
			})
		}
	})
	for _, row := range []struct {
		name string
		test func(*testing.T, *group)
	}{
		{"long server outage changes nothing", testServerOutage},
		{"long server pause changes nothing", testServerPause},
		{"process killed during an outage is removed", testKillDuringOutage},
		{"nodes register again after data loss", testServerDataLoss},
	} {
		t.Run(row.name, func(t *testing.T) { row.test(t, newGroup(t, k, srv, "/"+t.Name())) })
	}
}
