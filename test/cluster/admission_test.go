package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// outsider is a node that does not belong to a cluster.
type outsider struct {
	*testkit.Member
	problem string
	want    string // text that both the outsider and the members must log
	// forwards means that the node can reach the members and they accept its links, so it forwards
	// pushes and subscriptions to them.
	forwards bool
}

// addOutsiders adds nodes to the cluster that are each misconfigured in a different way. Their
// names sort before those of the other members.
func addOutsiders(c *testkit.Cluster) []outsider {
	c.T.Helper()
	all := []outsider{
		{c.Add("a1"), "another store", "redis.address leads to different stores: node ", false},
		{c.Add("a2", "--redis.prefix", "mine:"), "another prefix", "redis.prefix differs: node ", false},
		{c.Add("a3", "--auth", "token"), "another auth", "auth differs: node ", false},
		{c.Add("a4", "--cluster.secret", "quite another secret 7f3a"), "another secret", "set the same cluster.secret on all nodes", false},
		{c.Add("a5"), "an address that leads nowhere", "advertise_admin", true},
	}
	all[4].Proxy.Cut()
	return all
}

// A misconfigured node is rejected within 5 s and never owns a key, and both sides log what
// differs. Pushes to every key continue, and the members can read all acknowledged messages. A
// proper member can restart meanwhile.
func TestClusterRejectsMisconfiguredNodes(t *testing.T) {
	t.Parallel()
	for name, registry := range registries() {
		t.Run(name, func(t *testing.T) {
			repeatsOnZooKeeper(t, name)
			t.Parallel()
			c := testkit.NewCluster(t, testkit.ClusterConfig{Registry: registry, Nodes: 2, Idle: true, Flags: []string{sessionFlag(longSession)}})
			good := c.Members
			outsiders := addOutsiders(c)
			if name == "static" {
				c.Registry = c.StaticRegistry()
			}
			other := *c
			other.Store = testkit.StartStore(t)
			outsiders[0].Cluster = &other
			for _, m := range good {
				m.Start()
			}
			c.AwaitRing(good...)
			keys, a := c.KeysOfAll(good...), newPushLog()
			clients := startClients(c, resumingProtocols(), keys, good...)
			load := startTraffic(c, a, pushAPIs(), len(pushAPIs()), keys, good...)
			var ready []func() error
			changes := good[0].MetricValue("gopush_cluster_ring_changes_total")
			for _, s := range outsiders {
				ready = append(ready, s.Launch())
				began := time.Now()
				defer func() {
					if t.Failed() {
						t.Logf("output of %s:\n%s\noutput of %s:\n%s", s.Name, s.Stderr, good[0].Name, good[0].Stderr)
					}
				}()
				testkit.Eventually(t, s.problem+": both sides say what differs", func() bool {
					return strings.Contains(s.Stderr.String(), s.want) && (strings.Contains(good[0].Stderr.String(), s.want) || strings.Contains(good[1].Stderr.String(), s.want))
				})
				t.Logf("%s: known after %v", s.problem, time.Since(began))
				load.awaitMore(3)
			}
			key := c.KeysOf(good[0], 2, good...)[1]
			var outside sync.WaitGroup
			// Check the outsiders concurrently, because each of them waits a while to join, and
			// pushes to an outsider wait too.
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
			if after := good[0].MetricValue("gopush_cluster_ring_changes_total"); after != changes {
				t.Errorf("the nodes that own keys changed %v times", after-changes)
			}
			load.stop()
			a.expectNoFailures(t)
			expectNoReconnects(t, clients...)

			again := startTraffic(c, a, pushAPIs(), len(pushAPIs()), keys, good[0])
			if err := good[1].Stop(); err != nil {
				t.Fatal(err)
			}
			good[1].Start()
			c.AwaitRing(good...)
			again.awaitMore(3)
			again.stop()
			a.expectRetryableFailures(t)
			a.expectDelivered(t, clients...)
			a.expectStored(t, good...)
		})
	}
}

// expectRejected checks that a rejected node gives the reason in /readyz. It also checks that the
// node acknowledges a push only if the members can read the message.
func (s outsider) expectRejected(t *testing.T, key string) {
	t.Helper()
	if a := s.Readyz(); a.Status != http.StatusServiceUnavailable || !strings.Contains(a.Body, s.want) {
		t.Errorf("%s: readyz %d %s", s.problem, a.Status, a.Body)
	}
	if s.MetricValue("gopush_cluster_owned_ratio") != 0 {
		t.Errorf("%s: it owns keys", s.problem)
	}
	p := testkit.Dial(t, s.Public[0])
	p.Send(testkit.EncodeCommand("sub", key, "60", "", "1"))
	if answer, _ := p.Reader.ReadString('\n'); (answer == "+h\r\n") != s.forwards {
		t.Errorf("%s: a subscriber is answered %q, want it accepted: %v", s.problem, answer, s.forwards)
	}
	if err := s.TryPush(key, `"from a stranger"`, "?expire=60"); (err == nil) != s.forwards {
		t.Errorf("%s: a push to it: %v, want it passed on: %v", s.problem, err, s.forwards)
	}
}

// A node with a different store starts before the other nodes, or together with them. The two
// stores must never accept pushes at the same time. If the misconfigured node was first, the other
// nodes do not join, report why, and join by themselves after it stops. If all nodes start
// together, either side may become the cluster. cluster.TestMajorityWinsWhenNodesStartTogether
// covers that case in detail.
func TestClusterUsesOneStoreInAnyStartOrder(t *testing.T) {
	t.Parallel()
	for name, registry := range registries() {
		for _, first := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, first %v", name, first), func(t *testing.T) {
				repeatsOnZooKeeper(t, name)
				t.Parallel()
				c := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Registry: registry, Idle: true})
				wrong, good := c.Members[0], c.Members[1:]
				other := *c
				other.Store = testkit.StartStore(t)
				wrong.Cluster = &other
				ready := []func() error{wrong.Launch()}
				if first {
					if err := ready[0](); err != nil {
						t.Fatal(err)
					}
					ready = nil
				}
				for _, m := range good {
					ready = append(ready, m.Launch())
				}
				for _, r := range ready {
					if err := r(); err != nil {
						t.Fatal(err)
					}
				}
				const outside = "the cluster does not admit this node"
				testkit.Eventually(t, "one side is outside", func() bool {
					refused := strings.Contains(wrong.Readyz().Body, outside)
					return refused != (strings.Contains(good[0].Readyz().Body, outside) && strings.Contains(good[1].Readyz().Body, outside))
				})
				there := wrong.TryPush("k", `"there"`, "?expire=60")
				here := good[0].TryPush("k", `"here"`, "?expire=60")
				if there == nil && here == nil {
					t.Error("two stores accept pushes")
				}
				if first && there != nil {
					t.Errorf("push to the node that was first: %v", there)
				}
				t.Logf("the wrong node: %v; the others: %v", there, here)
				wrong.Kill()
				c.AwaitRing(good...)
				good[0].Push("k", `"here again"`, "?expire=60")
			})
		}
	}
}
