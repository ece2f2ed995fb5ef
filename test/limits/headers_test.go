package limits

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func cookieHeader(size int) string { return "Cookie: session=" + strings.Repeat("c", size) }

var upgradeHeaders = []string{"Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: c2l4dGVlbiBieXRlcyBvaw=="}

// dialReused returns a connection that has already served one request, like a kept-alive connection
// of a browser or a proxy.
func dialReused(t *testing.T, addr string) *testkit.RawConn {
	t.Helper()
	p := testkit.Dial(t, addr)
	if _, err := io.ReadAll(p.RequestHeaders("GET", "/1/time/get").Body); err != nil {
		t.Fatal(err)
	}
	return p
}

// expectRefusalLogged waits for a log line about a refused client that contains all words.
func expectRefusalLogged(n *testkit.Node, words ...string) {
	n.T.Helper()
	testkit.Eventually(n.T, "the log has a refusal with "+strings.Join(words, " and "), func() bool {
		for line := range strings.Lines(n.Stderr.String()) {
			found := strings.Contains(line, "client refused")
			for _, word := range words {
				found = found && strings.Contains(line, word)
			}
			if found {
				return true
			}
		}
		return false
	})
}

func TestEveryPathAcceptsLargeCookies(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		cookie := cookieHeader(60 << 10)
		for _, connect := range []func(*testing.T, string) *testkit.RawConn{testkit.Dial, dialReused} {
			for _, tt := range testkit.PublicPaths {
				want := n.RequestHeaders(tt.Method, tt.Path).StatusCode
				if got := connect(t, n.Public[0]).RequestHeaders(tt.Method, tt.Path, cookie).StatusCode; got != want {
					t.Errorf("%s %s with cookies: status %d, want %d", tt.Method, tt.Path, got, want)
				}
			}
			for _, path := range []string{"/sub?key=k&heartbeat=30", "/connection/websocket"} {
				if r := connect(t, n.Public[0]).RequestHeaders("GET", path, append([]string{cookie}, upgradeHeaders...)...); r.StatusCode != http.StatusSwitchingProtocols {
					t.Errorf("a handshake for %s with cookies: %s", path, r.Status)
				}
			}
			for _, tt := range []struct{ addr, method, path string }{
				{n.Admin[0], "GET", "/"}, {n.Admin[0], "POST", "/v1/keys/k/tokens"}, {n.Admin[0], "POST", "/v1/push/k"}, {n.Ops[0], "GET", "/readyz"},
			} {
				want := testkit.Dial(t, tt.addr).RequestHeaders(tt.method, tt.path).StatusCode
				if got := connect(t, tt.addr).RequestHeaders(tt.method, tt.path, cookie).StatusCode; got != want {
					t.Errorf("%s %s with cookies: status %d, want %d", tt.method, tt.path, got, want)
				}
			}
		}
	})
}

func TestOversizedHeadersAreLoggedOnce(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*testing.T, string) *testkit.RawConn{"first request": testkit.Dial, "later request": dialReused} {
		t.Run(name, func(t *testing.T) {
			n := testkit.StartNode(t)
			for range 3 {
				if r := connect(t, n.Public[0]).RequestHeaders("GET", "/v1/sub/k", cookieHeader(80<<10)); r.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
					t.Errorf("the status is %s, want 431", r.Status)
				}
			}
			expectRefusalLogged(n, "max_head_bytes")
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
			if got := strings.Count(n.Stderr.String(), "client refused"); got != 1 {
				t.Errorf("three refusals are logged %d times, want once", got)
			}
		})
	}
}

func TestReloadRaisesTheLimitOfHeaders(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte(`max_head_bytes = "8KiB"`))
	n := testkit.StartNode(t, "--config", file)
	testkit.WriteFile(t, file, []byte(`max_head_bytes = "64KiB"`))
	n.Reload(`msg="configuration reloaded"`)
	if r := n.RequestHeaders("GET", "/v1/sub/k", cookieHeader(40<<10)); r.StatusCode != http.StatusOK {
		t.Errorf("after the reload, the status is %s, want 200", r.Status)
	}
}

// Incomplete headers count against max_memory_bytes even if the connection has served a request
// before.
func TestAlonePartialHeadersOfLaterRequestsKeepWithinTheBudget(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const peers, memory = 100, 16 << 20
	n := testkit.StartNode(t, "--max-memory-bytes", "16MiB")
	for range peers {
		dialReused(t, n.Public[0]).TrySend("GET / HTTP/1.1\r\n" + strings.Repeat("A: b\r\n", 10_000))
	}
	n.ExpectClosed("max_memory", peers/2)
	expectRefusalLogged(n, "max_memory_bytes")
	testkit.Eventually(t, "connections hold no more than the budget", func() bool { return n.MetricValue("gopush_memory_bytes") <= memory })
	if r := n.RequestHeaders("GET", "/v1/sub/k", cookieHeader(9000)); r.StatusCode != http.StatusOK {
		t.Errorf("another client with cookies gets %s, want 200", r.Status)
	}
}

func TestRejectionsHiddenFromPagesAreLogged(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const origin = "https://other.example"
	page := append([]string{"Origin: " + origin}, upgradeHeaders...)
	proxied := append([]string{"X-Forwarded-For: 192.0.2.1"}, upgradeHeaders...)
	for name, tt := range map[string]struct {
		method, path string
		fields, want []string
	}{
		"origin of a WebSocket": {"GET", "/connection/websocket", page, []string{"allowed_origins", origin}},
		"origin of a stream":    {"GET", "/v1/sub/k", page[:1], []string{"allowed_origins", origin}},
		"origin of a preflight": {"OPTIONS", "/emulation", page[:1], []string{"allowed_origins", origin}},
		"proxy without Upgrade": {"GET", "/connection/websocket", nil, []string{"Upgrade"}},
		"limit of an address":   {"GET", "/connection/websocket", proxied, []string{"max_connections_per_address", "192.0.2.1"}},
	} {
		t.Run(name, func(t *testing.T) {
			n := testkit.StartNode(t, "--allowed-origins", "https://shop.example", "--trusted-proxies", "127.0.0.1/32", "--max-connections-per-address", "1")
			for range 2 {
				n.RequestHeaders(tt.method, tt.path, tt.fields...)
			}
			expectRefusalLogged(n, tt.want...)
		})
	}
}
