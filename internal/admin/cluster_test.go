package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/base/trust"
	"gopush/internal/web"
)

// fakeCluster is a fake cluster of n1, the answering node, and n2. n1 owns k1, n2 owns k2, and
// other keys have no owner.
type fakeCluster struct {
	view        ClusterView
	hadDeadline bool // the context of the last call of View had a deadline within two seconds
}

func (c *fakeCluster) View(ctx context.Context) ClusterView {
	end, ok := ctx.Deadline()
	c.hadDeadline = ok && time.Until(end) <= 2*time.Second
	return c.view
}

func (c *fakeCluster) Owner(key string) (string, ClusterMember, bool) {
	switch key {
	case "k1":
		return "n1", ClusterMember{Self: true, Admin: []string{"10.0.0.1:6970"}}, true
	case "k2":
		return "n2", ClusterMember{Admin: []string{"10.0.0.2:6970"}, TCP: []string{"10.0.0.2:6969"}, WS: []string{"push:80", "10.0.0.2:6969"}}, true
	}
	return "", ClusterMember{}, false
}

func (*fakeCluster) Reach() Reach { return Reach{} }

func TestCluster(t *testing.T) {
	t.Parallel()
	c := &fakeCluster{view: ClusterView{
		Self: "n1", Relay: true, RingChanges: 3, Registry: ClusterRegistry{Kind: "zookeeper", Error: "not since 12:00:00: connection refused"},
		Nodes: []ClusterNode{
			{Name: "n1", Weight: 1, Share: 0.5, Self: true, Admin: []string{"10.0.0.1:6970"}, ClusterCounts: &ClusterCounts{Connections: 4, Subscriptions: 3, Keys: 2}},
			{Name: "n2", Weight: 2, Share: 0.25, Link: &ClusterLink{Up: true, Follows: 2, LagSeconds: 0.0012}, ClusterCounts: &ClusterCounts{Relays: 1}},
			{Name: "n3", Weight: 1, Share: 0.25, Link: &ClusterLink{Error: "dial: refused"}},
		},
	}}
	cfg := clusterRoutes(c)
	w := doRequest(fromLoopback(cfg), "GET", "/v1/cluster")
	wantResponse(t, w, "GET /v1/cluster", http.StatusOK, `{"self":"n1","relay":true,"ring_changes":3,`+
		`"registry":{"kind":"zookeeper","healthy":false,"error":"not since 12:00:00: connection refused"},"nodes":[`+
		`{"name":"n1","weight":1,"share":0.5,"self":true,"admin":["10.0.0.1:6970"],"tcp":[],"ws":[],"connections":4,"subscriptions":3,"keys":2,"relays":0},`+
		`{"name":"n2","weight":2,"share":0.25,"self":false,"admin":[],"tcp":[],"ws":[],"connections":0,"subscriptions":0,"keys":0,"relays":1,`+
		`"link":{"up":true,"follows":2,"lag_seconds":0.0012}},`+
		`{"name":"n3","weight":1,"share":0.25,"self":false,"admin":[],"tcp":[],"ws":[],"link":{"up":false,"error":"dial: refused","follows":0,"lag_seconds":0}}]}`)
	if !c.hadDeadline {
		t.Error("GET /v1/cluster gave the other nodes more than two seconds")
	}
	if c.view.Nodes[1].Admin != nil {
		t.Error("GET /v1/cluster changed what View returned")
	}
}

func TestClusterWithoutNodes(t *testing.T) {
	t.Parallel()
	cfg := clusterRoutes(&fakeCluster{view: ClusterView{Self: "n1", Registry: ClusterRegistry{Kind: "etcd", Healthy: true}}})
	w := doRequest(fromLoopback(cfg), "GET", "/v1/cluster")
	wantResponse(t, w, "GET /v1/cluster", http.StatusOK, `{"self":"n1","relay":false,"ring_changes":0,"registry":{"kind":"etcd","healthy":true},"nodes":[]}`)
}

