package test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit/server"
)

// A node uses the Redis of a cluster but was started without cluster.registry, so messages pushed
// to it would arrive late. It must not serve, and both sides must log the difference within 5 s.
// The cluster keeps working.
func TestClusterRejectsNodeWithoutRegistry(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{idle: true})
	n1, n2, n3 := c.members[0], c.members[1], c.members[2]
	n1.start()
	n3.start()
	c.awaitRing(n1, n3)
	p := n1.subscribe("k", "", "1")

	began := time.Now()
	alone := startWithoutRedis(t, []string{"node n1 at ", "set cluster.registry here"}, "--node", "n2", "--redis.address", c.store.Addr)
	for _, m := range []*member{n1, n3} {
		eventually(t, m.name+" says what differs", func() bool { return hasLogLine(m, "node n2 at ", "without cluster.registry") })
	}
	if took := time.Since(began); took > 5*time.Second { // about 1 s on an idle machine
		t.Errorf("both sides say so after %v, want 5 s at most", took)
	}
	if output := alone.stderr.String(); !strings.Contains(output, "set cluster.registry here") {
		t.Errorf("the node without a registry says %s", output)
	}
	eventually(t, "clients of the node without a registry are refused", func() bool { return !acceptsConnections(alone.publicAddr) })
	if a := n1.readyz(); a.status != http.StatusOK || !strings.Contains(a.body, "store: node n2 at ") || n1.metricValue("gopush_redis_foreign_nodes") != 1 {
		t.Errorf("/readyz of n1: %d %s", a.status, a.body)
	}
	n1.push("k", `"here"`, "?expire=60")
	if m := p.readMessage(); !strings.Contains(m, "here") {
		t.Errorf("got %s", m)
	}

	if err := alone.stop(); err != nil {
		t.Error(err)
	}
	n2.start()
	c.awaitRing(c.members...)
	eventually(t, "n1 has no complaint", func() bool { return n1.readyz().body == "ok\n" })
}

// A single node is turned into the first node of a cluster. The other nodes wait until it has
// restarted with cluster.registry.
func TestSingleNodeBecomesCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{idle: true})
	n1, others := c.members[0], c.members[1:]
	alone := startNode(t, "--node", "n1", "--store", "redis", "--redis.address", c.store.Addr)
	alone.push("k", `"kept"`, "?expire=60")
	ready := []func() error{}
	for _, m := range others {
		ready = append(ready, m.launch())
		eventually(t, m.name+" waits", func() bool { return hasLogLine(m, "node n1 at ", "without cluster.registry") })
	}
	if err := alone.stop(); err != nil {
		t.Error(err)
	}
	n1.start()
	for _, isReady := range ready {
		if err := isReady(); err != nil {
			t.Fatal(err)
		}
	}
	c.awaitRing(c.members...)
	others[1].expectInfo("k", 1, 0)
}

// A single node is killed and restarted while Redis still lists the old process, possibly under
// another name as in a new container. The new process neither waits nor warns.
func TestSingleNodeStartsImmediatelyAfterKill(t *testing.T) {
	t.Parallel()
	store := startStore(t)
	flags := []string{"--store", "redis", "--redis.address", store.Addr}
	n := startNode(t, flags...)
	n.push("k", `"kept"`, "?expire=60")
	for _, name := range []string{"", "another"} {
		n.kill()
		began := time.Now()
		n = startNodeIn(t, n.dir, append(flags, "--node", name)...)
		if took := time.Since(began); took > 5*time.Second { // 0.1 s on an idle machine
			t.Errorf("node %q serves after %v", name, took)
		}
		n.push("k", `"more"`, "?expire=60")
		awaitForeignNodeCheck(n, store)
		if a := doHTTP(t, "GET", n.opsURL("/readyz"), ""); a.body != "ok\n" {
			t.Errorf("/readyz of node %q: %s", name, a.body)
		}
	}
}

// awaitForeignNodeCheck waits until the node has checked twice for other nodes that use its Redis.
func awaitForeignNodeCheck(n *node, store *server.Server) {
	n.t.Helper()
	c := redis.NewClient(&redis.Options{Addr: store.Addr})
	defer c.Close()
	eventually(n.t, "the node has looked for others", func() bool {
		entries, err := c.HVals(n.t.Context(), "gopush:nodes{gopush:midlimits}").Result()
		return err == nil && slices.ContainsFunc(entries, func(text string) bool {
			var seen, began int64 // ms
			_, err := fmt.Sscan(text, &seen, &began)
			return err == nil && strings.Contains(text, n.admin[0]) && seen-began > 1500
		})
	})
}
