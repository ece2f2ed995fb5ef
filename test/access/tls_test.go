package access

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// The node reloads certificates when their files change, without a signal. Unusable files change
// nothing and are logged once. A metric reports the time until expiry.
func TestChangedCertificatesAreReloaded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	one, two := testkit.NewAuthority(t, "one"), testkit.NewAuthority(t, "two")
	cert, key := one.Sign("server", time.Hour)
	n := testkit.StartNode(t, "--public", testkit.TLSListener("127.0.0.1:0", cert, key, ""), "--ops", testkit.TLSListener("127.0.0.1:0", cert, key, ""))
	old := n.SubscribeTLS(one.Pool)
	left := func() float64 {
		return n.MetricValue(`gopush_certificate_expiry_seconds{of="public ` + n.Public[1] + `"}`)
	}
	if v := left(); v < 3000 || v > 3600 {
		t.Errorf("the certificate is reported to expire in %v s, want nearly 3600", v)
	}

	newCert, newKey := two.Sign("server", 2*time.Hour)
	rename(t, newKey, key)
	testkit.Eventually(t, "the mismatched private key is logged", func() bool { return strings.Contains(n.Stderr.String(), "cannot be used") })
	n.SubscribeTLS(one.Pool)
	rename(t, newCert, cert)
	testkit.Eventually(t, "the new certificate", func() bool {
		return testkit.HasTrustedCertificate(n.Public[1], two.Pool) && testkit.HasTrustedCertificate(n.Ops[1], two.Pool)
	})
	if v := left(); v < 7000 {
		t.Errorf("the new certificate is reported to expire in %v s, want nearly 7200", v)
	}
	n.AwaitLog("certificate read again")
	if got := strings.Count(n.Stderr.String(), "cannot be used"); got != 2 {
		t.Errorf("the unusable files were logged %d times, want once for each address", got)
	}

	fresh := n.SubscribeTLS(two.Pool)
	n.Push("k", "1", "?expire=0")
	for _, p := range []*testkit.RawConn{old, fresh} {
		p.ReadMessage()
	}
}

func rename(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

// On a listener with tls_client_ca, a peer must send a certificate that this authority signed. The
// certificate does not replace the API key.
func TestClientCertificates(t *testing.T) {
	t.Parallel()
	ours, others := testkit.NewAuthority(t, "ours"), testkit.NewAuthority(t, "others")
	cert, key := ours.Sign("server", time.Hour)
	n := testkit.StartNode(t, "--admin", testkit.TLSListener("0.0.0.0:0", cert, key, ours.File), "--ops", testkit.TLSListener("127.0.0.1:0", cert, key, ours.File), "--api-keys", "backend:secret-secret-secret")
	clientCert, clientKey := ours.Sign("client", time.Hour)
	foreignCert, foreignKey := others.Sign("stranger", time.Hour)
	_, port, err := net.SplitHostPort(n.Admin[1])
	if err != nil {
		t.Fatal(err)
	}
	admin := "127.0.0.1:" + port
	for _, tt := range []struct {
		name      string
		cert, key string
		secret    string
		want      int // the expected HTTP status; 0 means that the connection fails
	}{
		{"nothing", "", "", "secret-secret-secret", 0},
		{"a certificate of others", foreignCert, foreignKey, "secret-secret-secret", 0},
		{"a certificate alone", clientCert, clientKey, "", http.StatusUnauthorized},
		{"both", clientCert, clientKey, "secret-secret-secret", http.StatusOK},
	} {
		c := newTLSClient(t, ours.Pool, tt.cert, tt.key)
		r, err := http.NewRequest(http.MethodPost, "https://"+admin+"/v1/push/k?expire=0", strings.NewReader("1"))
		if err != nil {
			t.Fatal(err)
		}
		if tt.secret != "" {
			r.Header.Set("Authorization", "Bearer "+tt.secret)
		}
		got := 0
		if resp, err := c.Do(r); err == nil {
			resp.Body.Close()
			got = resp.StatusCode
		}
		if got != tt.want {
			t.Errorf("push with %s: status %d, want %d", tt.name, got, tt.want)
		}
		resp, err := c.Get("https://" + n.Ops[1] + "/livez")
		if err == nil {
			resp.Body.Close()
		}
		if wantAdmitted := tt.cert == clientCert; wantAdmitted != (err == nil) {
			t.Errorf("/livez with %s: %v", tt.name, err)
		}
	}
}

// The gopush commands can send a client certificate to a listener that requires one.
func TestCommandsSendClientCertificates(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ours := testkit.NewAuthority(t, "ours")
	cert, key := ours.Sign("server", time.Hour)
	n := testkit.StartNode(t, "--admin", testkit.TLSListener("127.0.0.1:0", cert, key, ours.File), "--public", testkit.TLSListener("127.0.0.1:0", cert, key, ours.File))
	certFile, clientKey := ours.Sign("client", time.Hour)
	tlsFlags := []string{"--tls-cert", certFile, "--tls-key", clientKey, "--tls-ca", ours.File}
	for _, tt := range []struct {
		name, out, err string
		args           []string
	}{
		{"push", "stored, sent to", "", append([]string{"push", "--addr", "https://" + n.Admin[1], "k", "hi"}, tlsFlags...)},
		{"sub", "hi\n", "", append([]string{"sub", "--after", "0", "--count", "1", "--addr", "tls://" + n.Public[1], "k"}, tlsFlags...)},
		{"no client certificate", "", "certificate required", []string{"push", "--addr", "https://" + n.Admin[1], "--tls-ca", ours.File, "k", "hi"}},
		{"untrusted server", "", "signed by unknown authority", []string{"push", "--addr", "https://" + n.Admin[1], "k", "hi"}},
		{"certificate without key", "", "--tls-cert and --tls-key belong together", []string{"push", "--tls-cert", certFile, "k", "hi"}},
		{"no certificate", "", "no certificate (PEM) is in", []string{"push", "--tls-ca", "tls_test.go", "k", "hi"}},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitTimeout)
		cmd := exec.CommandContext(ctx, testkit.BinaryPath(), tt.args...)
		var out, stderr strings.Builder
		cmd.Stdout, cmd.Stderr = &out, &stderr
		err := cmd.Run()
		cancel()
		if (err == nil) != (tt.err == "") || !strings.Contains(out.String(), tt.out) || !strings.Contains(stderr.String(), tt.err) {
			t.Errorf("%s: %v, %q, %q; want %q, %q", tt.name, err, &out, &stderr, tt.out, tt.err)
		}
	}
}

