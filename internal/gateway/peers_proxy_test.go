package gateway_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"gopush/internal/gateway"
)

// startTrustingProxies starts a gateway that trusts loopback addresses as proxies.
func startTrustingProxies(t *testing.T, engine gateway.Engine, set func(*gateway.Limits)) *server {
	t.Helper()
	return start(t, engine, func(cfg *gateway.Config) {
		cfg.Limits.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		if set != nil {
			set(&cfg.Limits)
		}
	})
}

// forEachPlainEngine runs the given test with each I/O engine. Unlike forEachEngine, it does not
// run the test over TLS, because a PROXY header must be sent before the TLS handshake.
func forEachPlainEngine(t *testing.T, test func(*testing.T, gateway.Engine)) {
	for name, engine := range map[string]gateway.Engine{"io_uring": gateway.EngineRing, "epoll": gateway.EngineEpoll, "net": gateway.EngineNet} {
		t.Run(name, func(t *testing.T) {
			gateway.NeedEngine(t, engine)
			t.Parallel()
			test(t, engine)
		})
	}
}

// proxyHeaders maps PROXY headers to the client addresses that they result in.
var proxyHeaders = map[string]string{
	"PROXY TCP4 203.0.113.7 10.0.0.1 4711 80\r\n":                                                        "203.0.113.7:4711",
	"PROXY TCP6 2001:db8::7 2001:db8::1 4711 80\r\n":                                                     "[2001:db8::7]:4711",
	"\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0f\xcb\x00\x71\x07\x0a\x00\x00\x01\x12\x67\x00\x50\x04\x00\x00": "203.0.113.7:4711",
	"PROXY UNKNOWN\r\n":                      "unknown",
	"":                                       "127.0.0.1",
	"\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00": "127.0.0.1",
}

// A PROXY header sets the client address, wherever its bytes are split and whether or not TLS
// follows.
func TestProxyHeaderSetsClientAddress(t *testing.T) {
	both := func(t *testing.T, engine gateway.Engine) {
		for _, secure := range []*tls.Config{nil, selfSigned(t)} {
			checkProxyHeaders(t, engine, secure)
		}
	}
	forEachPlainEngine(t, both)
}

func checkProxyHeaders(t *testing.T, engine gateway.Engine, secure *tls.Config) {
	g, links, _ := startHijacking(t, engine, secure)
	g.SetLimits(gateway.Limits{
		MaxKeyBytes: 255, MaxCommandBytes: [3]int{64 << 10, 64 << 10}, MaxHeadBytes: 8 << 10, MaxArguments: 100, MaxConnections: 1000,
		MaxPendingBytes: 1 << 20, MaxPendingMessages: 1024, FirstPacketTimeout: timeout,
		TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
	})
	for header, want := range proxyHeaders {
		for _, cut := range []int{0, 1, len(header) / 2, len(header) - 1} {
			if cut < 0 || cut > 0 && header == "" {
				continue
			}
			c, err := net.Dial("tcp", g.addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			c.SetDeadline(time.Now().Add(timeout))
			fmt.Fprint(c, header[:cut])
			time.Sleep(time.Millisecond)
			peer := c
			if secure != nil {
				fmt.Fprint(c, header[cut:])
				peer = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
				fmt.Fprint(peer, "*1\r\n$11\r\nGOPUSH.LINK\r\n")
			} else {
				fmt.Fprint(c, header[cut:]+"*1\r\n$11\r\nGOPUSH.LINK\r\n")
			}
			select {
			case hijacked := <-links:
				got := hijacked.RemoteAddr().String()
				if got != want && !(want == "127.0.0.1" && strings.HasPrefix(got, want)) {
					t.Errorf("%q, cut after %d: comes from %s, want %s", header, cut, got, want)
				}
				if local := hijacked.from.IsLocal(); local != (want == "127.0.0.1") {
					t.Errorf("%q: comes from a local program: %v", header, local)
				}
				hijacked.Close()
			case <-time.After(timeout):
				t.Fatalf("%q, cut after %d: no connection was hijacked", header, cut)
			}
		}
	}
}

// If a PROXY header is required, a missing or malformed one closes the connection and is counted.
func TestBadProxyHeaders(t *testing.T) {
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startTrustingProxies(t, engine, func(l *gateway.Limits) { l.RequireProxyHeader = true })
		bad := []string{
			"*3\r\n$3\r\nsub\r\n$1\r\nk\r\n$2\r\n60\r\n", "PROXY TCP4 1.2.3.4 1.2.3.4 1 99999\r\n", "GET / HTTP/1.1\r\n\r\n", "PROXX",
			"\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x01x",
		}
		for _, first := range bad {
			c, err := net.Dial("tcp", g.addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			c.SetDeadline(time.Now().Add(timeout))
			fmt.Fprint(c, first)
			if answer, err := io.ReadAll(c); len(answer) > 0 {
				t.Errorf("%q is answered with %q, %v", first, answer, err)
			}
		}
		if got := g.Stats.Closed[gateway.BadProxyHeader].Load(); got != int64(len(bad)) {
			t.Errorf("%d connections are counted as without a good header, want %d", got, len(bad))
		}
	})
}

