package test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// outsider is a node that does not belong to a cluster.
type outsider struct {
	*member
	problem string
	want    string // text that both sides must log
	// forwards means that the node can reach the members and they accept its links, so it forwards
	// pushes and subscriptions to them.
	forwards bool
}

// addOutsiders adds nodes to the cluster that are each misconfigured in a different way. Their
// names sort before those of the other members.
func addOutsiders(c *cluster) []outsider {
	c.t.Helper()
	all := []outsider{
		{c.add("a1"), "another store", "redis.address leads to different stores: node ", false},
		{c.add("a2", "--redis.prefix", "mine:"), "another prefix", "redis.prefix differs: node ", false},
		{c.add("a3", "--auth", "token"), "another auth", "auth differs: node ", false},
		{c.add("a4", "--cluster.secret", "quite another secret 7f3a"), "another secret", "set the same cluster.secret on all nodes", false},
		{c.add("a5"), "an address that leads nowhere", "advertise_admin", true},
	}
	all[4].proxy.cut()
	return all
}

// A misconfigured node is rejected within 5 s and never owns a key, and both sides log what
// differs. Pushes to every key continue, and the members can read all acknowledged messages. A
// proper member can restart meanwhile.
func TestClusterRejectsMisconfiguredNodes(t *testing.T) {
	t.Parallel()
	for name, registry := range registries() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, clusterConfig{registry: registry, nodes: 2, idle: true})
			good := c.members
			outsiders := addOutsiders(c)
			if name == "static" {
				c.registry = c.staticRegistry()
			}
			elsewhere := *c
			elsewhere.store = startStore(t)
			outsiders[0].cluster = &elsewhere
			for _, m := range good {
				m.start()
			}
			c.awaitRing(good...)
			keys, a := c.keysOfAll(good...), newPushLog()
			clients := startClients(c, resumingProtocols(), keys, good...)
			load := startTraffic(c, a, pushAPIs(), len(pushAPIs()), keys, good...)
			var ready []func() error
			changes := good[0].metricValue("gopush_cluster_ring_changes_total")
			for _, s := range outsiders {
				ready = append(ready, s.launch())
				began := time.Now()
				defer func() {
					if t.Failed() {
						t.Logf("%s said:\n%s\n%s said:\n%s", s.name, s.stderr, good[0].name, good[0].stderr)
					}
				}()
				eventually(t, s.problem+": both sides say what differs", func() bool {
					return strings.Contains(s.stderr.String(), s.want) && (strings.Contains(good[0].stderr.String(), s.want) || strings.Contains(good[1].stderr.String(), s.want))
				})
				t.Logf("%s: known after %v", s.problem, time.Since(began))
				load.awaitMore(3)
			}
			key := c.keysOf(good[0], 2, good...)[1]
			var outside sync.WaitGroup
			// Check them concurrently: each waits for a while to join, and pushes to it also wait.
			for i, s := range outsiders {
				outside.Go(func() {
					if err := ready[i](); err != nil {
						t.Errorf("%s: %v", s.problem, err)
						return
					}
					s.expectRejected(t, key)
				})
			}
			outside.Wait()
			load.awaitMore(3)
			if after := good[0].metricValue("gopush_cluster_ring_changes_total"); after != changes {
				t.Errorf("the nodes that own keys changed %v times", after-changes)
			}
			load.stop()
			a.expectNoFailures(t)
			expectNoReconnects(t, clients...)

			again := startTraffic(c, a, pushAPIs(), len(pushAPIs()), keys, good[0])
			if err := good[1].stop(); err != nil {
				t.Fatal(err)
			}
			good[1].start()
			c.awaitRing(good...)
			again.awaitMore(3)
			again.stop()
			a.expectRetryableFailures(t)
			a.expectDelivered(t, clients...)
			a.expectStored(t, good...)
		})
	}
}

// expectRejected checks that a rejected node gives the reason in /readyz, and acknowledges no push
// that the members would not find.
func (s outsider) expectRejected(t *testing.T, key string) {
	t.Helper()
	if a := s.readyz(); a.status != http.StatusServiceUnavailable || !strings.Contains(a.body, s.want) {
		t.Errorf("%s: readyz %d %s", s.problem, a.status, a.body)
	}
	if s.metricValue("gopush_cluster_owned_ratio") != 0 {
		t.Errorf("%s: it owns keys", s.problem)
	}
	p := dial(t, s.public[0])
	p.send(encodeCommand("sub", key, "60", "", "1"))
	if answer, _ := p.reader.ReadString('\n'); (answer == "+h\r\n") != s.forwards {
		t.Errorf("%s: a subscriber is answered %q, want it accepted: %v", s.problem, answer, s.forwards)
	}
	if err := s.tryPush(key, `"from a stranger"`, "?expire=60"); (err == nil) != s.forwards {
		t.Errorf("%s: a push to it: %v, want it passed on: %v", s.problem, err, s.forwards)
	}
}

// A node with a different store starts before the others or together with them. The two stores
// never accept pushes at the same time. If the wrong node was first, the others stay out, say why,
// and join by themselves after it stops. If all start together, either side may win.
// cluster.TestMajorityWinsWhereAllStart covers that case in detail.
func TestClusterUsesOneStoreInAnyStartOrder(t *testing.T) {
	t.Parallel()
	for name, registry := range registries() {
		for _, first := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, first %v", name, first), func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, clusterConfig{registry: registry, idle: true})
				wrong, good := c.members[0], c.members[1:]
				elsewhere := *c
				elsewhere.store = startStore(t)
				wrong.cluster = &elsewhere
				ready := []func() error{wrong.launch()}
				if first {
					if err := ready[0](); err != nil {
						t.Fatal(err)
					}
					ready = nil
				}
				for _, m := range good {
					ready = append(ready, m.launch())
				}
				for _, r := range ready {
					if err := r(); err != nil {
						t.Fatal(err)
					}
				}
				const outside = "the cluster does not admit this node"
				eventually(t, "one side is outside", func() bool {
					refused := strings.Contains(wrong.readyz().body, outside)
					return refused != (strings.Contains(good[0].readyz().body, outside) && strings.Contains(good[1].readyz().body, outside))
				})
				there := wrong.tryPush("k", `"there"`, "?expire=60")
				here := good[0].tryPush("k", `"here"`, "?expire=60")
				if there == nil && here == nil {
					t.Error("two stores take pushes")
				}
				if first && there != nil {
					t.Errorf("push to the node that was first: %v", there)
				}
				t.Logf("the wrong node: %v; the others: %v", there, here)
				wrong.kill()
				c.awaitRing(good...)
				good[0].push("k", `"here again"`, "?expire=60")
			})
		}
	}
}
