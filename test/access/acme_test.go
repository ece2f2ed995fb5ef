package access

import (
	"crypto/ecdsa"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func beginACMETest(t *testing.T) {
	t.Helper()
	testenv.Linux(t, "a trust store that follows SSL_CERT_FILE")
	testenv.Slow(t)
	t.Parallel()
}

func acmeFlags(ca *testkit.CA, addr string, more ...string) []string {
	return append(more, "--public", addr+"?acme="+testkit.CADomain, "--acme-directory", ca.Directory, "--http2")
}

// serialAt returns the serial number of the certificate at addr, or "" if the handshake fails.
func serialAt(addr string, config *tls.Config) string {
	c, err := tls.Dial("tcp", addr, config)
	if err != nil {
		return ""
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

// awaitCertificate returns the serial number of a valid certificate of n. It waits longer than the
// lock of a crashed node lasts.
func awaitCertificate(n *testkit.Node, ca *testkit.CA) (serial string) {
	n.T.Helper()
	if !testkit.PollFor(3*testkit.WaitTimeout, func() bool {
		serial = serialAt(n.Public[1], &tls.Config{RootCAs: ca.Pool, ServerName: testkit.CADomain})
		return serial != ""
	}) {
		n.T.Fatalf("the node has no valid certificate:\n%s", n.Stderr)
	}
	return serial
}

// expectKeyP256 checks the key of the certificate at addr. With P-384, which is certmagic's default,
// the signature of each handshake would cost six times as much.
func expectKeyP256(t *testing.T, addr string) {
	t.Helper()
	c, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	key, ok := c.ConnectionState().PeerCertificates[0].PublicKey.(*ecdsa.PublicKey)
	if !ok {
		t.Fatal("the certificate has no ECDSA key")
	}
	if got := key.Params().Name; got != "P-256" {
		t.Errorf("the certificate's key is on the curve %s, want P-256", got)
	}
}

func expectOrders(t *testing.T, ca *testkit.CA, want int) {
	t.Helper()
	if got := ca.Orders(); got != want {
		t.Errorf("the CA has got %d orders, want %d", got, want)
	}
}

func expectACMEFailure(n *testkit.Node, texts ...string) {
	n.T.Helper()
	n.ExpectProblems("certificate_missing", "acme_fails")
	for _, want := range texts {
		if got := fmt.Sprint(n.Status().Problems); !strings.Contains(got, want) {
			n.T.Errorf("the problems are %s, want %q in them", got, want)
		}
	}
}

func TestACMECertificateOutlastsRestartsBackupsAndCopies(t *testing.T) {
	beginACMETest(t)
	addr, redis := testenv.FreeAddress(t), server.StartRedis(t)
	ca := testkit.StartCA(t, addr)
	n := testkit.StartNodeWith(t, t.TempDir(), ca.Program(), acmeFlags(ca, addr)...)
	want := awaitCertificate(n, ca)
	n.ExpectProblems()
	expectKeyP256(t, n.Public[1])
	expectCertificate := func(after string, n *testkit.Node) {
		t.Helper()
		// This handshake has no server name, and does not wait for the certificate.
		if got := serialAt(n.Public[1], &tls.Config{InsecureSkipVerify: true}); got != want {
			t.Errorf("the certificate after %s is %q, want %s", after, got, want)
		}
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) {
		t.Helper()
		if stdout, stderr, code := testkit.RunCommand(t, "", args...); code != 0 {
			t.Fatalf("gopush %v: %s%s", args, stdout, stderr)
		}
	}
	n.Reload("configuration reloaded")
	expectCertificate("a reload", n)

	dir := t.TempDir()
	backup, data, from, to := filepath.Join(dir, "backup"), filepath.Join(dir, "data"), filepath.Join(dir, "from.toml"), filepath.Join(dir, "to.toml")
	n = testkit.StartNodeWith(t, n.Dir, ca.Program(), acmeFlags(ca, addr)...)
	run("backup", backup, "--admin", n.Admin[0])
	expectCertificate("a restart", n)
	run("restore", backup, "--data", data)
	expectCertificate("a restore", testkit.StartNodeWith(t, dir, ca.Program(), acmeFlags(ca, addr)...))

	testkit.WriteFile(t, from, fmt.Appendf(nil, "data = %q", data))
	testkit.WriteFile(t, to, fmt.Appendf(nil, "store = \"redis\"\nredis.address = %q", redis.Addr))
	run("copy-store", "--from", from, "--to", to)
	expectCertificate("copy-store", testkit.StartNodeWith(t, t.TempDir(), ca.Program(), acmeFlags(ca, addr, "--config", to, "--store-timeout", "1m", "--first-packet-timeout", "1m")...))
	expectOrders(t, ca, 1)
}

func TestACMERenewalDisconnectsNobody(t *testing.T) {
	beginACMETest(t)
	addr := testenv.FreeAddress(t)
	ca := testkit.StartCAFor(t, addr, 12*time.Second)
	n := testkit.StartNodeWith(t, t.TempDir(), ca.Program(), acmeFlags(ca, addr, "--engine", "net")...)
	awaitCertificate(n, ca)
	subscriber := testkit.DialHTTP2(t, testkit.HTTP2Transport(), addr).Subscribe("k")
	first := awaitCertificate(n, ca)
	if !testkit.PollFor(3*testkit.WaitTimeout, func() bool { return awaitCertificate(n, ca) != first }) {
		t.Fatalf("the certificate was not renewed:\n%s", n.Stderr)
	}
	n.Push("k", "1", "")
	subscriber.Expect("k", "1")
}

func TestACMEFailureIsExplainedAndRetriedAfterRestart(t *testing.T) {
	beginACMETest(t)
	addr := testenv.FreeAddress(t)
	ca := testkit.StartCA(t, addr)
	n := testkit.StartNodeWith(t, t.TempDir(), ca.Program(), acmeFlags(ca, "127.0.0.1:0")...)
	testkit.Eventually(t, "the node reports its status", func() bool { return len(n.Status().Nodes) > 0 })
	if problems := n.Status().Problems; len(problems) == 0 || problems[0].Code != "certificate_missing" {
		t.Errorf("the first problems are %v, want certificate_missing", problems)
	}
	expectACMEFailure(n, "Failed to connect to "+addr, "port 443")
	if a := testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Status != http.StatusOK {
		t.Errorf("/readyz answers %d, so a load balancer would not forward a challenge", a.Status)
	}
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	n = testkit.StartNodeWith(t, n.Dir, ca.Program(), acmeFlags(ca, addr)...)
	awaitCertificate(n, ca)
	n.ExpectProblems()
	expectOrders(t, ca, 2)
}

// Pebble has no rate limits, so a mock refuses the node.
func TestACMERateLimitIsExplained(t *testing.T) {
	t.Parallel()
	ca := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusTooManyRequests)
		io.WriteString(w, `{"type":"urn:ietf:params:acme:error:rateLimited","detail":"too many certificates"}`)
	}))
	t.Cleanup(ca.Close)
	n := testkit.StartNode(t, acmeFlags(&testkit.CA{Directory: ca.URL}, "127.0.0.1:0")...)
	expectACMEFailure(n, "too many certificates", "Wait until the CA's limit ends")
}

