// Package registrytest contains the conformance tests that every registry runs against its real
// servers, and a proxy that injects network faults between a registry and its server.
package registrytest

import (
	"context"
	"sync"
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/testkit/server"
)

// LongTimeout is the session timeout of processes whose session is not meant to expire. It is
// longer than any stall of a busy machine.
const LongTimeout = 30 * time.Second

// Kind describes a server-based registry to test.
type Kind struct {
	// Start starts a server that only this test uses.
	Start func(t testing.TB) *server.Server
	// Open returns the registry of a process that reaches the servers at addrs. The registry must
	// request the given session timeout.
	Open func(t testing.TB, addrs []string, prefix string, timeout time.Duration, n cluster.Node) cluster.Registry
	// CreateInvalidEntries creates invalid entries on the server under the given prefix. Some of them
	// are under the given node name, and some elsewhere.
	CreateInvalidEntries func(t testing.TB, addr, prefix, node string)
	// Timeout is the session timeout of processes whose session a test lets expire.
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
	if isChild() {
		runChild(t, k)
		return
	}
	srv := k.Start(t)
	t.Run("server is up", func(t *testing.T) {
		// These tests mostly wait, so they all run at once. With t.Parallel, only a few would.
		var running sync.WaitGroup
		defer running.Wait()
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
		} {
			running.Go(func() {
				t.Run(name, func(t *testing.T) { test(t, newGroup(t, k, srv, "/"+t.Name())) })
			})
		}
	})
	// These tests keep the server busy or stop it, so they run one after the other.
	for _, row := range []struct {
		name string
		test func(*testing.T, *group)
	}{
		{"random joins and leaves converge", testRandomJoinsAndLeaves},
		{"long server outage changes nothing", testServerOutage},
		{"long server pause changes nothing", testServerPause},
		{"process killed during an outage is removed", testKillDuringOutage},
		{"nodes register again after data loss", testServerDataLoss},
	} {
		t.Run(row.name, func(t *testing.T) {
			g := newGroup(t, k, srv, "/"+t.Name())
			g.timeout = k.Timeout // Any session may have to expire.
			row.test(t, g)
		})
	}
}

// RunAndJoin runs r until the test ends. It calls r.Join with the given timeout and returns the
// result.
func RunAndJoin(t testing.TB, r cluster.Registry, wait time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { r.Run(ctx, func([]cluster.Node) {}); close(ended) }()
	t.Cleanup(func() { cancel(); <-ended })
	joinCtx, stop := context.WithTimeout(ctx, wait)
	defer stop()
	return r.Join(joinCtx)
}
