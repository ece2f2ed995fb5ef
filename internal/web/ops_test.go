package web_test

import (
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"os/user"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"gopush/internal/message"
	"gopush/internal/web"
)

type fakeStats struct{}

func (fakeStats) Channels() web.ChannelStats {
	return web.ChannelStats{Access: 9, Create: 5, Delete: 2, Current: 3}
}

func (fakeStats) Messages() web.MessageStats       { return web.MessageStats{Succeed: 7, Failed: 2} }
func (fakeStats) Connections() web.ConnectionStats { return web.ConnectionStats{Add: 8, Remove: 3} }
func (fakeStats) Config() map[string]any {
	return map[string]any{"auth": "token", "api_keys": []string{"shop:***"}}
}

func TestStat(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.Stats, n.Started = fakeStats{}, now.Add(-time.Minute)
	h := loopback.ops(n.Config)
	exact := map[string]string{
		"message&key=k1": "{\n    \"failed\": 2,\n    \"succeed\": 7,\n    \"total\": 9\n}",
		"channel":        "{\n    \"access\": 9,\n    \"create\": 5,\n    \"current\": 3,\n    \"delete\": 2\n}",
		"channel&key=k1": "{\n    \"channel\": {\n        \"conn\": 3\n    }\n}",
		"message":        "{\n    \"failed\": 2,\n    \"succeed\": 7,\n    \"total\": 9\n}",
		"connection":     "{\n    \"add\": 8,\n    \"current\": 5,\n    \"remove\": 3\n}",
		"config":         "{\n    \"api_keys\": [\n        \"shop:***\"\n    ],\n    \"auth\": \"token\"\n}",
	}
	for kind, want := range exact {
		wantResponse(t, doRequest(h, "GET", "/stat?type="+kind, ""), "GET /stat?type="+kind, 200, want)
	}
	members := map[string][]string{
		"golang": {"arch", "cgo_call", "compiler", "goroutine_num", "max_procs", "os", "version"},
		"server": {"group", "hostname", "pagesize", "pid", "ppid", "uptime", "user", "wd"},
		"memory": {
			"alloc", "buckhash_sys", "by_size", "debug_gc", "enable_gc", "frees", "heap_alloc", "heap_idle", "heap_inuse", "heap_objects", "heap_released", "heap_sys",
			"last_gc", "lookups", "mallocs", "mcache_inuse", "mcache_sys", "mspan_inuse", "mspan_sys", "next_gc", "num_gc", "pause_ns", "pause_total_ns", "stack_inuse", "stack_sys", "sys", "total_alloc",
		},
	}
	for kind, want := range members {
		w := doRequest(h, "GET", "/stat?type="+kind, "")
		var got map[string]any
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
			t.Fatalf("GET /stat?type=%s = %s: %v", kind, w.Body, err)
		}
		if diff := cmp.Diff(want, slices.Sorted(maps.Keys(got))); diff != "" {
			t.Errorf("GET /stat?type=%s: members (-want +got)\n%s", kind, diff)
		}
		if kind == "server" && got["uptime"] != float64(time.Minute) {
			t.Errorf("uptime = %v, want a minute in nanoseconds", got["uptime"])
		}
	}
	for _, query := range []string{"", "?type=", "?type=nothing", "?type=MEMORY"} {
		wantError(t, doRequest(h, "GET", "/stat"+query, ""), "GET /stat"+query, 404, "not_found", "memory")
	}
	wantError(t, doRequest(h, "GET", "/stat?type=channel&key=a%00", ""), "GET /stat of a bad key", 400, "bad_key")
	n.keys.err = message.ErrUnavailable
	wantError(t, doRequest(h, "GET", "/stat?type=channel&key=k1", ""), "GET /stat with a failing store", 503, "unavailable")
}

func TestStatDescribesTheProcess(t *testing.T) {
	t.Parallel()
	type process struct{ Hostname, Wd, User string }
	var got, want process
	want.Hostname, _ = os.Hostname()
	want.Wd, _ = os.Getwd()
	if u, err := user.Current(); err == nil {
		want.User = u.Uid
	}
	n := newFakeNode()
	n.Stats = fakeStats{}

	w := doRequest(loopback.ops(n.Config), "GET", "/stat?type=server", "")

	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || got != want {
		t.Errorf("GET /stat?type=server = %+v, %v; want %+v", got, err, want)
	}
}