func newTLSClient(t *testing.T, pool *x509.CertPool, cert, key string) *http.Client {
	t.Helper()
	cfg := &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}
	if cert != "" {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	transport := &http.Transport{TLSClientConfig: cfg}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: testkit.WaitTimeout}
}

// A listener refuses TLS versions that are older than tls_min_version.
func TestMinimumTLSVersion(t *testing.T) {
	t.Parallel()
	cert, key, pool := testkit.SelfSigned(t, t.TempDir())
	for _, tt := range []struct {
		flags []string
		least uint16
	}{{nil, tls.VersionTLS12}, {[]string{"--tls-min-version", "1.3"}, tls.VersionTLS13}} {
		n := testkit.StartNode(t, append(tt.flags, "--public", testkit.TLSListener("127.0.0.1:0", cert, key, ""))...)
		for version := uint16(tls.VersionTLS11); version <= tls.VersionTLS13; version++ {
			c, err := tls.Dial("tcp", n.Public[1], &tls.Config{RootCAs: pool, MinVersion: version, MaxVersion: version})
			if err == nil {
				c.Close()
			}
			if (err == nil) != (version >= tt.least) {
				t.Errorf("%v: %s: %v", tt.flags, tls.VersionName(version), err)
			}
		}
	}
}

// redis-cli, curl, openssl and the package gopush/client can all connect to a node over TLS.
func TestClientsOverTLS(t *testing.T) {
	t.Parallel()
	ca := testkit.NewAuthority(t, "ca")
	cert, key := ca.Sign("server", time.Hour)
	n := testkit.StartNode(t, "--public", testkit.TLSListener("127.0.0.1:0", cert, key, ""), "--admin", testkit.TLSListener("127.0.0.1:0", cert, key, ca.File))
	clientCert, clientKey := ca.Sign("client", time.Hour)
	_, port, err := net.SplitHostPort(n.Admin[1])
	if err != nil {
		t.Fatal(err)
	}

	subscriber := testkit.SubscribeSDK(t.Context(), "device", client.Config{Addr: "tls://" + n.Public[1], Key: "k", TLS: &tls.Config{RootCAs: ca.Pool}})
	testkit.Eventually(t, "package client is subscribed", func() bool { return n.MetricValue("gopush_keys_subscribed") == 1 })

	out := runProgram(t, "redis-cli", "-h", "127.0.0.1", "-p", port, "--tls", "--cacert", ca.File, "--cert", clientCert, "--key", clientKey, "XADD", "k", "*", "msg", "from redis-cli")
	if !strings.Contains(out, "-") {
		t.Errorf("redis-cli: %q", out)
	}
	out = runProgram(t, "curl", "-sS", "--cacert", ca.File, "--cert", clientCert, "--key", clientKey, "-d", "from curl", "https://"+n.Admin[1]+"/v1/push/k")
	if !strings.Contains(out, `"mid"`) && !strings.Contains(out, `"id"`) {
		t.Errorf("curl: %q", out)
	}
	testkit.Eventually(t, "both at package client", func() bool { return subscriber.Count() == 2 })
	for _, version := range []string{"-tls1_2", "-tls1_3"} {
		t.Run(version, func(t *testing.T) { testOpenSSLSubscriber(t, n, ca, version) })
	}
}

