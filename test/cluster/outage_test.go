package cluster

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A registry outage that lasts longer than the session timeout changes only the status that the
// nodes report. When the registry is back, the ring is unchanged and membership changes work again.
func TestClusterSurvivesRegistryOutage(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) *testkit.RegistryServer{"zookeeper": testkit.StartZooKeeper, "etcd": testkit.StartEtcd} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := start(t)
			cfg := faultFree(func(*testkit.Cluster) string { return srv.Setting() }, sessionFlag(shortSession))
			c, a := testkit.NewCluster(t, cfg), newPushLog()
			keys := c.KeysOfAll(c.Members...)
			clients := startClients(c, subscribeProtocols(), keys, c.Members...)
			for _, d := range clients {
				d.requireAllMessages()
			}
			load := startTraffic(c, a, pushAPIs(), 5, keys, c.Members...)
			load.awaitMore(3)

			srv.Kill()
			outageStart := time.Now()
			c.ExpectReady("registry: ")
			for time.Since(outageStart) < shortSession*3/2 {
				load.awaitMore(1)
			}
			srv.MustRestart()
			c.ExpectReady("")
			for back := time.Now(); time.Since(back) < shortSession*3/2; time.Sleep(100 * time.Millisecond) {
				load.awaitMore(1)
				for _, m := range c.Members {
					if !c.HasRing(m, c.Members) {
						t.Fatalf("%s does not know all nodes any more, after the registry was restarted", m.Name)
					}
				}
			}
			load.stop()
			a.expectNoFailures(t)
			expectNoReconnects(t, clients...)
			a.expectDelivered(t, clients...)
			a.expectStored(t, c.Members...)

			c.Members[2].Kill()
			c.AwaitRing(c.Members[:2]...)
		})
	}
}

// While the store is down or hangs, stored pushes are rejected within a bounded time. Unstored
// messages and subscriptions keep working. The cluster recovers by itself when the store is back.
func TestClusterSurvivesStoreOutage(t *testing.T) {
	t.Parallel()
	for name, startOutage := range map[string]func(s *server.Server) (back func()){
		"killed": func(s *server.Server) func() { s.Kill(); return s.MustRestart },
		"hangs":  func(s *server.Server) func() { s.Pause(); return s.Resume },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, a := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true}), newPushLog()
			a.allowOvertaking = true
			keys := c.KeysOfAll(c.Members...)
			clients := startClients(c, subscribeProtocols()[:5], keys, c.Members...)
			for _, d := range clients {
				d.requireAllMessages()
			}
			load := startTraffic(c, a, pushAPIs(), 5, keys, c.Members...)
			load.awaitMore(2)
			load.stop()
			a.expectNoFailures(t)

			back := startOutage(c.Store)
			const bound = 5 * time.Second // twice store_timeout, plus a margin
			for _, m := range c.Members {
				for _, key := range keys {
					began := time.Now()
					if id, err := m.TryPushID(key, `"p0-0"`, "600"); err == nil {
						t.Errorf("a stored push to %s on %s was acknowledged with %d while the store is down", key, m.Name, id)
					}
					if took := time.Since(began); took > bound {
						t.Errorf("a stored push to %s on %s was refused after %v, want %v at most", key, m.Name, took, bound)
					}
				}
			}
			c.ExpectReady("store: ")
			var live []pushAPI
			for _, w := range pushAPIs() {
				if !w.stored {
					live = append(live, w)
				}
			}
			a.recordAttempt(keys[0], "p0-0")
			a.recordAttempt(keys[1], "p0-0")
			a.recordAttempt(keys[2], "p0-0")
			duringOutage := startTraffic(c, a, live, 4, keys, c.Members...)
			duringOutage.awaitMore(5)
			duringOutage.stop()
			a.expectNoFailures(t)
			fresh := c.Members[1].Subscribe(keys[0], "", "1")
			c.Members[2].Push(keys[0], `"p0-1"`, "?expire=0")
			// Earlier messages that a link delivers late may arrive first.
			for m := fresh.Next(); string(m.Msg) != `"p0-1"`; m = fresh.Next() {
				if !strings.HasPrefix(string(m.Msg), `"p`) {
					t.Fatalf("who subscribed while the store was down got %s", m.Msg)
				}
			}
			a.recordAttempt(keys[0], "p0-1")

			back()
			c.ExpectReady("")
			again := startTraffic(c, a, pushAPIs(), 5, keys, c.Members...)
			again.awaitMore(3)
			again.stop()
			expectNoReconnects(t, clients...)
			a.expectDelivered(t, clients...)
			a.expectStored(t, c.Members...)
		})
	}
}

// Nodes learn of a change at different times. A node that is cut off from the registry still
// believes that it owns keys that another node has taken over. Messages that either node
// acknowledges must reach all clients in the same order.
func TestClusterTwoOwners(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) *testkit.RegistryServer{"zookeeper": testkit.StartZooKeeper, "etcd": testkit.StartEtcd} {
		t.Run(name, func(t *testing.T) {
			repeatsOnZooKeeper(t, name)
			t.Parallel()
			srv := start(t)
			late := testkit.NewFaultProxy(t, srv.Addr) // the first node's connection to the registry
			c, a := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Registry: func(*testkit.Cluster) string { return srv.Setting() }, Idle: true}), newPushLog()
			first, second, third := c.Members[0], c.Members[1], c.Members[2]
			// The first node must stay registered while the third starts, however long that takes.
			c.Flags = []string{sessionFlag(longSession)}
			first.Flags = []string{"--cluster.registry", srv.SettingThrough(late)}
			first.Start()
			second.Start()
			c.AwaitRing(first, second)

			// Pick keys that move from the first node to the third when the third joins.
			keys, without := []string(nil), testkit.RingOf([]*testkit.Member{first, second})
			for _, key := range c.KeysOf(third, 200) {
				if len(keys) < 3 && without.Owner(key) == first.Name {
					keys = append(keys, key)
				}
			}
			clients := startClients(c, resumingProtocols(), keys, first, second)
			before := startTraffic(c, a, storingAPIs(), 4, keys, first, second)
			before.awaitMore(3)

			late.Hold()
			third.Start()
			c.AwaitRingOn(second, c.Members...)
			c.AwaitRingOn(third, c.Members...)
			if !c.HasRing(first, []*testkit.Member{first, second}) {
				t.Fatal("the first node has heard of the third, although its way to the registry is held")
			}
			clients = append(clients, startClients(c, resumingProtocols(), keys, third)...)
			old := startTraffic(c, a, storingAPIs(), 3, keys, first)
			newOwner := startTraffic(c, a, storingAPIs(), 3, keys, third)
			old.awaitMore(10)
			newOwner.awaitMore(10)
			before.awaitMore(3)

			late.Release()
			c.AwaitRing(c.Members...)
			old.awaitMore(3)
			newOwner.awaitMore(3)
			for _, tr := range []*traffic{before, old, newOwner} {
				tr.stop()
			}
			if takeovers := first.MetricValue("gopush_keys_disowned_total") + third.MetricValue("gopush_keys_disowned_total"); takeovers == 0 {
				t.Error("no key was another node's: the nodes never were to own a key both")
			}
			// Pushes may be rejected while both nodes believe that they own the keys, because each
			// node repeatedly takes over ownership from the other.
			a.expectRetryableFailures(t)
			expectNoReconnects(t, clients...)
			a.expectDelivered(t, clients...)
			a.expectStored(t, c.Members...)
		})
	}
}
