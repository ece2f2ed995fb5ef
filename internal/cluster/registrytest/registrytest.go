package registrytest

import (
	"testing"
	"time"

	"gopush/internal/cluster"
)

// Kind describes a server-based registry to test.
type Kind struct {
	// Start starts a server that only this test uses.
	Start func(t testing.TB) *Server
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
	server := k.Start(t)
	t.Run("while the server is there", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *group){
			"who joins is seen, who leaves is not":         joinAndLeave,
			"who is killed leaves when its session ends":   kill,
			"the first of one name serves":                 standBy,
			"a lost session begins anew":                   lostSession,
			"a broken connection changes nothing":          brokenConnection,
			"another server goes on with a session":        anotherServer,
			"a process that was halted comes again":        halted,
			"what is seen late is seen":                    lateWatch,
			"two clusters do not see each other":           twoPrefixes,
			"what is no process is passed over":            litter,
			"who gives up joining has not joined":          giveUpJoining,
			"who comes and goes at random is there or not": comeAndGo,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, newGroup(t, k, server, "/"+t.Name()))
			})
		}
	})
	for _, row := range []struct {
		name string
		test func(*testing.T, *group)
	}{
		{"a server that is away for long changes nothing", serverAway},
		{"a server that halts for long changes nothing", serverHalts},
		{"who is killed while the server is away leaves", killWhileAway},
		{"a server that has lost all is told all", serverForgets},
	} {
		t.Run(row.name, func(t *testing.T) { row.test(t, newGroup(t, k, server, "/"+t.Name())) })
	}
}
