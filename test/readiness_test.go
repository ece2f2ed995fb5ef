package test

import (
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/server"
)

// A node that starts while the registry is down cannot serve. It is not ready until the registry is
// back.
func TestNodeIsNotReadyBeforeJoining(t *testing.T) {
	t.Parallel()
	srv := startEtcd(t)
	c := newCluster(t, clusterConfig{nodes: 1, idle: true, registry: func(*cluster) string { return srv.setting() }})
	srv.Kill()
	m := c.members[0]
	m.start()
	a := m.readyz()
	if a.status != http.StatusServiceUnavailable || !strings.HasPrefix(a.body, "cluster: ") || !strings.Contains(a.body, "\nregistry: ") {
		t.Errorf("/readyz of a node that starts while the registry is away: %d %s", a.status, a.body)
	}
	expectHealthMetrics(m.node, 0, 1)
	srv.MustRestart()
	c.expectReady("")
	expectHealthMetrics(m.node, 1, 1)
}

// If the certificates of all nodes have expired, the nodes cannot link, but all of them keep
// serving their clients.
func TestNodesWithExpiredCertificatesStayReady(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{idle: true})
	var hosts []net.IP
	for _, m := range c.members {
		hosts = append(hosts, m.proxy.ln.Addr().(*net.TCPAddr).IP)
	}
	cert, key, _ := selfSignedUntil(t, time.Now().Add(-time.Minute), t.TempDir(), hosts...)
	c.flags = []string{"--cluster.tls", "--cluster.tls-ca", cert}
	for _, m := range c.members {
		m.addrs[1] += "?tls_cert=" + url.QueryEscape(cert) + "&tls_key=" + url.QueryEscape(key)
		m.start()
	}
	c.expectReady("certificate has expired")
}

// A single node stays ready while its Redis is down. It keeps its subscribers and delivers unstored
// messages.
func TestSingleNodeIsReadyWhileRedisIsDown(t *testing.T) {
	t.Parallel()
	store := startStore(t)
	n := startNode(t, "--store", "redis", "--redis.address", store.Addr)
	expectHealthMetrics(n, 1, 1)
	p := n.subscribe("k", "", "1")
	n.push("k", `"stored"`, "?expire=60")
	p.readMessage()
	store.Kill()
	readyz := func() response { return doHTTP(t, "GET", n.opsURL("/readyz"), "") }
	eventually(t, "/readyz says that the store is away", func() bool { return strings.Contains(readyz().body, "store: ") })
	if a := readyz(); a.status != http.StatusOK || !strings.HasPrefix(a.body, "ok\nstore: ") {
		t.Errorf("/readyz while Redis is away: %d %s", a.status, a.body)
	}
	expectHealthMetrics(n, 1, 0)
	n.push("k", `"not stored"`, "?expire=0")
	if m := p.readMessage(); !strings.Contains(m, "not stored") {
		t.Errorf("got %s", m)
	}
	if a := doHTTP(t, "POST", n.adminURL("/v1/push/k?expire=60"), "1"); a.status != http.StatusServiceUnavailable || a.header.Get("Retry-After") == "" {
		t.Errorf("a stored push while Redis is away: %d %s", a.status, a.body)
	}
	store.MustRestart()
	eventually(t, "all is well again", func() bool { return readyz().body == "ok\n" })
	n.push("k", `"stored"`, "?expire=60")
}

// If pushes must wait for a replica and none is left, every node rejects stored pushes. /readyz
// tells operators so but keeps the status 200, so balancers keep the node.
func TestNodeIsReadyWhileReplicasAreMissing(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	n := startNode(t, "--store", "redis", "--redis.address", master.Addr, "--redis.wait-replicas", "1")
	n.push("k", `"stored"`, "?expire=60")
	replica.Kill()
	eventually(t, "/readyz is 200, and says that the store takes no pushes", func() bool {
		a := doHTTP(t, "GET", n.opsURL("/readyz"), "")
		return a.status == http.StatusOK && strings.HasPrefix(a.body, "ok\nstore: ") && strings.Contains(a.body, "replica")
	})
	expectHealthMetrics(n, 1, 0)
}

// expectHealthMetrics checks the metrics gopush_ready and gopush_store_healthy, which are 1 or 0.
func expectHealthMetrics(n *node, ready, storeHealthy float64) {
	n.t.Helper()
	for name, want := range map[string]float64{"gopush_ready": ready, "gopush_store_healthy": storeHealthy} {
		if got := n.metricValue(name); got != want {
			n.t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}
