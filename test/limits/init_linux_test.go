package limits

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	backendAddress = "192.0.2.7"
	initKey        = "inbox:#42"
	initKeyInPath  = "inbox:%2342"
)

// initServer is a node with the configuration of "gopush init --domain". Loopback has no limits per
// address, so its clients name their addresses in PROXY headers.
type initServer struct {
	*testkit.Node
	config, apiKey, token string
	webSockets            []*testkit.WSConn
	streams               []*testkit.HTTPStream
}

// startInitServer starts a node that has little memory, and whose disk is full from the start.
func startInitServer(t *testing.T, engine string) *initServer {
	dir, public := t.TempDir(), testenv.FreeAddress(t)
	ca := testkit.StartCAFor(t, public, 10*time.Second)
	_, stderr, code := testkit.RunCommand(t, "", "init", "--dir", dir, "--domain", testkit.CADomain, "--listen", public, "--dns", "off", "--acme-directory", ca.Directory)
	if code != 0 {
		t.Fatal(stderr)
	}
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(text))
	}
	n, ready := testkit.LaunchNode(t, dir, ca.Program(), "--config", filepath.Join(dir, "gopush.toml"), "--engine", engine,
		"--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--api-keys-on-loopback=false", "--trusted-proxies", "127.0.0.2/32",
		"--max-memory-bytes", "16MiB", "--min-free-bytes", "1PiB", "--store-timeout", "1m")
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	s := &initServer{Node: n, config: read("gopush.toml"), apiKey: strings.TrimPrefix(read("api-keys"), "backend:")}
	s.token = testkit.SignCentrifuge(t, read("jwt-secret"), "", time.Hour)
	s.setLimits(0, "1m")
	s.awaitCertificates(1)
	return s
}

func (s *initServer) setLimits(connections int, firstPacket string) {
	text := fmt.Appendf(nil, "max_connections = %d\nfirst_packet_timeout = %q\n%s", connections, firstPacket, s.config)
	testkit.WriteFile(s.T, filepath.Join(s.Dir, "gopush.toml"), text)
	s.Reload("configuration reloaded")
}

func (s *initServer) certificates() int {
	return strings.Count(s.Stderr.String(), "certificate in use")
}

func (s *initServer) awaitCertificates(count int) {
	s.T.Helper()
	if !testkit.PollFor(3*testkit.WaitTimeout, func() bool { return s.certificates() >= count }) {
		s.T.Fatalf("certificate %d does not arrive:\n%s", count, s.Stderr)
	}
}

// dial connects from the given address. The handshake begins with the first use of the connection.
func (s *initServer) dial(from string, protocols ...string) *tls.Conn {
	c := testkit.DialFrom(s.T, "127.0.0.2", s.Public[0])
	c.TrySend("PROXY TCP4 " + from + " 192.0.2.1 1000 443\r\n")
	return tls.Client(c.Conn, &tls.Config{InsecureSkipVerify: true, NextProtos: protocols, CurvePreferences: []tls.CurveID{tls.X25519}})
}

// addBrowser subscribes over HTTP/2 if the node chooses that, and otherwise over a WebSocket.
func (s *initServer) addBrowser() *testkit.HTTP2Conn {
	c := s.dial(fmt.Sprint("198.51.100.", len(s.streams)+len(s.webSockets)), "h2", "http/1.1")
	if err := c.Handshake(); err != nil {
		s.T.Fatal(err)
	}
	if c.ConnectionState().NegotiatedProtocol != "h2" {
		raw := testkit.NewConn(s.T, c)
		handshake := testkit.WSHandshake(initKey, "&token="+s.token)
		raw.Send(strings.Replace(handshake, "heartbeat=60", "heartbeat=600", 1))
		ws := raw.ReadUpgrade()
		ws.ExpectText("+h\r\n")
		s.webSockets = append(s.webSockets, ws)
		return nil
	}
	// The transport always reads, so the usual timeout of a read would close the connection while
	// the test waits for certificates.
	if err := c.SetReadDeadline(time.Now().Add(10 * time.Minute)); err != nil {
		s.T.Fatal(err)
	}
	transport := testkit.HTTP2Transport()
	transport.DialTLSContext = func(context.Context, string, string) (net.Conn, error) { return c, nil }
	conn := testkit.DialHTTP2(s.T, transport, s.Public[0])
	s.streams = append(s.streams, conn.Subscribe(initKeyInPath+"?token="+s.token))
	return conn
}

