package test

import (
	"bufio"
	"crypto/tls"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// subscribeWithCertificate subscribes over TLS with a client certificate.
func subscribeWithCertificate(n *node, a *authority, cert, key string) *rawConn {
	n.t.Helper()
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		n.t.Fatal(err)
	}
	c, err := tls.Dial("tcp", n.public[1], &tls.Config{RootCAs: a.pool, Certificates: []tls.Certificate{pair}})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(waitTimeout))
	p := &rawConn{t: n.t, Conn: c, reader: bufio.NewReader(c)}
	p.send(encodeCommand("sub", "k", "60", "", "1"))
	p.expect("+h\r\n")
	return p
}

// When a certificate authority is removed from the CA file, the node closes the connections whose
// client certificates it signed. No reload is needed, and other clients are not affected.
func TestRemovingCAClosesItsConnections(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"epoll", "net"} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			ours, others := newAuthority(t, "ours"), newAuthority(t, "others")
			oursOnly, err := os.ReadFile(ours.file)
			if err != nil {
				t.Fatal(err)
			}
			both, err := os.ReadFile(others.file)
			if err != nil {
				t.Fatal(err)
			}
			writeFile(t, ours.file, append(both, oursOnly...))
			cert, key := ours.sign("server", time.Hour)
			n := startNode(t, "--engine", engine, "--public", tlsListener("127.0.0.1:0", cert, key, ours.file))
			goodCert, goodKey := ours.sign("good", time.Hour)
			badCert, badKey := others.sign("bad", time.Hour)
			good, bad := subscribeWithCertificate(n, ours, goodCert, goodKey), subscribeWithCertificate(n, ours, badCert, badKey)
			browser := newTLSClient(t, ours.pool, badCert, badKey)
			get := func() (status int, err error) {
				resp, err := browser.Get("https://" + n.public[1] + "/1/time/get")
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

			writeFile(t, ours.file, oursOnly)
			bad.expectEnd("")
			n.push("k", "1", "?expire=0")
			good.readMessage()
			if status, err := get(); status == http.StatusOK {
				t.Errorf("a request on an old connection of net/http: %d, %v, want it refused", status, err)
			}
			if !strings.Contains(n.stderr.String(), "connections closed whose certificate is not signed by tls_client_ca any more") {
				t.Error("the log does not tell why connections were closed")
			}
		})
	}
}
