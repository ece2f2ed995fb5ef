package admin

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestLiveAndReady(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for path, publicStatus := range map[string]int{"/livez": http.StatusNotFound, "/readyz": http.StatusOK} {
		a := testkit.DoHTTP(t, "GET", n.OpsURL(path), "")
		if a.Status != http.StatusOK || a.Body != "ok\n" || a.Header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s answers %d %q %v, want 200 ok, not to be cached", path, a.Status, a.Body, a.Header)
		}
		if a := testkit.DoHTTP(t, "POST", n.OpsURL(path), ""); a.Status != http.StatusMethodNotAllowed {
			t.Errorf("POST %s answers %d, want 405", path, a.Status)
		}
		if a := testkit.DoHTTP(t, "GET", n.PublicURL(path), ""); a.Status != publicStatus {
			t.Errorf("%s on a public listener answers %d, want %d", path, a.Status, publicStatus)
		}
	}
}

// closeScenarios lists several reasons for closing a connection. The function of each entry makes
// the node close one connection for that reason.
var closeScenarios = []struct {
	reason string
	do     func(n *testkit.Node) *testkit.RawConn
}{
	{"peer_closed", func(n *testkit.Node) *testkit.RawConn {
		p := n.Subscribe("k")
		p.CloseWrite()
		return p
	}},
	{"bad_command", func(n *testkit.Node) *testkit.RawConn { return dialAndSend(n, testkit.EncodeCommand("nonsense")) }},
	{"bad_heartbeat", func(n *testkit.Node) *testkit.RawConn {
		p := n.Subscribe("k")
		p.Send("x")
		return p
	}},
	{"bad_handshake", func(n *testkit.Node) *testkit.RawConn {
		return dialAndSend(n, strings.Replace(testkit.WSHandshake("k", ""), "Version: 13", "Version: 12", 1))
	}},
	{"bad_frame", func(n *testkit.Node) *testkit.RawConn {
		return dialAndSend(n, testkit.WSHandshake("k", "")+testkit.UnmaskedFrame(testkit.FinBit|testkit.OpText, "h"))
	}},
	{"too_long", func(n *testkit.Node) *testkit.RawConn { return dialAndSend(n, "GET /"+strings.Repeat("x", 70_000)) }},
	{"origin_refused", func(n *testkit.Node) *testkit.RawConn {
		return dialAndSend(n, testkit.WSHandshake("k", "", "Origin: https://evil.example"))
	}},
	{"first_packet_timeout", func(n *testkit.Node) *testkit.RawConn { return dialAndSend(n, "") }},
	{"kicked", func(n *testkit.Node) *testkit.RawConn {
		p := n.Subscribe("kicked")
		testkit.DoHTTP(n.T, "DELETE", n.AdminURL("/v1/keys/kicked/connections"), "")
		return p
	}},
	{"max_subscribers_per_key", func(n *testkit.Node) *testkit.RawConn {
		n.Subscribe("full")
		n.Subscribe("full")
		return dialAndSend(n, testkit.EncodeCommand("sub", "full", "60"))
	}},
}

// dialAndSend opens a connection and sends text.
func dialAndSend(n *testkit.Node, text string) *testkit.RawConn {
	n.T.Helper()
	p := testkit.Dial(n.T, n.Public[0])
	p.TrySend(text)
	return p
}

// Each close reason has its own metric label, which exists from the start and counts only that
// reason.
func TestEveryCloseReasonIsCounted(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachEngine(t, []string{"--allowed-origins", "https://good.example", "--first-packet-timeout", "3s", "--max-subscribers-per-key", "2"}, func(t *testing.T, n *testkit.Node) {
		known := []string{
			"auth_failed", "bad_command", "bad_frame", "bad_handshake", "bad_heartbeat", "bad_proxy_header", "busy", "command_timeout", "disconnected", "draining", "failed", "first_packet_timeout",
			"heartbeat_timeout", "http_timeout", "key_unknown", "kicked", "lingered", "max_connections", "max_connections_per_address", "max_connections_per_user", "max_handshakes_per_address", "max_memory", "max_subscribers_per_key", "missed_message", "origin_refused",
			"peer_closed", "resume_failed", "shutdown", "slow", "tls_handshake_failed", "token_refused", "too_long",
			"wrong_node",
		}
		if got := slices.Sorted(maps.Keys(closedCounts(n))); !slices.Equal(got, known) {
			t.Errorf("the reasons to close are %q, want %q", got, known)
		}
		want := closedCounts(n)
		for _, c := range closeScenarios {
			p := c.do(n)
			// The node has sent everything and waits for the peer to close.
			_, _ = io.Copy(io.Discard, p)
			p.Close()
			want[c.reason]++
			var got map[string]int
			testkit.Eventually(t, "a connection closed with reason "+c.reason, func() bool {
				got = closedCounts(n)
				return got[c.reason] >= want[c.reason]
			})
			if !maps.Equal(got, want) {
				t.Errorf("after %s closings are %v, want %v", c.reason, got, want)
			}
		}
	})
}