// push sends count pushes at once, each on a new connection, and expects the status for each.
func (s *initServer) push(count int, target string, want int) {
	s.T.Helper()
	conns, failures := make([]*tls.Conn, count), make([]error, count)
	for i := range conns {
		conns[i] = s.dial(backendAddress)
	}
	var wg sync.WaitGroup
	for i, c := range conns {
		wg.Go(func() {
			defer c.Close()
			fmt.Fprintf(c, "POST /backend/v1/push/%s HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer %s\r\nContent-Length: 1\r\n\r\n1", target, s.apiKey)
			response, err := http.ReadResponse(bufio.NewReader(c), nil)
			failures[i] = err
			if err == nil && response.StatusCode != want {
				failures[i] = errors.New(response.Status)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(failures...); err != nil {
		s.T.Fatalf("not all of %d pushes get the status %d: %.300s\n%s", count, want, err, s.Stderr)
	}
}

// expectAtLimit checks that the status names the setting, and that all admitted clients are served.
func (s *initServer) expectAtLimit(setting string) {
	s.T.Helper()
	var texts string
	if !testkit.Poll(func() bool {
		texts = ""
		for _, p := range s.Status().Problems {
			texts += p.Text + "\n"
		}
		return strings.Contains(texts, setting)
	}) || strings.Contains(texts, "slow") {
		s.T.Fatalf("the problems must name %s and no slow clients:\n%s", setting, texts)
	}
	s.push(1, initKeyInPath+"?expire=0", http.StatusOK)
	for _, stream := range s.streams {
		stream.Expect(initKey, "1")
	}
	for _, ws := range s.webSockets {
		ws.Next()
		ws.Send(testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h"))
		ws.ExpectText("+h\r\n")
	}
}

// expectClosed sends a request without an API key from the backend's address. The node must close
// the connection, after an answer that begins with want.
func (s *initServer) expectClosed(request, want string) {
	s.T.Helper()
	c := s.dial(backendAddress)
	defer c.Close()
	fmt.Fprint(c, request)
	if answer, err := io.ReadAll(c); errors.Is(err, os.ErrDeadlineExceeded) || !strings.HasPrefix(string(answer), want) {
		s.T.Errorf("%.40q in the reserve gets %.40q and %v, want %q and the end", request, answer, err, want)
	}
}

func TestServerOfInitAtItsLimits(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for i, engine := range testkit.Engines {
		t.Run(engine, func(t *testing.T) {
			if i > 0 {
				testenv.Repetition(t)
			}
			t.Parallel()
			s := startInitServer(t, engine)
			s.fillMemory()
			s.push(1, "k", http.StatusServiceUnavailable)
			s.expectAtLimit("min_free_bytes")
			s.exceedHandshakes()
			s.fillConnections()
			s.keepClientsOutOfReserve()
		})
	}
}

func (s *initServer) fillMemory() {
	var browsers []*testkit.HTTP2Conn
	for range 160 {
		browsers = append(browsers, s.addBrowser())
	}
	if len(s.streams) < 80 || len(s.webSockets) == 0 {
		s.T.Fatalf("%d browsers have HTTP/2 and %d have HTTP/1.1, want both kinds", len(s.streams), len(s.webSockets))
	}
	// Further tabs use up the rest of the share.
	status := http.StatusOK
	for i := 0; status == http.StatusOK && i < len(s.streams); i++ {
		status = browsers[i].Do("GET", "/v1/sub/"+initKeyInPath+"?token="+s.token, "").StatusCode
	}
	if status != http.StatusServiceUnavailable {
		s.T.Fatalf("the last tab gets the status %d, want 503", status)
	}
	s.expectAtLimit("max_memory_bytes")
}

func (s *initServer) exceedHandshakes() {
	s.push(300, "k?expire=0", http.StatusOK)
	testkit.Eventually(s.T, "another address is refused", func() bool {
		for range 150 {
			s.dial("203.0.113.1").NetConn().Close()
		}
		return s.ClosedCount("max_handshakes_per_address") > 0
	})
	s.expectAtLimit("max_handshakes_per_address")
}

func (s *initServer) fillConnections() {
	s.setLimits(len(s.streams), "1m")
	testkit.Eventually(s.T, "a newcomer is refused", func() bool {
		c := s.dial("203.0.113.2")
		defer c.Close()
		return c.Handshake() != nil
	})
	s.push(100, "k?expire=0", http.StatusOK)
	// The first order may have begun before the node was full.
	s.awaitCertificates(s.certificates() + 2)
	s.expectAtLimit("max_connections")
}

func (s *initServer) keepClientsOutOfReserve() {
	s.expectClosed(testkit.WSHandshake(initKey, "&token="+s.token), "HTTP/1.1 503")
	s.expectClosed("GET /v1/sub/"+initKeyInPath+"?token="+s.token+" HTTP/1.1\r\nHost: a\r\n\r\n", "HTTP/1.1 503")
	s.expectClosed("GET /missing HTTP/1.1\r\nHost: a\r\n\r\n", "HTTP/1.1 404")
	s.expectClosed(testkit.EncodeCommand("sub", initKey, "60", s.token), "")
	s.setLimits(len(s.streams), "500ms")
	s.expectClosed("POST /backend/v1/push/k HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n", "")
	const emptySettings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	s.expectClosed(http2.ClientPreface+emptySettings, "")
}

func TestBackendKeepsTheReserveAcrossARestart(t *testing.T) {
	t.Parallel()
	secret := strings.Repeat("0123456789", 4)
	flags := []string{"--store", "pebble", "--data", t.TempDir(), "--public-api", "--api-keys", "backend:" + secret, "--max-connections", "1"}
	push := func(n *testkit.Node) {
		t.Helper()
		c := testkit.DialFrom(t, "127.0.0.2", n.Public[0])
		defer c.Conn.Close()
		c.TrySend("POST /backend/v1/push/k HTTP/1.1\r\nHost: localhost\r\nX-API-Key: " + secret + "\r\nContent-Length: 1\r\n\r\n1")
		response, err := http.ReadResponse(bufio.NewReader(c.Conn), nil)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("the push gets %v, %v, want the status 200", response, err)
		}
	}
	n := testkit.StartNode(t, flags...)
	push(n)
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	n = testkit.StartNode(t, flags...)
	subscriber := n.SubscribeWS("k", "")
	push(n)
	subscriber.Next()
}

func TestIdleHTTP2ConnectionsMakeRoom(t *testing.T) {
	t.Parallel()
	const idle = 50
	n := testkit.StartNode(t, append(testkit.HTTP2Flags(t), "--max-connections", fmt.Sprint(2*idle))...)
	for range idle {
		testkit.DialHTTP2(t, testkit.HTTP2Transport(), n.Public[1]).Do("GET", "/v1/sub/k", "").Body.Close()
	}
	testkit.Eventually(t, "the connections are idle", func() bool { return n.MetricValue("gopush_connections_unproven") >= idle })
	for range idle + 10 {
		n.SubscribeWS("k", "")
	}
}

func TestStreamCreatedOverTLSHasAnHTTPSLocation(t *testing.T) {
	t.Parallel()
	secret := strings.Repeat("0123456789", 4)
	n := testkit.StartNode(t, append(testkit.HTTP2Flags(t), "--public-api", "--api-keys", "backend:"+secret)...)
	for i, transport := range []*http.Transport{testkit.HTTP2Transport(), {TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} {
		url := fmt.Sprintf("https://%s/backend/v1/stream/%d", n.Public[1], i)
		request, _ := http.NewRequestWithContext(t.Context(), "PUT", url, nil)
		request.Header.Set("X-API-Key", secret)
		response, err := transport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if got := response.Header.Get("Location"); got != url {
			t.Errorf("over %s, the location is %q, want %s", response.Proto, got, url)
		}
	}
}
