package access

import (
	"bufio"
	"crypto/tls"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// subscribeWithCertificate subscribes over TLS with a client certificate.
func subscribeWithCertificate(n *testkit.Node, a *testkit.Authority, cert, key string) *testkit.RawConn {
	n.T.Helper()
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		n.T.Fatal(err)
	}
	c, err := tls.Dial("tcp", n.Public[1], &tls.Config{RootCAs: a.Pool, Certificates: []tls.Certificate{pair}})
	if err != nil {
		n.T.Fatal(err)
	}
	n.T.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(testkit.WaitTimeout))
	p := &testkit.RawConn{T: n.T, Conn: c, Reader: bufio.NewReader(c)}
	p.Send(testkit.EncodeCommand("sub", "k", "60", "", "1"))
	p.Expect("+h\r\n")
	return p
}

// When a certificate authority is removed from the CA file, the node closes the connections whose
// client certificates it signed. No reload is needed, and other clients are not affected.
func TestRemovingCAClosesItsConnections(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, engine := range testkit.Engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			ours, others := testkit.NewAuthority(t, "ours"), testkit.NewAuthority(t, "others")
			oursOnly, err := os.ReadFile(ours.File)
			if err != nil {
				t.Fatal(err)
			}
			both, err := os.ReadFile(others.File)
			if err != nil {
				t.Fatal(err)
			}
			testkit.WriteFile(t, ours.File, append(both, oursOnly...))
			cert, key := ours.Sign("server", time.Hour)
			n := testkit.StartNode(t, "--engine", engine, "--public", testkit.TLSListener("127.0.0.1:0", cert, key, ours.File))
			goodCert, goodKey := ours.Sign("good", time.Hour)
			badCert, badKey := others.Sign("bad", time.Hour)
			good, bad := subscribeWithCertificate(n, ours, goodCert, goodKey), subscribeWithCertificate(n, ours, badCert, badKey)
			browser := newTLSClient(t, ours.Pool, badCert, badKey)
			get := func() (status int, err error) {
				resp, err := browser.Get("https://" + n.Public[1] + "/1/time/get")
				if err != nil {
					return 0, err
				}
				defer resp.Body.Close()
				_, err = bufio.NewReader(resp.Body).ReadString('}')
				return resp.StatusCode, err
			}
			if status, err := get(); status != http.StatusOK {
				t.Fatalf("before the change: %d, %v", status, err)
			}

			testkit.WriteFile(t, ours.File, oursOnly)
			bad.ExpectEnd("")
			n.Push("k", "1", "?expire=0")
			good.ReadMessage()
			if status, err := get(); status == http.StatusOK {
				t.Errorf("a request on an old connection of net/http: %d, %v, want it refused", status, err)
			}
			testkit.Eventually(t, "the log says why connections were closed", func() bool {
				return strings.Contains(n.Stderr.String(), "closed connections because tls_client_ca no longer trusts their certificate")
			})
		})
	}
}