// Bad PROXY headers also close connections to a TLS port. So does sending nothing at all, as a load
// balancer's health check does.
func TestBadProxyHeadersBeforeTLS(t *testing.T) {
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startTrustingProxies(t, engine, func(l *gateway.Limits) {
			l.RequireProxyHeader, l.FirstPacketTimeout = true, 100*time.Millisecond
		})
		ln, err := g.ListenAll(t.Context(), gateway.Public, "127.0.0.1:0", selfSigned(t))
		if err != nil {
			t.Fatal(err)
		}
		for _, first := range []string{"PROXY TCP4 1.2.3.4 1.2.3.4 1 99999\r\n", "\x16\x03\x01", "PROXY ", ""} {
			for _, closesWrite := range []bool{false, true} {
				c, err := net.Dial("tcp", ln.Addr().String())
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				c.SetDeadline(time.Now().Add(timeout))
				fmt.Fprint(c, first)
				if closesWrite {
					c.(*net.TCPConn).CloseWrite()
				}
				if answer, err := io.ReadAll(c); len(answer) > 0 {
					t.Errorf("%q is answered with %q, %v", first, answer, err)
				}
			}
		}
		for deadline := time.Now().Add(timeout); g.Connections() > 0; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%d connections are counted that are closed", g.Connections())
			}
		}
	})
}

// A PROXY header is not accepted from a peer that is not a trusted proxy.
func TestProxyHeaderOfUntrustedPeerIsRefused(t *testing.T) {
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startTrustingProxies(t, engine, func(l *gateway.Limits) { l.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")} })
		c, err := net.Dial("tcp", g.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.SetDeadline(time.Now().Add(timeout))
		fmt.Fprint(c, "PROXY TCP4 203.0.113.7 10.0.0.1 4711 80\r\n*3\r\n$3\r\nsub\r\n$1\r\nk\r\n$2\r\n60\r\n")
		if answer, _ := io.ReadAll(c); string(answer) != "-p\r\n" {
			t.Errorf("answer %q, want -p", answer)
		}
	})
}

// subscribeViaProxy connects a subscriber and sends a PROXY header with the given source as the
// client address.
func subscribeViaProxy(addr, source string) (*subscriberConn, error) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	c.SetDeadline(time.Now().Add(timeout))
	family := "TCP4"
	if strings.Contains(source, ":") {
		family = "TCP6"
	}
	fmt.Fprintf(c, "PROXY %s %s %[2]s 4711 80\r\n*3\r\n$3\r\nsub\r\n$1\r\nk\r\n$2\r\n60\r\n", family, source)
	d := &subscriberConn{c, bufio.NewReader(c)}
	if line, err := d.r.ReadString('\n'); line != "+h\r\n" {
		c.Close()
		return nil, fmt.Errorf("got %q, %w", line, err)
	}
	return d, nil
}

// Each address has its own connection limit, and closed connections do not count.
func TestConnectionsOfAnAddressHaveALimit(t *testing.T) {
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startTrustingProxies(t, engine, func(l *gateway.Limits) { l.MaxPerAddress = 2 })
		var first *subscriberConn
		for i, c := range []struct {
			source string
			in     bool
		}{
			{"203.0.113.7", true},
			{"203.0.113.7", true},
			{"203.0.113.7", false},
			{"203.0.113.8", true},
			{"2001:db8::1", true},
			{"2001:db8::2", true},
			{"2001:db8::3", false},
			{"2001:db8:0:1::3", true},
			{"127.0.0.1", true},
			{"127.0.0.1", true},
			{"127.0.0.1", true},
		} {
			d, err := subscribeViaProxy(g.addr, c.source)
			if (err == nil) != c.in {
				t.Fatalf("connection %d from %s: %v, want it in: %v", i, c.source, err, c.in)
			}
			if d != nil {
				defer d.Close()
			}
			if i == 0 {
				first = d
			}
		}
		if got := g.Stats.Closed[gateway.AddressLimit].Load(); got != 2 {
			t.Errorf("%d are counted as refused, want 2", got)
		}
		first.Close()
		for deadline := time.Now().Add(timeout); ; {
			d, err := subscribeViaProxy(g.addr, "203.0.113.7")
			if err == nil {
				d.Close()
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("after a connection was closed: %v", err)
			}
		}
	})
}

