package node

import (
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A node that starts while the registry is down cannot serve. It is not ready until the registry is
// back.
func TestNodeIsNotReadyBeforeJoining(t *testing.T) {
	t.Parallel()
	srv := testkit.StartEtcd(t)
	c := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Nodes: 1, Idle: true, Registry: func(*testkit.Cluster) string { return srv.Setting() }})
	srv.Kill()
	m := c.Members[0]
	m.Start()
	a := m.Readyz()
	if a.Status != http.StatusServiceUnavailable || !strings.HasPrefix(a.Body, "cluster: ") || !strings.Contains(a.Body, "\nregistry: ") {
		t.Errorf("/readyz of a node that starts while the registry is down: %d %s", a.Status, a.Body)
	}
	expectHealthMetrics(m.Node, 0, 1)
	srv.MustRestart()
	c.ExpectReady("")
	expectHealthMetrics(m.Node, 1, 1)
}

// If the certificates of all nodes have expired, the nodes cannot link, but all of them keep
// serving their clients.
func TestNodesWithExpiredCertificatesStayReady(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Idle: true})
	var hosts []net.IP
	for _, m := range c.Members {
		hosts = append(hosts, m.Proxy.Ln.Addr().(*net.TCPAddr).IP)
	}
	cert, key, _ := testkit.SelfSignedUntil(t, time.Now().Add(-time.Minute), t.TempDir(), hosts...)
	c.Flags = []string{"--cluster.tls", "--cluster.tls-ca", cert}
	for _, m := range c.Members {
		m.Addrs[1] += "?tls_cert=" + url.QueryEscape(cert) + "&tls_key=" + url.QueryEscape(key)
		m.Start()
	}
	c.ExpectReady("certificate has expired")
}

// A single node stays ready while its Redis is down. It keeps its subscribers and delivers unstored
// messages.
func TestSingleNodeIsReadyWhileRedisIsDown(t *testing.T) {
	t.Parallel()
	store := testkit.StartStore(t)
	n := testkit.StartNode(t, "--store", "redis", "--redis.address", store.Addr)
	expectHealthMetrics(n, 1, 1)
	p := n.Subscribe("k", "", "1")
	n.Push("k", `"stored"`, "?expire=60")
	p.ReadMessage()
	store.Kill()
	readyz := func() testkit.Response { return testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), "") }
	testkit.Eventually(t, "/readyz says that the store is down", func() bool { return strings.Contains(readyz().Body, "store: ") })
	if a := readyz(); a.Status != http.StatusOK || !strings.HasPrefix(a.Body, "ok\nstore: ") {
		t.Errorf("/readyz while Redis is down: %d %s", a.Status, a.Body)
	}
	expectHealthMetrics(n, 1, 0)
	n.Push("k", `"not stored"`, "?expire=0")
	if m := p.ReadMessage(); !strings.Contains(m, "not stored") {
		t.Errorf("got %s", m)
	}
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/k?expire=60"), "1"); a.Status != http.StatusServiceUnavailable || a.Header.Get("Retry-After") == "" {
		t.Errorf("a stored push while Redis is down: %d %s", a.Status, a.Body)
	}
	store.MustRestart()
	testkit.Eventually(t, "the node is healthy again", func() bool { return readyz().Body == "ok\n" })
	n.Push("k", `"stored"`, "?expire=60")
}

// If pushes must wait for a Redis replica and no replica is left, every node rejects stored pushes.
// /readyz reports the problem in its body but keeps the status 200, so balancers keep using the
// node.
func TestNodeIsReadyWhileReplicasAreMissing(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	n := testkit.StartNode(t, "--store", "redis", "--redis.address", master.Addr, "--redis.wait-replicas", "1")
	n.Push("k", `"stored"`, "?expire=60")
	replica.Kill()
	testkit.Eventually(t, "/readyz is 200, and says that the store accepts no pushes", func() bool {
		a := testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), "")
		return a.Status == http.StatusOK && strings.HasPrefix(a.Body, "ok\nstore: ") && strings.Contains(a.Body, "replica")
	})
	expectHealthMetrics(n, 1, 0)
}

// expectHealthMetrics checks the metrics gopush_ready and gopush_store_healthy, which are 1 or 0.
func expectHealthMetrics(n *testkit.Node, ready, storeHealthy float64) {
	n.T.Helper()
	for name, want := range map[string]float64{"gopush_ready": ready, "gopush_store_healthy": storeHealthy} {
		if got := n.MetricValue(name); got != want {
			n.T.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}