func TestOwner(t *testing.T) {
	t.Parallel()
	cfg := clusterRoutes(&fakeCluster{})
	h := fromLoopback(cfg)
	for target, want := range map[string]string{
		"/v1/cluster/owner?key=k1": `{"key":"k1","node":"n1","self":true,"admin":["10.0.0.1:6970"],"tcp":[],"ws":[]}`,
		"/v1/cluster/owner?key=k2": `{"key":"k2","node":"n2","self":false,"admin":["10.0.0.2:6970"],"tcp":["10.0.0.2:6969"],"ws":["push:80","10.0.0.2:6969"]}`,
	} {
		wantResponse(t, doRequest(h, "GET", target), "GET "+target, http.StatusOK, want)
	}
	for target, code := range map[string]string{
		"/v1/cluster/owner": "bad_key",
		"/v1/cluster/owner?key=" + url.QueryEscape("a\n"): "bad_key",
		"/v1/cluster/owner?k=k1":                          "bad_parameter",
		"/v1/cluster/owner?key=k1&key=k2":                 "bad_parameter",
		"/v1/cluster?x=1":                                 "bad_parameter",
	} {
		wantError(t, doRequest(h, "GET", target), "GET "+target, http.StatusBadRequest, code)
	}
	w := doRequest(h, "GET", "/v1/cluster/owner?key=k3")
	wantError(t, w, "GET of a key without an owner", http.StatusServiceUnavailable, "no_node", "none has joined")
}

func TestSingleNodeReportsNoCluster(t *testing.T) {
	t.Parallel()
	h := fromLoopback(clusterRoutes(nil))
	for _, target := range []string{"/v1/cluster", "/v1/cluster/owner?key=k1"} {
		wantError(t, doRequest(h, "GET", target), "GET "+target, http.StatusNotFound, "no_cluster", "cluster.registry")
	}
}

func TestClusterNeedsAnAPIKeyAndIsNotPublic(t *testing.T) {
	t.Parallel()
	cfg := clusterRoutes(&fakeCluster{})
	for _, target := range []string{"/v1/cluster", "/v1/cluster/owner?key=k1"} {
		wantError(t, doRequest(web.Admin(cfg), "GET", target), "GET "+target+" without a key", http.StatusUnauthorized, "api_key_missing")
		wantError(t, doRequest(web.Public(cfg), "GET", target), "GET "+target+" on a public listener", http.StatusNotFound, "not_found")
		wantError(t, doRequest(fromLoopback(cfg), "POST", target), "POST "+target, http.StatusMethodNotAllowed, "method")
	}
}

// clusterRoutes returns a configuration with an API key and the routes that describe source.
func clusterRoutes(source Cluster) web.Config {
	info := clusterInfo{&Config{Settings: func() Settings { return Settings{MaxKeyBytes: 255} }, Cluster: source}}
	settings := &web.Settings{HadAPIKeys: true, APIKeys: auth.NewAPIKeys(map[string]string{"shop": "s3cret"})}
	return web.Config{Routes: info.routes(), Settings: func() *web.Settings { return settings }}
}

// fromLoopback returns the handler of an admin listener whose callers are local programs.
func fromLoopback(cfg web.Config) http.Handler {
	h, loopback := web.Admin(cfg), netip.MustParseAddr("127.0.0.1")
	local := new(trust.Rule).Classify(trust.Connection{Listener: loopback, Peer: loopback})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r.WithContext(trust.NewContext(r.Context(), local)))
	})
}

func doRequest(h http.Handler, method, target string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, target, nil)
	r.Host, r.RemoteAddr = "127.0.0.1:6970", "127.0.0.1:5"
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// wantResponse checks the status, the body and the Content-Length header of a response.
func wantResponse(t *testing.T, w *httptest.ResponseRecorder, what string, status int, body string) {
	t.Helper()
	if w.Code != status || w.Body.String() != body {
		t.Errorf("%s = %d %s\nwant %d %s", what, w.Code, w.Body, status, body)
	}
	if got := w.Header().Get("Content-Length"); got != fmt.Sprint(w.Body.Len()) {
		t.Errorf("%s: Content-Length %q, want %d", what, got, w.Body.Len())
	}
}

// wantError checks the status and the code of a v1 error response, and that its message contains
// each of the given words.
func wantError(t *testing.T, w *httptest.ResponseRecorder, what string, status int, code string, words ...string) {
	t.Helper()
	body := w.Body.String()
	if w.Code != status || !strings.HasPrefix(body, `{"error":{"code":"`+code+`","message":"`) {
		t.Errorf("%s = %d %s\nwant %d with code %q", what, w.Code, body, status, code)
	}
	for _, word := range words {
		if !strings.Contains(body, word) {
			t.Errorf("%s = %s\nwant it to say %q", what, body, word)
		}
	}
}