// runProgram runs a program and returns its combined output.
func runProgram(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(testkit.TimeoutContext(t), testenv.Program(t, program), args...).CombinedOutput()
	if err != nil {
		t.Errorf("%s %q: %v\n%s", program, args, err, out)
	}
	return string(out)
}

// testOpenSSLSubscriber subscribes with openssl s_client. With TLS 1.3, it also updates its traffic
// keys and asks the node to do the same.
func testOpenSSLSubscriber(t *testing.T, n *testkit.Node, ca *testkit.Authority, version string) {
	cmd := exec.Command(testenv.Program(t, "openssl"), "s_client", "-connect", n.Public[1], "-CAfile", ca.File, "-verify_return_error", version)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output := new(testkit.SyncBuffer)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	key := "openssl" + version
	fmt.Fprint(in, testkit.EncodeCommand("sub", key, "60"))
	testkit.Eventually(t, "+h for openssl", func() bool { return strings.Count(output.String(), "+h\r\n") == 1 })
	if version == "-tls1_3" {
		for i := range 5 {
			// The command K tells openssl to update its TLS traffic keys, and to ask the node to do
			// the same.
			fmt.Fprint(in, "K\n")
			testkit.Eventually(t, "new keys", func() bool { return strings.Count(output.String(), "KEYUPDATE") == i+1 })
		}
	}
	fmt.Fprint(in, "hh")
	testkit.Eventually(t, "answers to heartbeats", func() bool { return strings.Count(output.String(), "+h\r\n") == 3 })
	n.Push(key, "to openssl", "?expire=0")
	testkit.Eventually(t, "the message", func() bool { return strings.Contains(output.String(), "to openssl") })
}

// If admin listeners require client certificates, nodes send theirs when they link. A node whose
// certificate is signed by another authority cannot link.
func TestClusterLinksWithClientCertificates(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Idle: true})
	var hosts []net.IP
	for _, m := range c.Members {
		hosts = append(hosts, m.Proxy.Ln.Addr().(*net.TCPAddr).IP)
	}
	ca, others := testkit.NewAuthority(t, "cluster"), testkit.NewAuthority(t, "others")
	cert, key := ca.Sign("node", time.Hour, hosts...)
	foreignCert, foreignKey := others.Sign("stranger", time.Hour)
	for _, m := range c.Members {
		m.Addrs[1] = testkit.TLSListener(m.Addrs[1], cert, key, ca.File)
	}
	c.Flags = []string{"--cluster.tls", "--cluster.tls-ca", ca.File, "--cluster.tls-cert", cert, "--cluster.tls-key", key}
	outsider := c.Members[2]
	outsider.Flags = append(outsider.Flags, "--cluster.tls-cert", foreignCert, "--cluster.tls-key", foreignKey)
	for _, m := range c.Members {
		m.Start()
	}
	good := c.Members[:2]
	// The node with the foreign certificate owns no keys, although the other nodes can reach it.
	c.AwaitRing(good...)
	keyOfFirst := c.KeyOf(good[0])
	p := good[0].Subscribe(keyOfFirst, "", "1")
	r, err := newTLSClient(t, ca.Pool, cert, key).Post("https://"+good[1].Admin[0]+"/v1/push/"+keyOfFirst+"?expire=60", "", strings.NewReader(`"over TLS"`))
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if m := p.ReadMessage(); !strings.Contains(m, `"msg":"over TLS"`) {
		t.Errorf("got %s", m)
	}
	testkit.Eventually(t, "the node with a foreign certificate is not linked", func() bool { return outsider.Readyz().Status == http.StatusServiceUnavailable })
}
