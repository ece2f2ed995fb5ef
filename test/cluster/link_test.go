package cluster

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// Each message of a popular key crosses a link once per node, however many subscribers that node
// has.
func TestClusterHotKeyCrossesALinkOnce(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, faultFree(nil))
	owner, relays := c.Members[0], c.Members[1:]
	key := c.KeyOf(owner)
	var subscribers []*testkit.RawConn
	for range 25 {
		for _, m := range c.Members {
			subscribers = append(subscribers, m.Subscribe(key, "", "1"))
		}
	}
	const count, size = 4, 64 << 10
	before := owner.Proxy.BytesOut.Load()
	for range count {
		relays[0].Push(key, `"`+strings.Repeat("x", size)+`"`, "?expire=60")
	}
	for _, p := range subscribers {
		for range count {
			p.Next()
		}
	}
	crossed := owner.Proxy.BytesOut.Load() - before
	if most, least := int64(len(relays)*count*size*11/10), int64(len(relays)*count*size); crossed > most || crossed < least {
		t.Errorf("%d bytes left the owner for %d subscribers on %d other nodes, want %d to %d", crossed, len(subscribers)*2/3, len(relays), least, most)
	}
}

// The links between nodes break repeatedly. No stored message is lost, and no subscriber is
// disconnected.
func TestClusterSurvivesBrokenLinks(t *testing.T) {
	t.Parallel()
	c, a := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Registry: registries()["etcd"]}), newPushLog()
	keys := c.KeysOfAll(c.Members...)
	clients := startClients(c, resumingProtocols(), keys, c.Members...)
	load := startTraffic(c, a, storingAPIs(), 6, keys, c.Members...)
	for range 5 {
		for _, m := range c.Members {
			load.awaitMore(1)
			m.Proxy.Drop()
		}
	}
	load.awaitMore(3)
	load.stop()
	expectNoReconnects(t, clients...)
	a.expectDelivered(t, clients...)
	a.expectStored(t, c.Members...)
}

// The other nodes cannot reach one node, although it still reaches the registry and the store.
// Pushes to its keys fail promptly on other nodes and succeed on the node itself. Once it is
// reachable again, every client receives every message.
func TestClusterSurvivesUnreachableNode(t *testing.T) {
	t.Parallel()
	c, a := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Registry: registries()["etcd"]}), newPushLog()
	owner, other := c.Members[0], c.Members[1]
	key := c.KeyOf(owner)
	clients := startClients(c, resumingProtocols(), []string{key}, c.Members...)
	owner.Proxy.Cut()
	alone := startTraffic(c, a, storingAPIs(), 2, []string{key}, owner)
	alone.awaitMore(5)
	began := time.Now()
	if _, err := other.TryPushID(key, `"p0-0"`, "600"); err == nil {
		t.Error("a push to a key whose owner cannot be reached succeeded")
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("a push to a key whose owner cannot be reached failed after %v", took)
	}
	owner.Proxy.Release()
	load := startTraffic(c, a, storingAPIs(), 3, []string{key}, c.Members...)
	load.awaitMore(5)
	load.stop()
	alone.stop()
	expectNoReconnects(t, clients...)
	a.expectDelivered(t, clients...)
	a.expectStored(t, c.Members...)
}
