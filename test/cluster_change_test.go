package test

import (
	"testing"
	"time"
)

// keysOfAll returns one key for each member, in order. Each member owns its key in a ring of
// exactly these members.
func (c *cluster) keysOfAll(members ...*member) (keys []string) {
	for _, m := range members {
		keys = append(keys, c.keysOf(m, 1, members...)[0])
	}
	return keys
}

// startClients starts one client for each key and protocol, and spreads the clients over members. A
// client that loses its connection reconnects to the next member.
func startClients(c *cluster, protocol []subscribeProtocol, keys []string, members ...*member) (all []*testClient) {
	c.t.Helper()
	turn := 0
	for _, key := range keys {
		for _, d := range protocol {
			others := append(append([]*member{}, members[turn%len(members):]...), members[:turn%len(members)]...)
			all = append(all, startClient(c, d, key, others[0], others[1:]...))
			turn++
		}
	}
	return all
}

// splitByFirstNode splits the clients into those that first connected to m and the rest.
func splitByFirstNode(m *member, all []*testClient) (here, elsewhere []*testClient) {
	for _, d := range all {
		if d.nodes[0] == m {
			here = append(here, d)
		} else {
			elsewhere = append(elsewhere, d)
		}
	}
	return here, elsewhere
}

// registries returns a function for each kind of registry. The function sets up the registry and
// returns the value for cluster.registry.
func registries() map[string]func(*cluster) string {
	return map[string]func(*cluster) string{
		"static":    (*cluster).staticRegistry,
		"zookeeper": func(c *cluster) string { return startZooKeeper(c.t).setting() },
		"etcd":      func(c *cluster) string { return startEtcd(c.t).setting() },
	}
}

// forEachRegistry runs test with a cluster on each kind of registry.
func forEachRegistry(t *testing.T, test func(t *testing.T, c *cluster)) {
	t.Parallel()
	for name, registry := range registries() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newCluster(t, clusterConfig{registry: registry}))
		})
	}
}

// The test kills a node that owns keys and also relays other keys to clients. After the session
// timeout, other nodes own its keys. Its clients resume on other nodes, and no other client is
// disconnected.
func TestClusterKill(t *testing.T) {
	forEachRegistry(t, func(t *testing.T, c *cluster) {
		a, victim, rest := newPushLog(), c.members[1], []*member{c.members[0], c.members[2]}
		keys := c.keysOfAll(c.members...)
		clients := startClients(c, resumingProtocols(), keys, c.members...)
		load := startTraffic(c, a, storingAPIs(), 6, keys, c.members...)
		load.awaitMore(5)

		killed := time.Now()
		victim.kill()
		load.awaitMore(5)
		t.Logf("pushes to all keys were acknowledged again %v after the kill, the session timeout is %v", time.Since(killed).Round(time.Millisecond), sessionTimeout)
		c.awaitRing(rest...)
		load.awaitMore(3)

		victim.start()
		c.awaitRing(c.members...)
		load.awaitMore(3)
		load.stop()
		_, elsewhere := splitByFirstNode(victim, clients)
		expectNoReconnects(t, elsewhere...)
		a.expectDelivered(t, clients...)
		a.expectStored(t, c.members...)
	})
}

// A joining node takes over its keys during pushes. No push fails and no connection is closed.
func TestClusterJoin(t *testing.T) {
	forEachRegistry(t, func(t *testing.T, c *cluster) {
		// The third node leaves before the first push.
		third, rest := c.members[2], c.members[:2]
		if err := third.stop(); err != nil {
			t.Fatalf("%s ended with %v", third.name, err)
		}
		c.awaitRing(rest...)
		a, keys := newPushLog(), c.keysOfAll(c.members...)
		clients := startClients(c, subscribeProtocols(), keys, rest...)
		for _, d := range clients {
			// A relay reads from the store the messages that a new owner emits before the relay
			// follows it. That does not work for unstored messages, nor for pattern subscriptions,
			// which cannot read the store. Pattern subscribers may also see messages out of order,
			// because the new owner does not wait for those of the previous owner.
			d.requireAllMessages().wantsUnstored = false
			d.allowsReordering = d.name == "PSUBSCRIBE"
			d.wantsStored = !d.allowsReordering
		}
		load := startTraffic(c, a, storingAPIs(), 6, keys, rest...)
		load.awaitMore(5)
		third.start()
		c.awaitRing(c.members...)
		load.awaitMore(10)
		load.stop()
		a.expectNoFailures(t)
		expectNoReconnects(t, clients...)
		a.expectDelivered(t, clients...)
		a.expectStored(t, c.members...)
	})
}

