package registrytest

import (
	"testing"
	"time"
)

// RunWithGrantedTimeout tests a registry that requests a shorter session timeout than its servers
// allow by default. The last argument is the timeout that the servers grant instead. The test
// checks that the sessions stay alive and that no change of the nodes is reported. It also checks
// that a killed node disappears only when a session with the granted timeout can have expired.
func RunWithGrantedTimeout(t *testing.T, k Kind, granted time.Duration) {
	t.Helper()
	g := newGroup(t, k, k.Start(t), "/shipped")
	all := g.startJoined("n1", "n2")
	g.wantReported(all, all)
	before := reportCounts(all)
	for end := time.Now().Add(2 * granted); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		for _, m := range all {
			if err := m.Healthy(); err != nil {
				t.Fatalf("%s is unhealthy while the server is up: %v", m.node.Name, err)
			}
		}
	}
	g.wantNoReports(all, before)
	killed := time.Now()
	all[0].kill()
	g.wantReported(all[1:], all[1:])
	if took := time.Since(killed); took < granted/3 {
		t.Errorf("the node was removed %v after its process had been killed, want no sooner than its session of %v can have ended", took, granted)
	}
}
