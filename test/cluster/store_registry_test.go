package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// storeCluster is a cluster whose nodes know only the address of their store.
type storeCluster struct {
	*testkit.Cluster
	server *server.Server
	// secret returns the cluster's secret from the store, or "" if the store has none.
	secret func() string
	// loseData deletes everything from the store.
	loseData func()
}

// forEachSharedStore runs test with the given number of nodes on Redis and on PostgreSQL.
func forEachSharedStore(t *testing.T, nodes int, test func(t *testing.T, c *storeCluster)) {
	t.Parallel()
	cfg := testkit.ClusterConfig{
		HasFaults: true,
		Nodes:     nodes, Registry: storeRegistry,
		Flags: []string{"--cluster.secret=", "--advertise-admin=", sessionFlag(shortSession), "--store-timeout", "10s", "--log-level", "debug"},
	}
	for name, start := range map[string]func(*testing.T, testkit.ClusterConfig) *storeCluster{"redis": startOnRedis, "postgres": startOnPostgres} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t, cfg))
		})
	}
}

func storeRegistry(*testkit.Cluster) string { return "store" }

func startOnRedis(t *testing.T, cfg testkit.ClusterConfig) *storeCluster {
	const secret = "gopush:secret{gopush:midlimits}"
	c := testkit.NewCluster(t, cfg)
	client := redis.NewClient(&redis.Options{Addr: c.Store.Addr})
	t.Cleanup(func() { client.Close() })
	return &storeCluster{
		Cluster: c, server: c.Store,
		secret: func() string { return client.Get(t.Context(), secret).Val() },
		loseData: func() {
			if err := client.FlushAll(t.Context()).Err(); err != nil {
				t.Fatal(err)
			}
		},
	}
}

func startOnPostgres(t *testing.T, cfg testkit.ClusterConfig) *storeCluster {
	db := server.StartPostgres(t)
	cfg.Postgres = db.Database
	return &storeCluster{
		Cluster: testkit.NewCluster(t, cfg), server: db.Server,
		secret: func() (secret string) {
			var exists bool
			db.Scan("SELECT to_regclass('gopush.cluster_secret') IS NOT NULL", &exists)
			if exists {
				db.Scan("SELECT coalesce(min(secret), '') FROM gopush.cluster_secret", &secret)
			}
			return secret
		},
		loseData: func() {
			// Renaming takes no locks on the tables, so it cannot deadlock with the nodes.
			db.Exec("ALTER SCHEMA gopush RENAME TO " + server.UniqueName())
		},
	}
}

// expectOnlyServing waits until each member reports that exactly these members are serving, and
// reports no problem.
func expectOnlyServing(members ...*testkit.Member) {
	want := "working"
	for _, m := range members {
		want += fmt.Sprintf("; %s serving", m.Name)
	}
	for _, m := range members {
		m.T.Helper()
		m.ExpectStatus(want)
	}
}

// The cluster grows from three to five nodes, and then shrinks to two nodes, one of which is new.
// No push fails and no message is lost. When a further node is killed, the remaining nodes report
// no lasting problem either.
func TestStoreRegistryGrowsAndShrinks(t *testing.T) {
	forEachSharedStore(t, 3, func(t *testing.T, c *storeCluster) {
		a, first := newPushLog(), c.Members[0]
		c.Add("n4")
		c.Add("n5")
		keys := c.KeysOfAll(c.Members...)
		clients := startClients(c.Cluster, resumingProtocols()[:2], keys, c.Members[:3]...)
		load := startTraffic(c.Cluster, a, storingAPIs(), 3, keys, first)
		load.awaitMore(2)

		for _, m := range c.Members[3:] {
			m.Start()
		}
		c.AwaitRing(c.Members...)
		load.awaitMore(2)
		expectOnlyServing(c.Members...)
		expectNoReconnects(t, clients...)

		for _, m := range c.Members[1:4] {
			if err := m.Stop(); err != nil {
				t.Errorf("%s ended with %v after SIGTERM\n%s", m.Name, err, m.Stderr)
			}
			load.awaitMore(1)
		}
		rest := []*testkit.Member{first, c.Members[4]}
		c.AwaitRing(rest...)
		load.awaitMore(2)
		load.stop()
		a.expectNoFailures(t)
		a.expectDelivered(t, clients...)
		a.expectStored(t, rest...)
		expectOnlyServing(rest...)

		victim := c.Add("killed")
		victim.Start()
		c.AwaitRing(first, rest[1], victim)
		victim.Kill()
		c.AwaitRing(rest...)
		expectOnlyServing(rest...)
		testkit.Eventually(t, "the metrics no longer name the killed node", func() bool {
			return !strings.Contains(testkit.DoHTTP(t, "GET", first.OpsURL("/metrics"), "").Body, `"killed"`)
		})
	})
}