// acmeCluster is three nodes behind a TCP load balancer, which gives each connection to the next
// node. The CA validates with three connections, so every node must answer the challenge.
type acmeCluster struct {
	*testkit.Cluster
	ca       *testkit.CA
	entrance *testkit.FaultProxy // between the CA and the load balancer
	addrs    [3]string
	answered [3]atomic.Int64
}

func newACMECluster(t *testing.T) *acmeCluster {
	t.Helper()
	balancer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { balancer.Close() })
	config := testkit.ClusterConfig{Idle: true}
	c := &acmeCluster{Cluster: testkit.NewCluster(t, config), entrance: testkit.NewFaultProxy(t, balancer.Addr().String()), addrs: testkit.FreeAddresses(t)}
	c.ca = testkit.StartCA(t, c.entrance.Addr())
	for i, m := range c.Members {
		m.Program, m.Flags = c.ca.Program(), acmeFlags(c.ca, c.addrs[i])
	}
	go func() {
		for turn := 0; ; turn++ {
			client, err := balancer.Accept()
			if err != nil {
				return
			}
			go c.forward(client, turn%len(c.addrs))
		}
	}()
	return c
}

// forward connects client to a node, and waits for that node to listen.
func (c *acmeCluster) forward(client net.Conn, index int) {
	defer client.Close()
	testkit.Poll(func() bool {
		node, err := net.Dial("tcp", c.addrs[index])
		if err != nil {
			return false
		}
		defer node.Close()
		c.answered[index].Add(1)
		go io.Copy(node, client)
		io.Copy(client, node)
		return true
	})
}

func (c *acmeCluster) expectOneCertificate() {
	c.T.Helper()
	want := awaitCertificate(c.Members[0].Node, c.ca)
	for i, m := range c.Members {
		if got := awaitCertificate(m.Node, c.ca); got != want || c.answered[i].Load() == 0 {
			c.T.Errorf("%s has the certificate %s after %d challenges, want %s and a challenge", m.Name, got, c.answered[i].Load(), want)
		}
	}
}

func TestACMEClusterOrdersOneCertificate(t *testing.T) {
	beginACMETest(t)
	c := newACMECluster(t)
	c.StartAll()
	c.expectOneCertificate()
	expectOrders(t, c.ca, 1)
}

func TestACMEClusterRecoversFromCrashDuringOrder(t *testing.T) {
	beginACMETest(t)
	c := newACMECluster(t)
	c.entrance.Hold()
	c.StartAll()
	testkit.Eventually(t, "a node orders", func() bool { return c.ca.Orders() == 1 })
	for _, m := range c.Members {
		m.Kill()
	}
	c.entrance.Release()
	c.StartAll()
	c.expectOneCertificate()
	expectOrders(t, c.ca, 2)
}
