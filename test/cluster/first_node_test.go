package cluster

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// One node serves alone. Then more nodes start whose settings agree with each other but not with
// the first node. No node can know which side is wrong, so the first node keeps its keys and its
// subscribers. Within 5 s, both sides log what differs and what to do. If the operator then stops
// the first node, the others take over 10 s later.
func TestClusterFirstNodeKeepsKeysAgainstMismatchedNodes(t *testing.T) {
	t.Parallel()
	for name, registry := range registries() {
		t.Run(name, func(t *testing.T) {
			repeatsOnZooKeeper(t, name)
			t.Parallel()
			cfg := faultFree(registry)
			cfg.Idle = true
			c := testkit.NewCluster(t, cfg)
			first, others := c.Members[0], c.Members[1:]
			first.Start()
			c.AwaitRing(first)
			keys, a := c.KeysOfAll(first), newPushLog()
			clients := startClients(c, resumingProtocols(), keys, first)
			load := startTraffic(c, a, pushAPIs(), len(pushAPIs()), keys, first)
			changes := first.MetricValue("gopush_cluster_ring_changes_total")

			const differs = "set the same cluster.secret on all nodes"
			var ready []func() error // Each new node waits for a while to join the cluster.
			for _, m := range others {
				m.Flags = append(m.Flags, "--cluster.secret", nextSecret)
				ready = append(ready, m.Launch())
				testkit.Eventually(t, m.Name+" runs", func() bool { return m.Stderr.String() != "" })
				began := time.Now()
				testkit.Eventually(t, m.Name+" says what differs and what to do", func() bool {
					return hasLogLine(m, "the cluster does not admit it", differs, "stop them: this node takes over 10 s later")
				})
				testkit.Eventually(t, first.Name+" says what differs and what to do", func() bool {
					return hasLogLine(first, "link refused", differs, "stop it: the others take over 10 s later")
				})
				// This takes about 1 s on an idle machine.
				if took := time.Since(began); took > 5*time.Second {
					t.Errorf("both sides log the difference after %v, want 5 s at most", took)
				}
			}
			for i, m := range others {
				if err := ready[i](); err != nil {
					t.Fatal(err)
				}
				if r := m.Readyz(); r.Status != http.StatusServiceUnavailable || !strings.Contains(r.Body, differs) {
					t.Errorf("%s: readyz %d %s", m.Name, r.Status, r.Body)
				}
			}
			load.awaitMore(20)
			load.stop()
			a.expectNoFailures(t)
			expectNoReconnects(t, clients...)
			if r := first.Readyz(); r.Status != http.StatusOK || first.MetricValue("gopush_cluster_ring_changes_total") != changes {
				t.Errorf("the node that serves: readyz %d %s; its ring has changed %v times before and %v since", r.Status, r.Body, changes, first.MetricValue("gopush_cluster_ring_changes_total")-changes)
			}

			if err := first.Stop(); err != nil {
				t.Fatal(err)
			}
			c.AwaitRing(others...)
			others[0].Push("k", `"here"`, "?expire=60")
		})
	}
}

// hasLogLine reports whether m has logged a line that contains all the given words.
func hasLogLine(m *testkit.Member, words ...string) bool {
	for line := range strings.Lines(m.Stderr.String()) {
		has := true
		for _, w := range words {
			has = has && strings.Contains(line, w)
		}
		if has {
			return true
		}
	}
	return false
}

// The only node that owns keys is stopped or killed and then restarted, while a node with a
// different store waits for admission. The first node must get its keys back.
func TestClusterRejectedNodeDoesNotTakeOver(t *testing.T) {
	t.Parallel()
	for name, registry := range registries() {
		t.Run(name, func(t *testing.T) {
			repeatsOnZooKeeper(t, name)
			t.Parallel()
			c := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Registry: registry, Idle: true, Nodes: 2})
			wrong, good := c.Members[0], c.Members[1]
			other := *c
			other.Store = testkit.StartStore(t)
			wrong.Cluster = &other
			good.Start()
			// Wait for the ring, because Start returns after 5 s even if the node has not joined
			// yet.
			c.AwaitRing(good)
			good.Push("k", `"kept"`, "?expire=60")
			wrong.Start()
			for _, end := range []func(){good.Kill, func() { good.Stop() }} {
				end()
				good.Start()
				testkit.Eventually(t, "the first node owns keys again", func() bool { return good.Readyz().Status == http.StatusOK })
				if r := wrong.Readyz(); r.Status == http.StatusOK {
					t.Errorf("the node with another store has taken over: readyz %s", r.Body)
				}
				good.ExpectInfo("k", 1, 0)
			}
		})
	}
}
