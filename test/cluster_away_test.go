package test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/server"
)

// expectReady waits until each node is ready and its /readyz contains away, the name of an
// unreachable shared service. If away is "", /readyz must report no problem.
func (c *cluster) expectReady(away string) {
	c.t.Helper()
	for _, m := range c.members {
		eventually(c.t, fmt.Sprintf("%s is ready, and says that this is away: %q", m.name, away), func() bool {
			a := m.readyz()
			return a.status == http.StatusOK && (a.body == "ok\n" || away != "") && strings.Contains(a.body, away)
		})
	}
}

// A registry outage that lasts longer than the session timeout changes only the status that the
// nodes report. When the registry is back, the ring is unchanged and membership changes work again.
func TestClusterRegistryAway(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) *registryServer{"zookeeper": startZooKeeper, "etcd": startEtcd} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := start(t)
			c, a := newCluster(t, clusterConfig{registry: func(*cluster) string { return srv.setting() }}), newAccount()
			keys := c.keysOfAll(c.members...)
			devices := c.crowd(dialects(), keys, c.members...)
			for _, d := range devices {
				d.undisturbed()
			}
			load := c.push(a, ways(), 5, keys, c.members...)
			load.more(3)

			srv.Kill()
			away := time.Now()
			c.expectReady("registry: ")
			for time.Since(away) < 2*sessionTimeout {
				load.more(1)
			}
			srv.MustRestart()
			c.expectReady("")
			for back := time.Now(); time.Since(back) < 2*sessionTimeout; time.Sleep(100 * time.Millisecond) {
				load.more(1)
				for _, m := range c.members {
					if !c.sees(m, c.members) {
						t.Fatalf("%s does not know all nodes any more, after the registry came back", m.name)
					}
				}
			}
			load.stop()
			a.expectNoFailures(t)
			expectUndisturbed(t, devices...)
			a.settle(t, devices...)
			a.expectKept(t, c.members...)

			c.members[2].kill()
			c.agree(c.members[:2]...)
		})
	}
}

// While the store is down or hangs, stored pushes are rejected within a bounded time. Unstored
// messages and subscriptions keep working. The cluster recovers by itself when the store is back.
func TestClusterStoreAway(t *testing.T) {
	t.Parallel()
	for name, away := range map[string]func(s *server.Server) (back func()){
		"killed": func(s *server.Server) func() { s.Kill(); return s.MustRestart },
		"hangs":  func(s *server.Server) func() { s.Pause(); return s.Resume },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, a := newCluster(t, clusterConfig{}), newAccount()
			a.overtaken = true
			keys := c.keysOfAll(c.members...)
			devices := c.crowd(dialects()[:5], keys, c.members...)
			for _, d := range devices {
				d.undisturbed()
			}
			load := c.push(a, ways(), 5, keys, c.members...)
			load.more(2)
			load.stop()
			a.expectNoFailures(t)

			back := away(c.store)
			const bound = 5 * time.Second // twice store_timeout, plus a margin
			for _, m := range c.members {
				for _, key := range keys {
					began := time.Now()
					if mid, err := m.pushMid(key, `"p0-0"`, "600"); err == nil {
						t.Errorf("a stored push to %s on %s was acknowledged with %d while the store is away", key, m.name, mid)
					}
					if took := time.Since(began); took > bound {
						t.Errorf("a stored push to %s on %s was refused after %v, want %v at most", key, m.name, took, bound)
					}
				}
			}
			c.expectReady("store: ")
			var live []way
			for _, w := range ways() {
				if !w.stored {
					live = append(live, w)
				}
			}
			a.try(keys[0], "p0-0")
			a.try(keys[1], "p0-0")
			a.try(keys[2], "p0-0")
			whileAway := c.push(a, live, 4, keys, c.members...)
			whileAway.more(5)
			whileAway.stop()
			a.expectNoFailures(t)
			fresh := c.members[1].subscribe(keys[0], "", "1")
			c.members[2].push(keys[0], `"p0-1"`, "?expire=0")
			// Earlier messages that a link delivers late may arrive first.
			for m := fresh.next(); string(m.Msg) != `"p0-1"`; m = fresh.next() {
				if !strings.HasPrefix(string(m.Msg), `"p`) {
					t.Fatalf("who subscribed while the store was away got %s", m.Msg)
				}
			}
			a.try(keys[0], "p0-1")

			back()
			c.expectReady("")
			again := c.push(a, ways(), 5, keys, c.members...)
			again.more(3)
			again.stop()
			expectUndisturbed(t, devices...)
			a.settle(t, devices...)
			a.expectKept(t, c.members...)
		})
	}
}

// Nodes learn of a change at different times. A node that is cut off from the registry still
// believes that it owns keys that another node has taken over. Messages that either node
// acknowledges must reach all clients in the same order.
func TestClusterTwoOwners(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) *registryServer{"zookeeper": startZooKeeper, "etcd": startEtcd} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := start(t)
			late := newGate(t, srv.Addr) // the first node's connection to the registry
			c, a := newCluster(t, clusterConfig{registry: func(*cluster) string { return srv.setting() }, idle: true}), newAccount()
			first, second, third := c.members[0], c.members[1], c.members[2]
			first.flags = []string{"--cluster.registry", srv.through(late)}
			first.start()
			second.start()
			c.agree(first, second)

			// Pick keys that move from the first node to the third when the third joins.
			keys, without := []string(nil), ringOf([]*member{first, second})
			for _, key := range c.keysOf(third, 200) {
				if len(keys) < 3 && without.Owner(key) == first.name {
					keys = append(keys, key)
				}
			}
			devices := c.crowd(resuming(), keys, first, second)
			before := c.push(a, storing(), 4, keys, first, second)
			before.more(3)

			late.hold()
			third.start()
			c.agreeOn(second, c.members...)
			c.agreeOn(third, c.members...)
			if !c.sees(first, []*member{first, second}) {
				t.Fatal("the first node has heard of the third, although its way to the registry is held")
			}
			devices = append(devices, c.crowd(resuming(), keys, third)...)
			old := c.push(a, storing(), 3, keys, first)
			young := c.push(a, storing(), 3, keys, third)
			old.more(10)
			young.more(10)
			before.more(3)

			late.release()
			c.agree(c.members...)
			old.more(3)
			young.more(3)
			for _, tr := range []*traffic{before, old, young} {
				tr.stop()
			}
			if disowned := first.count("gopush_keys_disowned_total") + third.count("gopush_keys_disowned_total"); disowned == 0 {
				t.Error("no key was another node's: the nodes never were to own a key both")
			}
			// Pushes may be rejected while the two nodes take the keys from each other.
			a.expectRefusals(t)
			expectUndisturbed(t, devices...)
			a.settle(t, devices...)
			a.expectKept(t, c.members...)
		})
	}
}
