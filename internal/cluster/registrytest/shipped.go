package registrytest

import (
	"os/exec"
	"testing"
	"time"

	"gopush/internal/testenv"
)

// Shipped tests a registry that requests a shorter session timeout than its servers allow by
// default. The last argument is the timeout that the servers grant instead. The test checks that
// the sessions stay alive and that no change of the nodes is reported. It also checks that a killed
// node disappears only when a session with the granted timeout can have expired.
func Shipped(t *testing.T, k Kind, granted time.Duration) {
	t.Helper()
	g := newGroup(t, k, k.Start(t), "/shipped")
	all := g.joined("n1", "n2")
	g.wantSeen(all, all)
	since := marks(all)
	for end := time.Now().Add(2 * granted); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		for _, m := range all {
			if err := m.Healthy(); err != nil {
				t.Fatalf("%s has lost the registry, which is there: %v", m.node.Name, err)
			}
		}
	}
	g.wantSilence(all, since)
	killed := time.Now()
	all[0].kill()
	g.wantSeen(all[1:], all[1:])
	if took := time.Since(killed); took < granted/3 {
		t.Errorf("the node was gone %v after its process had been killed, want no sooner than its session of %v can have ended", took, granted)
	}
}

// StartShippedZooKeeper is like StartZooKeeper, with ZooKeeper's default timing. The server grants
// session timeouts from 4 s to 40 s.
func StartShippedZooKeeper(t testing.TB) *Server {
	t.Helper()
	needZooKeeper(t)
	return launch(t, zooKeeperServes, func(addr, dir string) *exec.Cmd {
		return zooKeeperWith(addr, dir, "tickTime=2000\ninitLimit=10\nsyncLimit=5\n")
	})
}

// StartShippedEtcd is like StartEtcd, with etcd's default timing. The server grants leases of 2 s
// or longer.
func StartShippedEtcd(t testing.TB) *Server {
	t.Helper()
	testenv.Program(t, "etcd")
	return launch(t, etcdServes, shippedEtcd)
}
