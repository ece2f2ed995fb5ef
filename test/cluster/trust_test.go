package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// A node with a different secret is not ready, and gives the reason in /readyz and in its log. The
// nodes with the right secret stay ready. No log reveals a secret.
func TestClusterReportsWrongSecret(t *testing.T) {
	t.Parallel()
	const wrong = "quite another secret 7f3a"
	c := testkit.NewCluster(t, testkit.ClusterConfig{Idle: true})
	c.Members[2].Flags = append(c.Members[2].Flags, "--cluster.secret", wrong)
	for _, m := range c.Members {
		m.Start()
	}
	good, outsider := c.Members[:2], c.Members[2]
	c.AwaitRing(good...)
	testkit.Eventually(t, "readyz of the node with another secret reports the mismatch", func() bool {
		a := outsider.Readyz()
		return a.Status == http.StatusServiceUnavailable && strings.Contains(a.Body, "links: ") && strings.Contains(a.Body, "set the same cluster.secret on all nodes")
	})
	outsider.AwaitLog(`level=WARN msg="node not linked"`, "set the same cluster.secret")
	for _, m := range good {
		if a := m.Readyz(); a.Status != http.StatusOK {
			t.Errorf("%s, with the right secret: readyz %d %s", m.Name, a.Status, a.Body)
		}
		testkit.Eventually(t, m.Name+" logs the rejected link", func() bool { return strings.Contains(m.Stderr.String(), "link refused") })
		testkit.Eventually(t, "the status at "+m.Name+" has the cause", func() bool {
			output := testkit.DoHTTP(t, "GET", m.AdminURL("/v1/status"), "").Body
			return strings.Contains(output, outsider.Name+" runs, but cannot be in one cluster with the nodes that answer: ") && strings.Contains(output, "cluster secrets differ")
		})
	}
	for _, m := range c.Members {
		for _, secret := range []string{wrong, testkit.ClusterSecret} {
			if strings.Contains(m.Stderr.String(), secret) {
				t.Errorf("%s logs a secret", m.Name)
			}
		}
	}
}

// A second process starts with the name of a running node in the static registry. It owns no keys,
// and says so in /readyz and in its log. It forwards pushes to the first process, and takes over
// when the first process ends.
func TestClusterDuplicateNameStandsBy(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Nodes: 2})
	first := c.Members[0]
	second := &testkit.Member{Cluster: c, Name: first.Name, Addrs: testkit.FreeAddresses(t), Proxy: testkit.NewFaultProxy(t, first.Addrs[1])}
	second.Start()
	testkit.Eventually(t, "the second process of a name reports the duplicate name", func() bool {
		return strings.Contains(second.Readyz().Body, "registry: another process serves under the name n1")
	})
	testkit.Eventually(t, "the second process of a name logs an error", func() bool {
		return hasLogLine(second, `level=ERROR msg="this node owns no keys"`)
	})
	c.AwaitRing(c.Members...)
	key := c.KeyOf(first)
	p := first.Subscribe(key, "", "1")
	testkit.Eventually(t, "the second process forwards pushes to the first", func() bool { return second.TryPush(key, `"hello"`, "?expire=60") == nil })
	if m := p.ReadMessage(); !strings.Contains(m, `"msg":"hello"`) {
		t.Errorf("got %s", m)
	}
	if got := first.Readyz(); got.Status != http.StatusOK {
		t.Errorf("the first process: readyz %d %s", got.Status, got.Body)
	}
	first.Kill()
	testkit.Eventually(t, "the second process takes the place of the first", func() bool {
		return !strings.Contains(second.Readyz().Body, "another process")
	})
}

// No node logs a warning when another node is restarted gracefully.
func TestClusterGracefulRestartLogsNoWarning(t *testing.T) {
	t.Parallel()
	for name, registry := range registries() {
		if name == "zookeeper" {
			continue // ZooKeeper gives the same result as etcd and takes longer.
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testkit.NewCluster(t, faultFree(registry))
			m, before := c.Members[0], map[*testkit.Member]int{}
			for _, other := range c.Members[1:] {
				before[other] = len(other.Stderr.String())
			}
			if err := m.Stop(); err != nil {
				t.Fatal(err)
			}
			// Give the other nodes time to try to reach the stopped node.
			time.Sleep(1500 * time.Millisecond)
			m.Start()
			c.AwaitRing(c.Members...)
			for _, other := range c.Members[1:] {
				for line := range strings.Lines(other.Stderr.String()[before[other]:]) {
					if strings.Contains(line, "level=WARN") || strings.Contains(line, "level=ERROR") {
						t.Errorf("%s warns when n1 is restarted: %s", other.Name, line)
					}
				}
			}
		})
	}
}