// closedCounts returns how many connections were closed, by reason.
func closedCounts(n *testkit.Node) map[string]int {
	n.T.Helper()
	counts := map[string]int{}
	for line := range strings.Lines(testkit.DoHTTP(n.T, "GET", n.OpsURL("/metrics"), "").Body) {
		rest, ok := strings.CutPrefix(line, `gopush_connections_closed_total{reason="`)
		if !ok {
			continue
		}
		reason, value, _ := strings.Cut(rest, `"} `)
		count, err := strconv.Atoi(strings.TrimSpace(value))
		if err != nil {
			n.T.Fatalf("%q: %v", line, err)
		}
		counts[reason] = count
	}
	return counts
}

// The metrics count each event exactly once.
func TestMetrics(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-message-bytes", "1000")
	p := n.Subscribe("k", "", "1")
	web := n.SubscribeWS("k", "&ver=1")
	n.Push("k", "1", "?expire=60")
	n.Push("k", "2", "?expire=0")
	for range 2 {
		p.Next()
		web.Next()
	}
	p.Send("h")
	p.Expect("+h\r\n")
	resumed := n.Subscribe("k", "", "1", "0")
	resumed.Next()
	testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/k"), strings.Repeat("x", 1001))
	for name, want := range map[string]float64{
		`gopush_pushes_total{outcome="accepted"}`:                              2,
		`gopush_pushes_stored_total`:                                           1,
		`gopush_deliveries_total`:                                              4,
		`gopush_deliveries_resumed_total`:                                      1,
		`gopush_resumes_total`:                                                 1,
		`gopush_heartbeats_total`:                                              1,
		`gopush_subscriptions_total`:                                           3,
		`gopush_subscribers_total`:                                             3,
		`gopush_keys_subscribed`:                                               1,
		`gopush_inbox_bytes`:                                                   0,
		`gopush_http_requests_total{code="200",route="/v1/push/{key}"}`:        2,
		`gopush_http_requests_total{code="413",route="/v1/push/{key}"}`:        1,
		`gopush_http_refused_total{reason="too_large"}`:                        1,
		`gopush_http_request_seconds_count{route="/v1/push/{key}"}`:            3,
		`gopush_http_request_seconds_bucket{route="/v1/push/{key}",le="+Inf"}`: 3,
	} {
		if got := n.MetricValue(name); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	for _, name := range []string{"go_goroutines", "process_open_fds", "gopush_connections"} {
		if n.MetricValue(name) < 1 {
			t.Errorf("%s is %q", name, n.MetricText(name))
		}
	}
}

// /stat has the types and fields of gopush-cluster.
func TestStat(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--node", "the-node")
	gone := n.Subscribe("gone")
	n.Subscribe("k")
	n.Subscribe("k")
	gone.Close()
	n.Push("k", "1", "?expire=60")
	testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/k"), strings.Repeat("x", 1<<20+1))
	testkit.Eventually(t, "the closed connection is counted", func() bool { return n.MetricValue("gopush_unsubscriptions_total") == 1 })
	for kind, want := range map[string]string{
		"channel":       `{"access":3,"create":2,"current":1,"delete":1}`,
		"channel&key=k": `{"channel":{"conn":2}}`,
		"message":       `{"failed":0,"succeed":1,"total":1}`,
		"connection":    `{"add":3,"current":2,"remove":1}`,
	} {
		if got := compactJSON(n.Stat(kind)); got != want {
			t.Errorf("/stat?type=%s is %s, want %s", kind, got, want)
		}
	}
	for kind, fields := range map[string]string{
		"memory": "alloc total_alloc sys lookups mallocs frees heap_alloc heap_sys heap_idle heap_inuse heap_released heap_objects " +
			"stack_inuse stack_sys mspan_inuse mspan_sys mcache_inuse mcache_sys buckhash_sys next_gc last_gc pause_total_ns pause_ns num_gc enable_gc debug_gc by_size",
		"golang": "compiler arch os max_procs version cgo_call goroutine_num",
		"server": "uptime hostname wd ppid pid pagesize user group",
		"config": "public admin ops store data auth max_stored_per_key",
	} {
		got := n.Stat(kind)
		for name := range strings.FieldsSeq(fields) {
			if _, ok := got[name]; !ok {
				t.Errorf("/stat?type=%s has no %s", kind, name)
			}
		}
	}
	if got := n.Stat("server")["pid"]; got != float64(n.Cmd.Process.Pid) {
		t.Errorf("pid is %v, want %d", got, n.Cmd.Process.Pid)
	}
	if got := n.Stat("config"); got["node"] != "the-node" || got["min_free_bytes"] != 0.0 {
		t.Errorf("config is %v", got)
	}
	for _, query := range []string{"?type=nonsense", ""} {
		if a := testkit.DoHTTP(t, "GET", n.OpsURL("/stat"+query), ""); a.Status != http.StatusNotFound {
			t.Errorf("/stat%s answers %d %s, want 404", query, a.Status, a.Body)
		}
	}
}

func compactJSON(v any) string {
	b, _ := json.Marshal(v)
	return string(b)
}

func TestProfiles(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const secret = "secret-on-the-command-line"
	n := testkit.StartNode(t, "--api-keys", "web:"+secret)
	for path, want := range map[string]string{
		"/debug/pprof/":                  "goroutine",
		"/debug/pprof/goroutine?debug=1": "goroutine profile: total",
		"/debug/pprof/heap?debug=1":      "heap profile:",
		"/debug/pprof/heap":              "\x1f\x8b", // the magic number of gzip
		"/debug/pprof/profile?seconds=1": "\x1f\x8b",
		"/debug/pprof/trace?seconds=1":   "go 1.",
		"/debug/pprof/symbol":            "num_symbols: 1",
	} {
		if a := testkit.DoHTTP(t, "GET", n.OpsURL(path), ""); a.Status != http.StatusOK || !strings.Contains(a.Body, want) {
			t.Errorf("%s answers %d %.100q, want %q in it", path, a.Status, a.Body, want)
		}
	}
	if a := testkit.DoHTTP(t, "GET", n.OpsURL("/debug/pprof/cmdline"), ""); a.Status != http.StatusNotFound || strings.Contains(a.Body, secret) {
		t.Errorf("/debug/pprof/cmdline answers %d %q, want 404: the command line may hold secrets", a.Status, a.Body)
	}
}

// Operators can read and change the log level while the node runs.
func TestLogLevel(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for _, tt := range []struct {
		method, body string
		status       int
		want         string
	}{
		{"GET", "", 200, `{"level":"INFO"}`},
		{"PUT", "debug", 200, `{"level":"DEBUG"}`},
		{"GET", "", 200, `{"level":"DEBUG"}`},
		{"PUT", "loud", 400, "debug, info, warn or error"},
		{"PUT", "Error\n", 200, `{"level":"ERROR"}`},
		{"POST", "info", 405, "GET, PUT"},
	} {
		if a := testkit.DoHTTP(t, tt.method, n.OpsURL("/loglevel"), tt.body); a.Status != tt.status || !strings.Contains(a.Body, tt.want) {
			t.Errorf("%s %q answers %d %s, want %d %s", tt.method, tt.body, a.Status, a.Body, tt.status, tt.want)
		}
		if tt.body == "debug" {
			n.Subscribe(fmt.Sprint("seen at ", tt.body)).Send("x")
			testkit.Eventually(t, "a line at level debug", func() bool { return strings.Contains(n.Stderr.String(), "level=DEBUG") })
		}
	}
}
