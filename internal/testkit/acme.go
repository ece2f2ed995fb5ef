package testkit

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// CADomain is a name for which tests order certificates. It does not exist in the real DNS.
const CADomain = "push.gopush.test"

// CA is a running Pebble, the test CA of Let's Encrypt, with its DNS stub. Both listen only on
// loopback.
type CA struct {
	Directory string // the value for acme_directory
	DNS       string // the address of the DNS stub, which resolves every name to 127.0.0.1
	// File and Pool hold the certificates with which to verify both the CA's own HTTPS server and the
	// certificates that it issues. A node needs File in the variable SSL_CERT_FILE.
	File string
	Pool *x509.CertPool

	process *server.Process
}

// StartCA starts a CA that sends its challenges to the given address, which must be on 127.0.0.1.
func StartCA(t *testing.T, challenged string) *CA {
	t.Helper()
	return StartCAFor(t, challenged, 90*24*time.Hour)
}

// StartCAFor is like StartCA, but the CA's certificates have the given lifetime.
func StartCAFor(t *testing.T, challenged string, lifetime time.Duration) *CA {
	t.Helper()
	pebble, dnsStub := server.PebbleTools(t)
	port, ok := strings.CutPrefix(challenged, "127.0.0.1:")
	if !ok {
		t.Fatalf("the test CA cannot send challenges to %s", challenged)
	}
	dir, api, management := t.TempDir(), testenv.FreeAddress(t), testenv.FreeAddress(t)
	cert, key, pool := SelfSigned(t, dir)
	ca := &CA{Directory: "https://" + api + "/dir", DNS: testenv.FreeAddress(t), File: filepath.Join(dir, "roots.pem"), Pool: pool}
	server.Launch(t, exec.Command(dnsStub, "-dnsserver", ca.DNS, "-management", "127.0.0.1:0",
		"-defaultIPv6=", "-http01=", "-https01=", "-doh=", "-tlsalpn01="))

	config := filepath.Join(dir, "pebble.json")
	WriteFile(t, config, fmt.Appendf(nil, `{"pebble": {"listenAddress": %q, "managementListenAddress": %q, "certificate": %q,
		"privateKey": %q, "tlsPort": %s, "keyAlgorithm": "ecdsa", "profiles": {"default": {"validityPeriod": %d}}}}`,
		api, management, cert, key, port, lifetime/time.Second))
	cmd := exec.Command(pebble, "-config", config, "-dnsserver", ca.DNS)
	cmd.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0", "PEBBLE_WFE_NONCEREJECT=0")
	ca.process = server.Launch(t, cmd)
	for _, addr := range []string{ca.DNS, api, management} {
		Eventually(t, "the test CA listens on "+addr, func() bool {
			c, err := net.Dial("tcp", addr)
			return err == nil && c.Close() == nil
		})
	}

	root, err := server.Get(t.Context(), ca.Client(management), "https://"+management+"/roots/0")
	if err != nil {
		t.Fatal(err)
	}
	own, err := os.ReadFile(cert)
	if err != nil {
		t.Fatal(err)
	}
	both := append(own, root...)
	ca.Pool.AppendCertsFromPEM(both)
	WriteFile(t, ca.File, both)
	return ca
}

// Program returns the command line of a gopush that trusts ca, for StartNodeWith.
func (ca *CA) Program() []string { return []string{"env", "SSL_CERT_FILE=" + ca.File, BinaryPath()} }

// Client returns an HTTP client that trusts ca, and connects to addr whichever host a URL names.
func (ca *CA) Client(addr string) *http.Client {
	return &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: ca.Pool}, ForceAttemptHTTP2: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
	}}
}

// Orders returns the number of orders that ca has received, including those that failed.
func (ca *CA) Orders() int { return strings.Count(ca.process.Output(), "Added order ") }