// With cluster.tls, nodes link only over TLS, and only to nodes whose certificate is signed by
// cluster.tls_ca.
func TestClusterTLS(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Idle: true})
	var hosts []net.IP
	for _, m := range c.Members {
		hosts = append(hosts, m.Proxy.Ln.Addr().(*net.TCPAddr).IP)
	}
	cert, key, pool := testkit.SelfSigned(t, t.TempDir(), hosts...)
	c.Flags = []string{"--cluster.tls", "--cluster.tls-ca", cert}
	for _, m := range c.Members {
		m.Addrs[1] += "?tls_cert=" + url.QueryEscape(cert) + "&tls_key=" + url.QueryEscape(key)
	}
	outsider := c.Members[2]
	otherCA, _, _ := testkit.SelfSigned(t, t.TempDir())
	outsider.Flags = append(outsider.Flags, "--cluster.tls-ca", otherCA)
	for _, m := range c.Members {
		m.Start()
	}
	good := c.Members[:2]
	// The third node trusts a different authority, so it cannot link to the other nodes. It owns no
	// keys, although they can reach it.
	c.AwaitRing(good...)
	keyOfFirst := c.KeyOf(good[0])
	p := good[0].Subscribe(keyOfFirst, "", "1")
	pushOverTLS(t, pool, good[1], keyOfFirst, `"over TLS"`)
	if m := p.ReadMessage(); !strings.Contains(m, `"msg":"over TLS"`) {
		t.Errorf("got %s", m)
	}
	testkit.Eventually(t, "the node with another CA logs the certificate error", func() bool {
		output := outsider.Stderr.String()
		return strings.Contains(output, "TLS (cluster.tls = true)") && strings.Contains(output, "certificate signed by unknown authority")
	})
	if a := outsider.Readyz(); a.Status != http.StatusServiceUnavailable || !strings.Contains(a.Body, "links: ") {
		t.Errorf("a node that trusts another authority: readyz %d %s", a.Status, a.Body)
	}
	plain := testkit.Dial(t, good[0].Proxy.Addr())
	plain.Send(testkit.EncodeCommand("GOPUSH.LINK", "1", "n2", strings.Repeat("x", 32)))
	if got, _ := io.ReadAll(plain.Reader); bytes.Contains(got, []byte("challenge")) {
		t.Errorf("a link without TLS is answered %q", got)
	}
}

// pushOverTLS pushes through a member's admin listener that uses TLS.
func pushOverTLS(t *testing.T, pool *x509.CertPool, m *testkit.Member, key, payload string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}, DisableKeepAlives: true}, Timeout: testkit.WaitTimeout}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "POST", "https://"+m.Admin[0]+"/v1/push/"+key+"?expire=60", strings.NewReader(payload))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		t.Fatalf("push over TLS: %s %s", resp.Status, body)
	}
}

// The certificates of a running cluster and their authority are replaced in three steps. First all
// nodes also trust the new authority, then they get certificates that it signed, and finally they
// stop trusting the old one. The nodes can make new links after each step.
func TestClusterCARotation(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Idle: true, Nodes: 2})
	var hosts []net.IP
	for _, m := range c.Members {
		hosts = append(hosts, m.Proxy.Ln.Addr().(*net.TCPAddr).IP)
	}
	before, after, dir := testkit.NewAuthority(t, "before"), testkit.NewAuthority(t, "after"), t.TempDir()
	ca, cert, key := filepath.Join(dir, "ca"), filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	read := func(name string) []byte {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	sign := func(a *testkit.Authority) {
		certFile, keyFile := a.Sign("node", time.Hour, hosts...)
		testkit.WriteFile(t, cert, read(certFile))
		testkit.WriteFile(t, key, read(keyFile))
	}
	sign(before)
	testkit.WriteFile(t, ca, read(before.File))
	for _, m := range c.Members {
		m.Addrs[1] = testkit.TLSListener(m.Addrs[1], cert, key, ca)
	}
	c.Flags = []string{"--cluster.tls", "--cluster.tls-ca", ca, "--cluster.tls-cert", cert, "--cluster.tls-key", key}
	c.StartAll()
	for _, change := range []func(){
		func() { testkit.WriteFile(t, ca, slices.Concat(read(before.File), read(after.File))) },
		func() { sign(after) },
		func() { testkit.WriteFile(t, ca, read(after.File)) },
	} {
		change()
		for _, m := range c.Members {
			m.Reload(`msg="configuration reloaded"`)
		}
		reconnectLinks(c)
	}
	for _, m := range c.Members {
		testkit.Eventually(t, m.Name+" has a certificate of the new authority", func() bool {
			conn, err := tls.Dial("tcp", m.Admin[0], &tls.Config{RootCAs: after.Pool, ServerName: hosts[0].String()})
			if err == nil {
				conn.Close()
			}
			return err == nil
		})
	}
	reconnectLinks(c)
}

// reconnectLinks closes all links between the nodes and waits until they are established again.
func reconnectLinks(c *testkit.Cluster) {
	c.T.Helper()
	before := map[*testkit.Member]float64{}
	for _, m := range c.Members {
		before[m] = m.MetricValue("gopush_links_accepted_total")
	}
	for _, m := range c.Members {
		m.Proxy.Drop()
	}
	for _, m := range c.Members {
		testkit.Eventually(c.T, m.Name+" is linked again", func() bool {
			return m.MetricValue("gopush_links_accepted_total") > before[m] && m.MetricValue("gopush_cluster_links_up") == float64(len(c.Members)-1)
		})
	}
}
