package test

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const TimeRequest = "GET /1/time/get HTTP/1.1\r\nHost: example.com\r\n\r\n"

// ExpectPlainRequest sends an ordinary HTTP request, and checks that it succeeds and that the
// connection stays open.
func (p *RawConn) ExpectPlainRequest() {
	p.T.Helper()
	if resp, body := p.RoundTrip(TimeRequest); resp.StatusCode != http.StatusOK || resp.Close || !strings.Contains(body, `"ret":0`) {
		p.T.Fatalf("got %s %s, want a time and the connection kept", resp.Status, body)
	}
}

// A connection that has served HTTP requests can be upgraded to a WebSocket, however the requests
// are split into packets.
func TestWebSocketOnAKeptAliveConnection(t *testing.T) {
	ForEachEngine(t, nil, func(t *testing.T, n *Node) {
		t.Run("one after the other", func(t *testing.T) {
			p := n.WithT(t).DialPublic()
			p.ExpectPlainRequest()
			p.ExpectPlainRequest()
			p.Send(WSHandshake("k", "&ver=1"))
			exerciseSubscriber(p.ReadUpgrade(), n.WithT(t))
		})
		t.Run("all in one packet", func(t *testing.T) {
			p := n.WithT(t).DialPublic()
			// This is more than the node reads at once.
			unsolicited := strings.Repeat(MaskedFrame(FinBit|OpPong, strings.Repeat("x", 100)), 100)
			p.Send(TimeRequest + TimeRequest + WSHandshake("k", "&ver=1") + unsolicited + MaskedFrame(FinBit|OpText, "h"))
			p.RoundTrip("")
			p.RoundTrip("")
			web := p.ReadUpgrade()
			web.ExpectText("+h\r\n")
			web.ExpectText("+h\r\n")
			web.Send(CloseFrame(1000, ""))
			web.ExpectClose(1000)
		})
		t.Run("refused", func(t *testing.T) {
			p := n.WithT(t).DialPublic()
			p.ExpectPlainRequest()
			p.Send(WSHandshake("", ""))
			web := p.ReadUpgrade()
			web.ExpectText("-p\r\n")
			web.ExpectClose(1008)
		})
		Eventually(t, "no connection is counted as open but that of the metrics", func() bool {
			return n.MetricValue("gopush_connections") <= 2 // The test's pushes also use one connection.
		})
	})
}

func (n *Node) DialPublic() *RawConn {
	n.T.Helper()
	return Dial(n.T, n.Public[0])
}

// exerciseSubscriber exercises a new subscriber of k. It expects the greeting, a pushed message and
// the reply to a heartbeat, and then closes the connection.
func exerciseSubscriber(p *WSConn, n *Node) {
	p.T.Helper()
	p.ExpectText("+h\r\n")
	n.Push("k", `"hello"`, "?expire=0")
	if m := p.Next(); string(m.Msg) != `"hello"` {
		p.T.Errorf("got %s", m.Msg)
	}
	p.Send(MaskedFrame(FinBit|OpText, "h"))
	p.ExpectText("+h\r\n")
	p.Send(CloseFrame(1000, ""))
	p.ExpectClose(1000)
}

// SelfSigned writes a self-signed certificate for 127.0.0.1 and hosts, and its private key, into
// dir.
func SelfSigned(t *testing.T, dir string, hosts ...net.IP) (certFile, keyFile string, pool *x509.CertPool) {
	t.Helper()
	return SelfSignedUntil(t, time.Now().Add(time.Hour), dir, hosts...)
}

// SelfSignedUntil is like SelfSigned, but the certificate expires at end.
func SelfSignedUntil(t *testing.T, end time.Time, dir string, hosts ...net.IP) (certFile, keyFile string, pool *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "gopush test"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: end,
		IPAddresses: append(hosts, net.IPv4(127, 0, 0, 1)), IsCA: true, BasicConstraintsValid: true,
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	pool = x509.NewCertPool()
	pool.AppendCertsFromPEM(certPEM)
	certFile, keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	WriteFile(t, certFile, certPEM)
	WriteFile(t, keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	return certFile, keyFile, pool
}

func WriteFile(t *testing.T, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A listener with a certificate accepts only TLS. A plain listener keeps working beside it.
func TestTLS(t *testing.T) {
	t.Parallel()
	cert, key, pool := SelfSigned(t, t.TempDir())
	n := StartNode(t, "--first-packet-timeout", "1s", "--public", "127.0.0.1:0?tls_cert="+url.QueryEscape(cert)+"&tls_key="+url.QueryEscape(key))
	secure := n.Public[1]
	dialTLS := func(t *testing.T) *RawConn {
		p := Dial(t, secure)
		c := tls.Client(p.Conn, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"})
		return &RawConn{T: t, Conn: c, Reader: bufio.NewReader(c)}
	}
	silent := Dial(t, secure)
	w := NewWitness(n)

	t.Run("legacy RESP", func(t *testing.T) {
		p := dialTLS(t)
		p.SendBytewise(EncodeCommand("sub", "k", "30", "", "1") + "hh")
		p.Expect("+h\r\n+h\r\n+h\r\n")
		n.WithT(t).Push("k", strings.Repeat("x", 100_000), "?expire=0")
		if got := len(p.ReadMessage()); got < 100_000 {
			t.Errorf("got a message of %d bytes", got)
		}
		p.CloseWrite()
		p.ExpectEnd("")
	})
	t.Run("legacy RESP, refused", func(t *testing.T) {
		p := dialTLS(t)
		p.Send(EncodeCommand("sub", "k", "29"))
		p.ExpectEnd("-p\r\n")
	})
	t.Run("WebSocket", func(t *testing.T) {
		p := dialTLS(t)
		p.Send(WSHandshake("k", "&ver=1"))
		exerciseSubscriber(p.ReadUpgrade(), n.WithT(t))
	})
	t.Run("WebSocket after HTTP", func(t *testing.T) {
		p := dialTLS(t)
		p.ExpectPlainRequest()
		p.Send(WSHandshake("k", "&ver=1"))
		exerciseSubscriber(p.ReadUpgrade(), n.WithT(t))
	})
	t.Run("no TLS", func(t *testing.T) {
		p := Dial(t, secure)
		p.Send(EncodeCommand("sub", "k", "30"))
		if rest, _ := p.Reader.ReadString(0); strings.Contains(rest, "+h") {
			t.Errorf("answered without TLS: %q", rest)
		}
	})
	silent.ExpectEnd("") // It sent no handshake within first_packet_timeout.
	n.ExpectClosed("tls_handshake_failed", 2)
	w.Check(t)
}

func TestAllowedOrigins(t *testing.T) {
	ForEachEngine(t, []string{"--allowed-origins", "https://good.example"}, func(t *testing.T, n *Node) {
		n.SubscribeWS("k", "", "Origin: https://good.example")
		n.SubscribeWS("k", "") // A request without Origin does not come from a web page.
		refused := []string{"https://evil.example", "http://good.example", "https://good.example.evil.example", "null"}
		for i, origin := range refused {
			for _, before := range []string{"", TimeRequest} {
				p := n.DialPublic()
				if before != "" {
					p.ExpectPlainRequest()
				}
				if resp, body := p.RoundTrip(WSHandshake("k", "", "Origin: "+origin)); resp.StatusCode != http.StatusForbidden {
					t.Errorf("origin %s is answered with %s %s, want 403", origin, resp.Status, body)
				}
				p.Close()
			}
			n.ExpectClosed("origin_refused", float64(2*i+2))
		}
	})
}