// A node that receives SIGTERM first leaves the cluster. Other nodes take over its keys
// immediately, and no push to another node fails.
func TestClusterLeave(t *testing.T) {
	forEachRegistry(t, func(t *testing.T, c *cluster) {
		a, leaving, rest := newPushLog(), c.members[0], c.members[1:]
		keys := c.keysOfAll(c.members...)
		clients := startClients(c, resumingProtocols(), keys, c.members...)
		load := startTraffic(c, a, storingAPIs(), 6, keys, rest...)
		load.awaitMore(5)
		began := time.Now()
		if err := leaving.stop(); err != nil {
			t.Errorf("%s ended with %v after SIGTERM\n%s", leaving.name, err, leaving.stderr)
		}
		c.awaitRing(rest...)
		t.Logf("the others own its keys %v after SIGTERM", time.Since(began).Round(time.Millisecond))
		load.awaitMore(10)
		load.stop()
		a.expectNoFailures(t)
		_, elsewhere := splitByFirstNode(leaving, clients)
		expectNoReconnects(t, elsewhere...)
		a.expectDelivered(t, clients...)
		a.expectStored(t, rest...)
	})
}

// A node that hangs for longer than its session and then continues briefly believes that it still
// owns keys that another node has taken over. Clients must not notice.
func TestClusterSurvivesHangingNode(t *testing.T) {
	forEachRegistry(t, func(t *testing.T, c *cluster) {
		a, victim, rest := newPushLog(), c.members[0], c.members[1:]
		keys := c.keysOfAll(c.members...)
		clients := startClients(c, resumingProtocols(), keys, c.members...)
		load := startTraffic(c, a, storingAPIs(), 6, keys, rest...)
		load.awaitMore(3)
		resume := victim.suspend()
		c.awaitRing(rest...)
		load.awaitMore(3)
		// These pushes wait until the node continues, before it learns that its session has
		// expired.
		late := startTraffic(c, a, storingAPIs(), 3, keys, victim)
		resume()
		late.awaitMore(5)
		c.awaitRing(c.members...)
		late.awaitMore(3)
		load.awaitMore(3)
		late.stop()
		load.stop()
		a.expectDelivered(t, clients...)
		a.expectStored(t, c.members...)
	})
}

// Two processes may have the same name. The second stands by and takes over when the first ends.
func TestClusterStandby(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"zookeeper", "etcd"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, clusterConfig{nodes: 2, registry: registries()[kind]})
			a, first := newPushLog(), c.members[1]
			standby := &member{cluster: c, name: first.name, addrs: freeAddresses(t)}
			standby.proxy = newFaultProxy(t, standby.addrs[1])
			standby.start()
			keys := c.keysOfAll(c.members...)
			clients := startClients(c, resumingProtocols(), keys, c.members[0], standby)
			load := startTraffic(c, a, storingAPIs(), 3, keys, c.members[0], standby)
			load.awaitMore(5)
			if at, err := c.members[0].ownerOf(keys[1]); err != nil || at != first.addrs[0] {
				t.Errorf("%s is owned at %s (%v), want the first process of that name, %s", keys[1], at, err, first.addrs[0])
			}
			first.kill()
			eventually(t, "the other process of its name serves", func() bool {
				at, err := c.members[0].ownerOf(keys[1])
				return err == nil && at == standby.addrs[0]
			})
			load.awaitMore(5)
			load.stop()
			a.expectDelivered(t, clients...)
			a.expectStored(t, c.members[0], standby)
		})
	}
}

// After all nodes are killed and restarted, the stored messages still exist, and new IDs are higher
// than all IDs that clients have seen.
func TestClusterRestart(t *testing.T) {
	t.Parallel()
	c, a := newCluster(t, clusterConfig{}), newPushLog()
	keys := c.keysOfAll(c.members...)
	clients := startClients(c, resumingProtocols(), keys, c.members...)
	load := startTraffic(c, a, pushAPIs(), 5, keys, c.members...)
	load.awaitMore(5)
	for _, m := range c.members {
		m.kill()
	}
	c.startAll()
	load.awaitMore(5)
	load.stop()
	a.expectDelivered(t, clients...)
	a.expectStored(t, c.members...)
}

// The cluster's membership changes repeatedly under load. No client sees a lost, duplicated or
// reordered message.
func TestClusterSurvivesMembershipChurn(t *testing.T) {
	t.Parallel()
	c, a := newCluster(t, clusterConfig{nodes: 4, registry: registries()["zookeeper"]}), newPushLog()
	keys := c.keysOfAll(c.members...)
	clients := startClients(c, resumingProtocols(), keys, c.members...)
	load := startTraffic(c, a, storingAPIs(), 6, keys, c.members...)
	for i, m := range c.members {
		load.awaitMore(2)
		if i%2 == 0 {
			m.kill()
		} else if err := m.stop(); err != nil {
			t.Errorf("%s ended with %v", m.name, err)
		}
		load.awaitMore(2)
		m.start()
	}
	c.awaitRing(c.members...)
	load.awaitMore(2)
	load.stop()
	a.expectDelivered(t, clients...)
	a.expectStored(t, c.members...)
}
