package cluster

import (
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// startClients starts one client for each key and protocol, and spreads the clients over members. A
// client that loses its connection reconnects to the next member.
func startClients(c *testkit.Cluster, protocols []subscribeProtocol, keys []string, members ...*testkit.Member) (all []*testClient) {
	c.T.Helper()
	turn := 0
	for _, key := range keys {
		for _, d := range protocols {
			others := append(append([]*testkit.Member{}, members[turn%len(members):]...), members[:turn%len(members)]...)
			all = append(all, startClient(c, d, key, others[0], others[1:]...))
			turn++
		}
	}
	return all
}

// splitByFirstNode splits the clients into those that first connected to m and the rest.
func splitByFirstNode(m *testkit.Member, all []*testClient) (here, other []*testClient) {
	for _, d := range all {
		if d.nodes[0] == m {
			here = append(here, d)
		} else {
			other = append(other, d)
		}
	}
	return here, other
}

// registries returns a function for each kind of registry that released versions of gopush also
// support. The function sets up the registry and returns the value for cluster.registry.
func registries() map[string]func(*testkit.Cluster) string {
	return map[string]func(*testkit.Cluster) string{
		"static":    (*testkit.Cluster).StaticRegistry,
		"zookeeper": func(c *testkit.Cluster) string { return testkit.StartZooKeeper(c.T).Setting() },
		"etcd":      func(c *testkit.Cluster) string { return testkit.StartEtcd(c.T).Setting() },
	}
}

// repeatsOnZooKeeper declares that a run with ZooKeeper only repeats the run with etcd. It is for
// tests of rules that are the same for all registries.
func repeatsOnZooKeeper(t *testing.T, registry string) {
	t.Helper()
	if registry == "zookeeper" {
		testenv.Repetition(t)
	}
}

// forEachRegistry runs test with a cluster that has the given configuration, on each kind of
// registry.
func forEachRegistry(t *testing.T, cfg testkit.ClusterConfig, test func(t *testing.T, c *testkit.Cluster)) {
	t.Parallel()
	all := registries()
	all["store"] = storeRegistry
	for name, registry := range all {
		t.Run(name, func(t *testing.T) {
			repeatsOnZooKeeper(t, name)
			t.Parallel()
			cfg := cfg
			cfg.Registry = registry
			test(t, testkit.NewCluster(t, cfg))
		})
	}
}

// The test kills a node that owns keys and also relays other keys to clients. After the session
// timeout, other nodes own its keys. Its clients resume on other nodes, and no other client is
// disconnected.
func TestClusterKill(t *testing.T) {
	forEachRegistry(t, testkit.ClusterConfig{HasFaults: true}, func(t *testing.T, c *testkit.Cluster) {
		a, victim, rest := newPushLog(), c.Members[1], []*testkit.Member{c.Members[0], c.Members[2]}
		keys := c.KeysOfAll(c.Members...)
		clients := startClients(c, resumingProtocols(), keys, c.Members...)
		load := startTraffic(c, a, storingAPIs(), 6, keys, c.Members...)
		load.awaitMore(5)

		killed := time.Now()
		victim.Kill()
		load.awaitMore(5)
		t.Logf("pushes to all keys were acknowledged again %v after the kill, the session timeout is %v", time.Since(killed).Round(time.Millisecond), testkit.SessionTimeout)
		c.AwaitRing(rest...)
		load.awaitMore(3)

		victim.Start()
		c.AwaitRing(c.Members...)
		load.awaitMore(3)
		load.stop()
		_, other := splitByFirstNode(victim, clients)
		expectNoReconnects(t, other...)
		a.expectDelivered(t, clients...)
		a.expectStored(t, c.Members...)
	})
}

// A joining node takes over its keys during pushes. No push fails and no connection is closed.
func TestClusterJoin(t *testing.T) {
	forEachRegistry(t, faultFree(nil), func(t *testing.T, c *testkit.Cluster) {
		// The third node leaves before the first push.
		third, rest := c.Members[2], c.Members[:2]
		if err := third.Stop(); err != nil {
			t.Fatalf("%s ended with %v", third.Name, err)
		}
		c.AwaitRing(rest...)
		a, keys := newPushLog(), c.KeysOfAll(c.Members...)
		clients := startClients(c, subscribeProtocols(), keys, rest...)
		for _, d := range clients {
			// When a key moves to the new node, that node may emit messages before the nodes with
			// subscribers have asked it to forward them. These nodes then read the missed messages
			// from the store. That is impossible for unstored messages and for pattern
			// subscriptions, so both may have losses. Pattern subscribers may also see messages out
			// of order, because the new owner does not wait until the previous owner's messages are
			// delivered.
			d.requireAllMessages().wantsUnstored = false
			d.allowsReordering = d.name == "PSUBSCRIBE"
			d.wantsStored = !d.allowsReordering
		}
		load := startTraffic(c, a, storingAPIs(), 6, keys, rest...)
		load.awaitMore(5)
		third.Start()
		c.AwaitRing(c.Members...)
		load.awaitMore(10)
		load.stop()
		a.expectNoFailures(t)
		expectNoReconnects(t, clients...)
		a.expectDelivered(t, clients...)
		a.expectStored(t, c.Members...)
	})
}

// A node that receives SIGTERM first leaves the cluster. Other nodes take over its keys
// immediately, and no push to another node fails.
func TestClusterLeave(t *testing.T) {
	forEachRegistry(t, faultFree(nil), func(t *testing.T, c *testkit.Cluster) {
		a, leaving, rest := newPushLog(), c.Members[0], c.Members[1:]
		keys := c.KeysOfAll(c.Members...)
		clients := startClients(c, resumingProtocols(), keys, c.Members...)
		load := startTraffic(c, a, storingAPIs(), 6, keys, rest...)
		load.awaitMore(5)
		began := time.Now()
		if err := leaving.Stop(); err != nil {
			t.Errorf("%s ended with %v after SIGTERM\n%s", leaving.Name, err, leaving.Stderr)
		}
		c.AwaitRing(rest...)
		t.Logf("the others own its keys %v after SIGTERM", time.Since(began).Round(time.Millisecond))
		load.awaitMore(10)
		load.stop()
		a.expectNoFailures(t)
		_, other := splitByFirstNode(leaving, clients)
		expectNoReconnects(t, other...)
		a.expectDelivered(t, clients...)
		a.expectStored(t, rest...)
	})
}

// A node hangs for longer than its session timeout, so another node takes over its keys. When the
// hanging node continues, it briefly believes that it still owns these keys. Clients must not
// notice.
func TestClusterSurvivesHangingNode(t *testing.T) {
	forEachRegistry(t, testkit.ClusterConfig{HasFaults: true}, func(t *testing.T, c *testkit.Cluster) {
		a, victim, rest := newPushLog(), c.Members[0], c.Members[1:]
		keys := c.KeysOfAll(c.Members...)
		clients := startClients(c, resumingProtocols(), keys, c.Members...)
		load := startTraffic(c, a, storingAPIs(), 6, keys, rest...)
		load.awaitMore(3)
		resume := victim.Suspend()
		c.AwaitRing(rest...)
		load.awaitMore(3)
		// These pushes wait at the suspended node. It handles them as soon as it continues, before
		// it learns that its registry session has expired.
		late := startTraffic(c, a, storingAPIs(), 3, keys, victim)
		resume()
		late.awaitMore(5)
		c.AwaitRing(c.Members...)
		late.awaitMore(3)
		load.awaitMore(3)
		late.stop()
		load.stop()
		a.expectDelivered(t, clients...)
		a.expectStored(t, c.Members...)
	})
}

// Two processes may have the same node name. The second process stands by, and takes over when the
// first process ends.
func TestClusterStandby(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"zookeeper", "etcd"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			c := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Nodes: 2, Registry: registries()[kind], Flags: []string{sessionFlag(shortSession)}})
			a, first := newPushLog(), c.Members[1]
			standby := &testkit.Member{Cluster: c, Name: first.Name, Addrs: testkit.FreeAddresses(t)}
			standby.Proxy = testkit.NewFaultProxy(t, standby.Addrs[1])
			standby.Start()
			keys := c.KeysOfAll(c.Members...)
			clients := startClients(c, resumingProtocols(), keys, c.Members[0], standby)
			load := startTraffic(c, a, storingAPIs(), 3, keys, c.Members[0], standby)
			load.awaitMore(5)
			if at, err := c.Members[0].OwnerOf(keys[1]); err != nil || at != first.Addrs[0] {
				t.Errorf("%s is owned at %s (%v), want the first process of that name, %s", keys[1], at, err, first.Addrs[0])
			}
			first.Kill()
			testkit.Eventually(t, "the other process of its name serves", func() bool {
				at, err := c.Members[0].OwnerOf(keys[1])
				return err == nil && at == standby.Addrs[0]
			})
			load.awaitMore(5)
			load.stop()
			a.expectDelivered(t, clients...)
			a.expectStored(t, c.Members[0], standby)
		})
	}
}

