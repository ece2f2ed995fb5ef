package gateway_test

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/testkit"
)

func TestFailedHandshakeLogsItsCause(t *testing.T) {
	t.Parallel()
	hello := clientHello(t)
	handshake := func(config *tls.Config) func(*net.TCPConn) {
		return func(c *net.TCPConn) { tls.Client(c, config).Handshake() }
	}
	answer := func(text string) func(*net.TCPConn) {
		return func(c *net.TCPConn) {
			io.WriteString(c, hello)
			c.Read(make([]byte, 1))
			io.WriteString(c, text)
			c.CloseWrite()
		}
	}
	const alert = "\x15\x03\x03\x00\x02\x02"
	cases := []struct {
		cause   string
		version uint16 // the highest version of the node
		client  func(*net.TCPConn)
	}{
		{"does not use TLS", 0, func(c *net.TCPConn) { io.WriteString(c, subK) }},
		{"did not finish in time", 0, func(c *net.TCPConn) { io.WriteString(c, hello) }},
		{"left without a reason", 0, answer("")},
		{"left without a reason", 0, func(c *net.TCPConn) {
			io.WriteString(c, hello)
			c.Read(make([]byte, 1))
			c.Close() // The unread input causes a reset.
		}},
		{"time of the client's clock", tls.VersionTLS12, answer(alert + "\x2d")},
		{"intermediate certificate is missing", tls.VersionTLS12, answer(alert + "\x30")},
		{"reject the certificate", tls.VersionTLS13, answer(alert + "\x30")},
		{"reject the certificate", 0, handshake(&tls.Config{ServerName: "other"})},
		{"tls_client_ca", 0, handshake(&tls.Config{InsecureSkipVerify: true})},
		{"tls_client_ca", 0, handshake(&tls.Config{InsecureSkipVerify: true, Certificates: selfSigned(t).Certificates})},
		{"tls_min_version", 0, handshake(&tls.Config{ServerName: "a", MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11})},
		{"share no cipher", tls.VersionTLS12, handshake(&tls.Config{ServerName: "a", CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}})},
		{"share no cipher", 0, handshake(&tls.Config{ServerName: "a", CurvePreferences: []tls.CurveID{tls.CurveP384}})},
		{"ALPN", 0, handshake(&tls.Config{ServerName: "a", NextProtos: []string{"mqtt"}})},
		{"unusual", 0, func(c *net.TCPConn) { io.WriteString(c, "\x16\x03\x01\x00\x04\x63\x00\x00\x00") }},
	}
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		for _, tt := range cases {
			t.Run(tt.cause, func(t *testing.T) {
				t.Parallel()
				var log testkit.SyncBuffer
				g := start(t, engine, func(cfg *gateway.Config) {
					cfg.Log, cfg.MaxHandshakes = slog.New(slog.NewTextHandler(&log, nil)), 1
				})
				config := selfSigned(t)
				config.MaxVersion, config.ClientAuth = tt.version, tls.RequireAndVerifyClientCert
				config.NextProtos, config.CurvePreferences = []string{"http/1.1"}, []tls.CurveID{tls.X25519}
				addr := listenWithTLS(t, g, config)

				tt.client(dialTCP(t, addr).(*net.TCPConn))
				if strings.Contains(tt.cause, "in time") {
					tt.client(dialTCP(t, addr).(*net.TCPConn)) // One of the two clients is evicted.
				}
				testkit.Eventually(t, "the failure is logged", func() bool { return strings.Contains(log.String(), "handshake failed") })
				if got := log.String(); !strings.Contains(got, tt.cause) || !strings.Contains(got, "peer=127.0.0.1:") || strings.Contains(got, "WARN") {
					t.Errorf("the log has %s, want the cause and the address without a warning", got)
				}
			})
		}
	})
}

func listenWithTLS(t *testing.T, g *server, config *tls.Config) (addr string) {
	t.Helper()
	ln, err := g.ListenAll(t.Context(), gateway.Public, "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	return ln.Addr().String()
}

// A device computes until a later, silent connection has timed out.
func TestHandshakeMayOutlastFirstPacketTimeout(t *testing.T) {
	t.Parallel()
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		_, addr := startTLS(t, func(cfg *gateway.Config) {
			cfg.Engine, cfg.Loops, cfg.Limits.FirstPacketTimeout = engine, 1, 4*time.Second
		})
		c := tls.Client(dialTCP(t, addr), &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error {
			_, err := io.Copy(io.Discard, dialTCP(t, addr))
			return err
		}})
		io.WriteString(c, subK)
		wantBytes(t, c, "+h\r\n")
	})
}

func TestClientsThatLeaveWhileWaitingAreClosed(t *testing.T) {
	t.Parallel()
	hello := clientHello(t)
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := start(t, engine, func(cfg *gateway.Config) {
			cfg.MaxHandshakes, cfg.HandshakeTimeout = 1, time.Hour
		})
		// The first handshake computes for ever, so it keeps the only place.
		computing, begin := context.WithCancel(t.Context())
		defer begin()
		addr := listenWithTLS(t, g, &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			begin()
			<-t.Context().Done()
			return nil, net.ErrClosed
		}})
		io.WriteString(dialTCP(t, addr), hello)
		<-computing.Done()

		for range 20 {
			c := dialTCP(t, addr).(*net.TCPConn)
			io.WriteString(c, hello)
			c.CloseWrite()
			if got, err := io.ReadAll(c); len(got) > 0 || err != nil {
				t.Fatalf("a client that has left got %d bytes and the error %v, want a closed connection", len(got), err)
			}
		}
		awaitConnections(t, g, 1)
	})
}
