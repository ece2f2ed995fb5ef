package gateway_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/testkit/testenv"
)

// dialFrom connects to the address "to", using the local IP address "from" as the source.
func dialFrom(t *testing.T, from, to string) net.Conn {
	t.Helper()
	return dialWith(t, net.Dialer{}, from, to)
}

func dialWith(t *testing.T, dialer net.Dialer, from, to string) net.Conn {
	t.Helper()
	dialer.LocalAddr, dialer.Timeout = testenv.LocalAddress(t, from), timeout
	c, err := dialer.Dial("tcp", to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(timeout))
	return c
}

// stallingConn is a connection that sends only its first write, so a TLS handshake on it stalls.
type stallingConn struct {
	net.Conn
	began bool
}

func (s *stallingConn) Write(p []byte) (int, error) {
	if s.began {
		return len(p), nil
	}
	s.began = true
	return s.Conn.Write(p)
}

// Stalled TLS handshakes that reach Config.MaxHandshakes do not block new handshakes. That holds
// for clients from other addresses, for clients from the same address, and for backends.
func TestStalledHandshakesBlockNoClient(t *testing.T) {
	t.Parallel()
	for name, engine := range map[string]gateway.Engine{"auto": gateway.EngineAuto, "net": gateway.EngineNet} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const limit = 3 // so small that no place is reserved
			g := start(t, engine, func(cfg *gateway.Config) {
				cfg.MaxHandshakes, cfg.Limits.FirstPacketTimeout = limit, time.Hour
			})
			var newcomers sync.WaitGroup
			defer newcomers.Wait()
			for _, kind := range []gateway.Kind{gateway.Public, gateway.Admin} {
				ln, err := g.ListenAll(t.Context(), kind, "127.0.0.1:0", selfSigned(t))
				if err != nil {
					t.Fatal(err)
				}
				for range limit {
					c := tls.Client(&stallingConn{Conn: dialFrom(t, "127.0.0.2", ln.Addr().String())}, &tls.Config{InsecureSkipVerify: true})
					if err := c.Handshake(); err != nil {
						t.Fatalf("the peer that stalls has no answer: %v", err)
					}
				}
				for _, from := range []string{"127.0.0.1", "127.0.0.2"} {
					c := tls.Client(dialFrom(t, from, ln.Addr().String()), &tls.Config{InsecureSkipVerify: true})
					newcomers.Go(func() {
						if err := c.Handshake(); err != nil {
							t.Errorf("a handshake from %s with a listener for %v: %v", from, kind, err)
						}
					})
				}
			}
		})
	}
}

// A connection that has sent nothing takes no place of a handshake. It therefore neither delays
// other clients nor is closed in their favor.
func TestSilentConnectionsTakeNoPlaceOfAHandshake(t *testing.T) {
	t.Parallel()
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		_, addr := startTLS(t, func(cfg *gateway.Config) {
			cfg.Engine, cfg.MaxHandshakes, cfg.Limits.FirstPacketTimeout = engine, 3, time.Hour
		})
		var sockets []net.Conn
		for range 8 {
			sockets = append(sockets, dialTCP(t, addr))
		}
		for i, socket := range slices.Backward(sockets) {
			if err := tls.Client(socket, &tls.Config{InsecureSkipVerify: true}).Handshake(); err != nil {
				t.Errorf("the handshake of connection %d: %v", i, err)
			}
		}
	})
}

// Many more TLS clients than Config.MaxHandshakes connect at once, and some of them reset their
// connections. All the others subscribe.
func TestStormOfTLSClientsConnects(t *testing.T) {
	t.Parallel()
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		const clients = 24
		g, addr := startTLS(t, func(cfg *gateway.Config) { cfg.Engine, cfg.MaxHandshakes = engine, 3 })
		hello := clientHello(t)
		var sockets []net.Conn
		for range clients {
			sockets = append(sockets, dialTCP(t, addr))
		}
		var storm sync.WaitGroup
		for _, socket := range sockets {
			storm.Go(func() {
				c := tls.Client(socket, &tls.Config{InsecureSkipVerify: true})
				io.WriteString(c, subK)
				if line, err := bufio.NewReader(c).ReadString('\n'); line != "+h\r\n" {
					t.Errorf("subscribed with %q, %v", line, err)
				}
			})
		}
		for range 6 {
			c := dialTCP(t, addr)
			io.WriteString(c, hello)
			c.(*net.TCPConn).SetLinger(0)
			c.Close()
		}
		storm.Wait()
		awaitConnections(t, g, clients)
	})
}
