package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A node uses the Redis of a cluster but was started without cluster.registry. It has no links to
// the other nodes, so their subscribers would get its messages late. The node must not serve, and
// both it and the cluster must log the mismatch within 5 s. The cluster keeps working.
func TestClusterRejectsNodeWithoutRegistry(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Idle: true})
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	n1.Start()
	n3.Start()
	c.AwaitRing(n1, n3)
	p := n1.Subscribe("k", "", "1")

	began := time.Now()
	alone := testkit.StartWithoutRedis(t, []string{"node n1 at ", "set cluster.registry here"}, "--node", "n2", "--redis.address", c.Store.Addr)
	for _, m := range []*testkit.Member{n1, n3} {
		testkit.Eventually(t, m.Name+" says what differs", func() bool { return hasLogLine(m, "node n2 at ", "without cluster.registry") })
	}
	if took := time.Since(began); took > 5*time.Second { // This takes about 1 s on an idle machine.
		t.Errorf("both sides log the difference after %v, want 5 s at most", took)
	}
	alone.AwaitLog("set cluster.registry here")
	testkit.Eventually(t, "clients of the node without a registry are refused", func() bool { return !testkit.AcceptsConnections(alone.PublicAddr) })
	if a := n1.Readyz(); a.Status != http.StatusOK || !strings.Contains(a.Body, "store: node n2 at ") || n1.MetricValue("gopush_redis_foreign_nodes") != 1 {
		t.Errorf("/readyz of n1: %d %s", a.Status, a.Body)
	}
	n1.Push("k", `"here"`, "?expire=60")
	if m := p.ReadMessage(); !strings.Contains(m, "here") {
		t.Errorf("got %s", m)
	}

	if err := alone.Stop(); err != nil {
		t.Error(err)
	}
	n2.Start()
	c.AwaitRing(c.Members...)
	testkit.Eventually(t, "n1 has no complaint", func() bool { return n1.Readyz().Body == "ok\n" })
}

// A single node is turned into the first node of a cluster. The other nodes wait until it has
// restarted with cluster.registry.
func TestSingleNodeBecomesCluster(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Idle: true})
	n1, others := c.Members[0], c.Members[1:]
	alone := testkit.StartNode(t, "--node", "n1", "--store", "redis", "--redis.address", c.Store.Addr)
	alone.Push("k", `"kept"`, "?expire=60")
	ready := []func() error{}
	for _, m := range others {
		ready = append(ready, m.Launch())
		testkit.Eventually(t, m.Name+" waits", func() bool { return hasLogLine(m, "node n1 at ", "without cluster.registry") })
	}
	if err := alone.Stop(); err != nil {
		t.Error(err)
	}
	n1.Start()
	for _, isReady := range ready {
		if err := isReady(); err != nil {
			t.Fatal(err)
		}
	}
	c.AwaitRing(c.Members...)
	others[1].ExpectInfo("k", 1, 0)
}

// A single node is killed and restarted while Redis still lists the old process, possibly under
// another name as in a new container. The new process neither waits nor warns.
func TestSingleNodeStartsImmediatelyAfterKill(t *testing.T) {
	t.Parallel()
	store := testkit.StartStore(t)
	flags := []string{"--store", "redis", "--redis.address", store.Addr}
	n := testkit.StartNode(t, flags...)
	n.Push("k", `"kept"`, "?expire=60")
	for _, name := range []string{"", "another"} {
		n.Kill()
		began := time.Now()
		n = testkit.StartNodeIn(t, n.Dir, append(flags, "--node", name)...)
		// This takes about 0.1 s on an idle machine.
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("node %q serves after %v", name, took)
		}
		n.Push("k", `"more"`, "?expire=60")
		awaitForeignNodeCheck(n, store)
		if a := testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Body != "ok\n" {
			t.Errorf("/readyz of node %q: %s", name, a.Body)
		}
	}
}

// awaitForeignNodeCheck waits until the node has checked twice for other nodes that use its Redis.
func awaitForeignNodeCheck(n *testkit.Node, store *server.Server) {
	n.T.Helper()
	c := redis.NewClient(&redis.Options{Addr: store.Addr})
	defer c.Close()
	testkit.Eventually(n.T, "the node has looked for others", func() bool {
		entries, err := c.HVals(n.T.Context(), "gopush:nodes{gopush:midlimits}").Result()
		return err == nil && slices.ContainsFunc(entries, func(text string) bool {
			// the times of the node's last check and of its start, in milliseconds
			var seen, began int64
			_, err := fmt.Sscan(text, &seen, &began)
			return err == nil && strings.Contains(text, n.Admin[0]) && seen-began > 1500
		})
	})
}
