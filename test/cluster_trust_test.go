package test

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
)

// readyz returns the member's response to GET /readyz.
func (m *member) readyz() response { return doHTTP(m.cluster.t, "GET", m.opsURL("/readyz"), "") }

// A node with a different secret is not ready, and gives the reason in /readyz and in its log. The
// nodes with the right secret stay ready. No log reveals a secret.
func TestClusterReportsWrongSecret(t *testing.T) {
	t.Parallel()
	const wrong = "quite another secret 7f3a"
	c := newCluster(t, clusterConfig{idle: true})
	c.members[2].flags = append(c.members[2].flags, "--cluster.secret", wrong)
	for _, m := range c.members {
		m.start()
	}
	good, outsider := c.members[:2], c.members[2]
	c.awaitRing(good...)
	eventually(t, "readyz of the node with another secret tells of it", func() bool {
		a := outsider.readyz()
		return a.status == http.StatusServiceUnavailable && strings.Contains(a.body, "links: ") && strings.Contains(a.body, "set the same cluster.secret on all nodes")
	})
	if output := outsider.stderr.String(); !strings.Contains(output, `level=WARN msg="node not linked"`) || !strings.Contains(output, "set the same cluster.secret") {
		t.Errorf("the node with another secret logs:\n%s", output)
	}
	for _, m := range good {
		if a := m.readyz(); a.status != http.StatusOK {
			t.Errorf("%s, with the right secret: readyz %d %s", m.name, a.status, a.body)
		}
		eventually(t, m.name+" logs whom it refuses", func() bool { return strings.Contains(m.stderr.String(), "link refused") })
		eventually(t, "the status at "+m.name+" has the cause", func() bool {
			output := doHTTP(t, "GET", m.adminURL("/v1/status"), "").body
			return strings.Contains(output, outsider.name+" runs, but cannot be in one cluster with the nodes that answer: ") && strings.Contains(output, "cluster secrets differ")
		})
	}
	for _, m := range c.members {
		for _, secret := range []string{wrong, clusterSecret} {
			if strings.Contains(m.stderr.String(), secret) {
				t.Errorf("%s logs a secret", m.name)
			}
		}
	}
}