// After all nodes are killed and restarted, the stored messages still exist, and new IDs are higher
// than all IDs that clients have seen.
func TestClusterRestart(t *testing.T) {
	t.Parallel()
	c, a := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true}), newPushLog()
	keys := c.KeysOfAll(c.Members...)
	clients := startClients(c, resumingProtocols(), keys, c.Members...)
	load := startTraffic(c, a, pushAPIs(), 5, keys, c.Members...)
	load.awaitMore(5)
	for _, m := range c.Members {
		m.Kill()
	}
	c.StartAll()
	load.awaitMore(5)
	load.stop()
	a.expectDelivered(t, clients...)
	a.expectStored(t, c.Members...)
}

// The cluster's membership changes repeatedly under load. No client sees a lost, duplicated or
// reordered message.
func TestClusterSurvivesMembershipChurn(t *testing.T) {
	t.Parallel()
	c, a := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Nodes: 4, Registry: registries()["zookeeper"]}), newPushLog()
	keys := c.KeysOfAll(c.Members...)
	clients := startClients(c, resumingProtocols(), keys, c.Members...)
	load := startTraffic(c, a, storingAPIs(), 6, keys, c.Members...)
	for i, m := range c.Members {
		load.awaitMore(2)
		if i%2 == 0 {
			m.Kill()
		} else if err := m.Stop(); err != nil {
			t.Errorf("%s ended with %v", m.Name, err)
		}
		load.awaitMore(2)
		m.Start()
	}
	c.AwaitRing(c.Members...)
	load.awaitMore(2)
	load.stop()
	a.expectDelivered(t, clients...)
	a.expectStored(t, c.Members...)
}