// All leases expire during the outage, but no node drops another node or a client.
func TestStoreRegistrySurvivesStoreOutage(t *testing.T) {
	forEachSharedStore(t, 3, func(t *testing.T, c *storeCluster) {
		a, keys := newPushLog(), c.KeysOfAll(c.Members...)
		clients := startClients(c.Cluster, resumingProtocols()[:2], keys, c.Members...)
		push := func() {
			load := startTraffic(c.Cluster, a, storingAPIs(), 3, keys, c.Members...)
			load.awaitMore(2)
			load.stop()
		}
		ringChanges := func() (sum float64) {
			for _, m := range c.Members {
				sum += m.MetricValue("gopush_cluster_ring_changes_total")
			}
			return sum
		}
		push()
		before := ringChanges()

		c.server.Kill()
		c.ExpectReady("registry: ")
		testkit.WaitOut(t, shortSession)
		c.server.MustRestart()
		c.ExpectReady("")
		// During this time, the nodes would not drop a node even if its lease were missing.
		testkit.WaitOut(t, shortSession+time.Second)
		push()
		if after := ringChanges(); after != before {
			t.Errorf("the rings changed %v times because of the outage", after-before)
		}
		expectNoReconnects(t, clients...)
		a.expectDelivered(t, clients...)
	})
}

// Running nodes write a lost secret back. They do so even if a new node has created another secret
// first, and that node then joins them without a restart.
func TestStoreRegistryRestoresSecret(t *testing.T) {
	forEachSharedStore(t, 2, func(t *testing.T, c *storeCluster) {
		secret := c.secret()
		isRestored := func() bool { return c.secret() == secret }
		c.loseData()
		testkit.Eventually(t, "the secret is written back", isRestored)
		c.ExpectReady("")

		resumeFirst, resumeSecond := c.Members[0].Suspend(), c.Members[1].Suspend()
		c.loseData()
		c.Add("n3").Start()
		younger := c.secret()
		if younger == "" {
			t.Fatal("the new node has created no secret")
		}
		resumeFirst()
		resumeSecond()
		testkit.Eventually(t, "the secret is written back", isRestored)
		c.AwaitRing(c.Members...)

		a, keys := newPushLog(), c.KeysOfAll(c.Members...)
		clients := startClients(c.Cluster, resumingProtocols()[:1], keys, c.Members[2], c.Members[0])
		load := startTraffic(c.Cluster, a, storingAPIs(), 3, keys, c.Members...)
		load.awaitMore(2)
		load.stop()
		a.expectDelivered(t, clients...)
		c.ExpectReady("")
		for _, m := range c.Members {
			expectHidden(t, m, secret, younger)
		}
	})
}

// expectHidden checks that m shows none of the secrets to operators and backends.
func expectHidden(t *testing.T, m *testkit.Member, secrets ...string) {
	t.Helper()
	shown := m.Stderr.String()
	for _, url := range []string{m.AdminURL("/v1/cluster"), m.AdminURL("/v1/status"), m.OpsURL("/stat?type=config"), m.OpsURL("/metrics")} {
		shown += testkit.DoHTTP(t, "GET", url, "").Body
	}
	for _, secret := range secrets {
		if strings.Contains(shown, secret) {
			t.Errorf("%s shows a secret of the cluster", m.Name)
		}
	}
}

// A node with cluster.registry = store waits while nodes with the previous registry are serving. It
// starts serving automatically when they have stopped. The stored messages are preserved.
func TestSwitchToStoreRegistry(t *testing.T) {
	t.Parallel()
	cfg := testkit.ClusterConfig{Nodes: 2}
	c, a := testkit.NewCluster(t, cfg), newPushLog()
	early, last, keys := c.Members[0], c.Members[1], c.KeysOfAll(c.Members...)
	load := startTraffic(c, a, storingAPIs(), 3, keys, last)
	load.awaitMore(2)
	load.stop()

	c.Registry = "store"
	if err := early.Stop(); err != nil {
		t.Fatal(err)
	}
	ready := early.Launch()
	testkit.Eventually(t, "the ops address answers", func() bool { return testkit.AcceptsConnections(early.Addrs[2]) })
	testkit.Eventually(t, "the node with the new registry says why it waits", func() bool {
		r := testkit.DoHTTP(t, "GET", "http://"+early.Addrs[2]+"/readyz", "")
		return r.Status == http.StatusServiceUnavailable && strings.Contains(r.Body, "another kind of cluster.registry")
	})

	if err := last.Stop(); err != nil {
		t.Fatal(err)
	}
	last.Start()
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	c.AwaitRing(c.Members...)
	a.expectStored(t, c.Members...)
	expectOnlyServing(c.Members...)
}