// A second process with the name of a running node in the static list owns no keys, and says so in
// /readyz and in its log. It forwards pushes to the first process, and takes over when that ends.
func TestClusterDuplicateNameStandsBy(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{nodes: 2})
	first := c.members[0]
	second := &member{cluster: c, name: first.name, addrs: freeAddresses(t), proxy: newFaultProxy(t, first.addrs[1])}
	second.start()
	eventually(t, "the second process of a name says that it is one", func() bool {
		return strings.Contains(second.readyz().body, "registry: another process serves under the name n1")
	})
	if output := second.stderr.String(); !strings.Contains(output, `level=ERROR msg="this node owns no keys"`) {
		t.Errorf("the second process of a name logs:\n%s", output)
	}
	c.awaitRing(c.members...)
	key := c.keyOf(first)
	p := first.subscribe(key, "", "1")
	eventually(t, "what is pushed to the second process goes to the first", func() bool { return second.tryPush(key, `"hello"`, "?expire=60") == nil })
	if m := p.readMessage(); !strings.Contains(m, `"msg":"hello"`) {
		t.Errorf("got %s", m)
	}
	if got := first.readyz(); got.status != http.StatusOK {
		t.Errorf("who has the name: readyz %d %s", got.status, got.body)
	}
	first.kill()
	eventually(t, "the second process takes the place of the first", func() bool {
		return !strings.Contains(second.readyz().body, "another process")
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
			c := newCluster(t, clusterConfig{registry: registry})
			m, before := c.members[0], map[*member]int{}
			for _, other := range c.members[1:] {
				before[other] = len(other.stderr.String())
			}
			if err := m.stop(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(1500 * time.Millisecond) // Give the other nodes time to try to reach it.
			m.start()
			c.awaitRing(c.members...)
			for _, other := range c.members[1:] {
				for line := range strings.Lines(other.stderr.String()[before[other]:]) {
					if strings.Contains(line, "level=WARN") || strings.Contains(line, "level=ERROR") {
						t.Errorf("%s warns when n1 is restarted: %s", other.name, line)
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
	c := newCluster(t, clusterConfig{idle: true})
	var hosts []net.IP
	for _, m := range c.members {
		hosts = append(hosts, m.proxy.ln.Addr().(*net.TCPAddr).IP)
	}
	cert, key, pool := selfSigned(t, t.TempDir(), hosts...)
	c.flags = []string{"--cluster.tls", "--cluster.tls-ca", cert}
	for _, m := range c.members {
		m.addrs[1] += "?tls_cert=" + url.QueryEscape(cert) + "&tls_key=" + url.QueryEscape(key)
	}
	outsider := c.members[2]
	otherCA, _, _ := selfSigned(t, t.TempDir())
	outsider.flags = append(outsider.flags, "--cluster.tls-ca", otherCA)
	for _, m := range c.members {
		m.start()
	}
	good := c.members[:2]
	c.awaitRing(good...) // The third node owns no keys, although the others can reach it.
	keyOfFirst := c.keyOf(good[0])
	p := good[0].subscribe(keyOfFirst, "", "1")
	pushOverTLS(t, pool, good[1], keyOfFirst, `"over TLS"`)
	if m := p.readMessage(); !strings.Contains(m, `"msg":"over TLS"`) {
		t.Errorf("got %s", m)
	}
	eventually(t, "who trusts another authority says whom it does not believe", func() bool {
		output := outsider.stderr.String()
		return strings.Contains(output, "TLS (cluster.tls = true)") && strings.Contains(output, "certificate signed by unknown authority")
	})
	if a := outsider.readyz(); a.status != http.StatusServiceUnavailable || !strings.Contains(a.body, "links: ") {
		t.Errorf("a node that trusts another authority: readyz %d %s", a.status, a.body)
	}
	plain := dial(t, good[0].proxy.addr())
	plain.send(encodeCommand("GOPUSH.LINK", "1", "n2", strings.Repeat("x", 32)))
	if got, _ := io.ReadAll(plain.reader); bytes.Contains(got, []byte("challenge")) {
		t.Errorf("a link without TLS is answered %q", got)
	}
}

// pushOverTLS pushes through a member's admin listener that uses TLS.
func pushOverTLS(t *testing.T, pool *x509.CertPool, m *member, key, payload string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}, DisableKeepAlives: true}, Timeout: waitTimeout}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "POST", "https://"+m.admin[0]+"/v1/push/"+key+"?expire=60", strings.NewReader(payload))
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
	c := newCluster(t, clusterConfig{idle: true, nodes: 2})
	var hosts []net.IP
	for _, m := range c.members {
		hosts = append(hosts, m.proxy.ln.Addr().(*net.TCPAddr).IP)
	}
	before, after, dir := newAuthority(t, "before"), newAuthority(t, "after"), t.TempDir()
	ca, cert, key := filepath.Join(dir, "ca"), filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	read := func(name string) []byte {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	sign := func(a *authority) {
		certFile, keyFile := a.sign("node", time.Hour, hosts...)
		writeFile(t, cert, read(certFile))
		writeFile(t, key, read(keyFile))
	}
	sign(before)
	writeFile(t, ca, read(before.file))
	for _, m := range c.members {
		m.addrs[1] = tlsListener(m.addrs[1], cert, key, ca)
	}
	c.flags = []string{"--cluster.tls", "--cluster.tls-ca", ca, "--cluster.tls-cert", cert, "--cluster.tls-key", key}
	c.startAll()
	for _, change := range []func(){
		func() { writeFile(t, ca, slices.Concat(read(before.file), read(after.file))) },
		func() { sign(after) },
		func() { writeFile(t, ca, read(after.file)) },
	} {
		change()
		for _, m := range c.members {
			m.reload(`msg="configuration reloaded"`)
		}
		reconnectLinks(c)
	}
	for _, m := range c.members {
		eventually(t, m.name+" has a certificate of the new authority", func() bool {
			conn, err := tls.Dial("tcp", m.admin[0], &tls.Config{RootCAs: after.pool, ServerName: hosts[0].String()})
			if err == nil {
				conn.Close()
			}
			return err == nil
		})
	}
	reconnectLinks(c)
}

// reconnectLinks closes all links between the nodes and waits until they are established again.
func reconnectLinks(c *cluster) {
	c.t.Helper()
	before := map[*member]float64{}
	for _, m := range c.members {
		before[m] = m.metricValue("gopush_links_accepted_total")
	}
	for _, m := range c.members {
		m.proxy.drop()
	}
	for _, m := range c.members {
		eventually(c.t, m.name+" is linked again", func() bool {
			return m.metricValue("gopush_links_accepted_total") > before[m] && m.metricValue("gopush_cluster_links_up") == float64(len(c.members)-1)
		})
	}
}
