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
	// Litter creates invalid entries on the server under the given prefix. Some of them are under
	// the given node name, and some elsewhere.
	Litter func(t testing.TB, addr, prefix, node string)
	// Timeout is the session timeout.
	Timeout time.Duration
}

// Run checks that a kind of registry fulfils the contract of cluster.Registry.
func Run(t *testing.T, k Kind) {
	t.Helper()
	if beProcess(t, k) {
		return
	}
	srv := k.Start(t)
	t.Run("server is up", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *group){
			"join and leave are reported":                 joinAndLeave,
			"killed process is removed after its session": kill,
			"first process with a name serves":            standBy,
			"lost session is replaced":                    lostSession,
			"broken connection changes nothing":           brokenConnection,
			"session continues on another server":         anotherServer,
			"paused process registers again":              halted,
			"delayed changes are reported":                lateWatch,
			"prefixes separate clusters":                  twoPrefixes,
			"invalid entries are ignored":                 litter,
			"cancelled join does not register":            giveUpJoining,
			"random joins and leaves converge":            comeAndGo,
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
		{"long server outage changes nothing", serverAway},
		{"long server pause changes nothing", serverHalts},
		{"process killed during an outage is removed", killWhileAway},
		{"nodes register again after data loss", serverForgets},
	} {
		t.Run(row.name, func(t *testing.T) { row.test(t, newGroup(t, k, srv, "/"+t.Name())) })
	}
}