func TestLogLevel(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.Level = new(slog.LevelVar)
	h := loopback.ops(n.Config)
	wantResponse(t, doRequest(h, "GET", "/loglevel", ""), "GET /loglevel", 200, `{"level":"INFO"}`)
	wantResponse(t, doRequest(h, "PUT", "/loglevel", "debug\n"), "PUT /loglevel debug", 200, `{"level":"DEBUG"}`)
	if got := n.Level.Level(); got != slog.LevelDebug {
		t.Errorf("after PUT /loglevel debug the level is %v", got)
	}
	wantError(t, doRequest(h, "PUT", "/loglevel", "loud"), "PUT /loglevel loud", 400, "bad_body", "debug, info, warn or error")
	wantError(t, doRequest(h, "PUT", "/loglevel", strings.Repeat("x", 65)), "PUT /loglevel of 65 bytes", 413, "too_large")
	wantError(t, doRequest(h, "POST", "/loglevel", "debug"), "POST /loglevel", 405, "method", "GET, PUT")
	wantResponse(t, doRequest(h, "GET", "/loglevel", ""), "GET /loglevel", 200, `{"level":"DEBUG"}`)
}

func TestPprof(t *testing.T) {
	t.Parallel()
	h := loopback.ops(newFakeNode().Config)
	for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap?debug=1", "/debug/pprof/goroutine?debug=1", "/debug/pprof/symbol", "/debug/pprof/profile?seconds=1", "/debug/pprof/trace?seconds=0.1"} {
		if w := doRequest(h, "GET", path, ""); w.Code != http.StatusOK || w.Body.Len() == 0 {
			t.Errorf("GET %s = %d with %d bytes, want 200 and some", path, w.Code, w.Body.Len())
		}
	}
	if w := doRequest(h, "POST", "/debug/pprof/symbol", "0x1"); w.Code != http.StatusOK {
		t.Errorf("POST /debug/pprof/symbol = %d, want 200", w.Code)
	}
	if w := doRequest(h, "GET", "/debug/pprof/nothing", ""); w.Code != http.StatusNotFound {
		t.Errorf("GET /debug/pprof/nothing = %d, want 404", w.Code)
	}
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	n := newFakeNode().withAPIKey()
	reg := prometheus.NewRegistry()
	n.Metrics = web.NewMetrics(reg)
	n.MetricsHandler = promhttp.HandlerFor(reg, promhttp.HandlerOpts{})
	admin, public, ops := nonLoopback.admin(n.Config), web.Public(n.Config), loopback.ops(n.Config)
	doRequest(admin, "POST", "/v1/push/k1", "x", "X-API-Key: s3cret")
	doRequest(admin, "POST", "/v1/push/k2", "x", "X-API-Key: s3cret")
	doRequest(admin, "POST", "/v1/push/k3", "x")
	doRequest(admin, "POST", "/v1/push/k3", "x", "X-API-Key: x")
	doRequest(public, "GET", "/1/server/get?k=k1", "")
	doRequest(public, "GET", "/secret/path", "")
	doRequest(public, "POST", "/1/time/get", "")
	text := doRequest(ops, "GET", "/metrics", "").Body.String()
	for _, want := range []string{
		`gopush_http_requests_total{code="200",route="/v1/push/{key}"} 2`,
		`gopush_http_requests_total{code="401",route="/v1/push/{key}"} 2`,
		`gopush_http_requests_total{code="404",route="none"} 1`,
		`gopush_http_request_seconds_count{route="/v1/push/{key}"} 4`,
		`gopush_http_refused_total{reason="api_key_missing"} 1`,
		`gopush_http_refused_total{reason="api_key_wrong"} 1`,
		`gopush_http_refused_total{reason="bad_parameter"} 1`,
		`gopush_http_refused_total{reason="not_found"} 1`,
		`gopush_http_refused_total{reason="method"} 1`,
	} {
		if !strings.Contains(text, want+"\n") {
			t.Errorf("GET /metrics lacks %s in\n%s", want, text)
		}
	}
	if strings.Contains(text, "secret") {
		t.Error("GET /metrics has an unknown path as a label, want routes only")
	}
}
