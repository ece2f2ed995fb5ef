package test

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// One node serves alone. Then more nodes start whose settings agree with each other but not with
// the first node. No node can know which side is wrong, so the first node keeps its keys and its
// subscribers. Within 5 s, both sides log what differs and what to do. If the operator then stops
// the first node, the others take over 10 s later.
func TestClusterFirstNodeKeepsKeysAgainstMismatchedNodes(t *testing.T) {
	t.Parallel()
	for name, registry := range registries() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, clusterConfig{registry: registry, idle: true})
			first, others := c.members[0], c.members[1:]
			first.start()
			c.awaitRing(first)
			keys, a := c.keysOfAll(first), newPushLog()
			clients := startClients(c, resumingProtocols(), keys, first)
			load := startTraffic(c, a, pushAPIs(), len(pushAPIs()), keys, first)
			changes := first.metricValue("gopush_cluster_ring_changes_total")

			const differs = "set the same cluster.secret on all nodes"
			var ready []func() error // Each new node waits for a while to join the cluster.
			for _, m := range others {
				m.flags = append(m.flags, "--cluster.secret", nextSecret)
				ready = append(ready, m.launch())
				eventually(t, m.name+" runs", func() bool { return m.stderr.String() != "" })
				began := time.Now()
				eventually(t, m.name+" says what differs and what to do", func() bool {
					return hasLogLine(m, "the cluster does not admit it", differs, "stop them: this node takes over 10 s later")
				})
				eventually(t, first.name+" says what differs and what to do", func() bool {
					return hasLogLine(first, "link refused", differs, "stop it: the others take over 10 s later")
				})
				if took := time.Since(began); took > 5*time.Second { // about 1 s on an idle machine
					t.Errorf("both sides say so after %v, want 5 s at most", took)
				}
			}
			for i, m := range others {
				if err := ready[i](); err != nil {
					t.Fatal(err)
				}
				if r := m.readyz(); r.status != http.StatusServiceUnavailable || !strings.Contains(r.body, differs) {
					t.Errorf("%s: readyz %d %s", m.name, r.status, r.body)
				}
			}
			load.awaitMore(20)
			load.stop()
			a.expectNoFailures(t)
			expectNoReconnects(t, clients...)
			if r := first.readyz(); r.status != http.StatusOK || first.metricValue("gopush_cluster_ring_changes_total") != changes {
				t.Errorf("the node that serves: readyz %d %s; its ring has changed %v times before and %v since", r.status, r.body, changes, first.metricValue("gopush_cluster_ring_changes_total")-changes)
			}

			if err := first.stop(); err != nil {
				t.Fatal(err)
			}
			c.awaitRing(others...)
			others[0].push("k", `"here"`, "?expire=60")
		})
	}
}

// hasLogLine reports whether m has logged a line that contains all the given words.
func hasLogLine(m *member, words ...string) bool {
	for line := range strings.Lines(m.stderr.String()) {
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
			t.Parallel()
			c := newCluster(t, clusterConfig{registry: registry, idle: true, nodes: 2})
			wrong, good := c.members[0], c.members[1]
			elsewhere := *c
			elsewhere.store = startStore(t)
			wrong.cluster = &elsewhere
			good.start()
			c.awaitRing(good) // A node prints its greeting after 5 s even if it has not joined yet.
			good.push("k", `"kept"`, "?expire=60")
			wrong.start()
			for _, end := range []func(){good.kill, func() { good.stop() }} {
				end()
				good.start()
				eventually(t, "the first node owns keys again", func() bool { return good.readyz().status == http.StatusOK })
				if r := wrong.readyz(); r.status == http.StatusOK {
					t.Errorf("the node with another store has taken over: readyz %s", r.body)
				}
				good.expectInfo("k", 1, 0)
			}
		})
	}
}