// For WebSockets, the limit applies to the address in the proxy's forwarding headers, whether a
// loop or net/http reads the handshake. Refused clients get an HTTP error.
func TestWebSocketsOfAnAddressHaveALimit(t *testing.T) {
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startTrustingProxies(t, engine, func(l *gateway.Limits) { l.MaxPerAddress = 2 })
		ln, err := g.ListenAll(t.Context(), gateway.Public, "127.0.0.1:0", nil)
		if err != nil {
			t.Fatal(err)
		}
		mux := http.NewServeMux()
		mux.Handle("/sub", ln.WebSocket("/sub"))
		mux.HandleFunc("/who", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) })
		server := &http.Server{Handler: mux}
		go server.Serve(ln)
		t.Cleanup(func() { server.Close() })
		const upgrade = "GET /sub?key=k&heartbeat=60 HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
		handshake := func(kept bool, fields string) (status string, c net.Conn) {
			c, err := net.Dial("tcp", ln.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			c.SetDeadline(time.Now().Add(timeout))
			r := bufio.NewReader(c)
			if kept {
				fmt.Fprint(c, "GET /who HTTP/1.1\r\nHost: h\r\n\r\n")
				answer, err := http.ReadResponse(r, nil)
				if err != nil {
					t.Fatal(err)
				}
				io.Copy(io.Discard, answer.Body)
			}
			fmt.Fprint(c, upgrade+fields+"\r\n")
			line, _ := r.ReadString('\n')
			_, status, _ = strings.Cut(strings.TrimSpace(line), " ")
			return status, c
		}
		const switching, refused = "101 Switching Protocols", "429 Too Many Requests"
		for i, c := range []struct {
			kept           bool
			fields, status string
		}{
			{false, "X-Forwarded-For: 203.0.113.7\r\n", switching},
			{true, "X-Forwarded-For: 6.6.6.6, 203.0.113.7\r\n", switching},
			{false, "X-Forwarded-For: 6.6.6.7, 203.0.113.7\r\n", refused},
			{true, "Forwarded: for=203.0.113.7\r\n", refused},
			{true, "Forwarded: for=203.0.113.8\r\n", switching},
			{false, "Forwarded: for=203.0.113.9\r\nX-Forwarded-For: 203.0.113.8\r\n", switching},
			{true, "Forwarded: for=203.0.113.9\r\nX-Forwarded-For: 203.0.113.8\r\n", switching},
			{false, "Forwarded: for=127.0.0.1\r\nX-Forwarded-For: 203.0.113.10\r\n", refused},
			{true, "Forwarded: for=\"x, for=203.0.113.11\r\n", refused},
			{true, "Forwarded: for=203.0.113.8\r\n", switching},
			{false, "", switching},
			{false, "", switching},
			{true, "", switching},
		} {
			status, conn := handshake(c.kept, c.fields)
			defer conn.Close()
			if status != c.status {
				t.Errorf("handshake %d with %q: %q, want %q", i, c.fields, status, c.status)
			}
		}
	})
}

// A connection that net/http serves counts towards the limit of its address until it is closed.
// That address is the one that the proxy reported.
func TestPlainHTTPCountsForItsAddress(t *testing.T) {
	forEachPlainEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startTrustingProxies(t, engine, func(l *gateway.Limits) { l.MaxPerAddress = 1 })
		ln, err := g.ListenAll(t.Context(), gateway.Public, "127.0.0.1:0", nil)
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) })}
		go server.Serve(ln)
		t.Cleanup(func() { server.Close() })
		ask := func() (net.Conn, string) {
			c, err := net.Dial("tcp", ln.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			c.SetDeadline(time.Now().Add(timeout))
			fmt.Fprint(c, "PROXY TCP4 203.0.113.7 10.0.0.1 4711 80\r\nGET / HTTP/1.1\r\nHost: h\r\n\r\n")
			answer, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil {
				return c, ""
			}
			body, _ := io.ReadAll(answer.Body)
			return c, string(body)
		}
		first, got := ask()
		if got != "203.0.113.7:4711" {
			t.Errorf("net/http sees a connection from %q", got)
		}
		second, got := ask()
		second.Close()
		if got != "" {
			t.Errorf("a second connection is admitted")
		}
		first.Close()
		for deadline := time.Now().Add(timeout); ; {
			c, got := ask()
			c.Close()
			if got != "" {
				break
			}
			if time.Now().After(deadline) {
				t.Fatal("no other connection is admitted after the first was closed")
			}
		}
	})
}
