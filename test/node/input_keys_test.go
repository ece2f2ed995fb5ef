package node

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// decodingProxy starts a proxy that serves the listener at addr below /live. It decodes %2F to a
// slash, as nginx does for a proxy_pass with a path.
func decodingProxy(t *testing.T, addr string) string {
	t.Helper()
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL = &url.URL{Scheme: "http", Host: addr, Path: strings.TrimPrefix(r.In.URL.Path, "/live"), RawQuery: r.In.URL.RawQuery}
	}})
	t.Cleanup(proxy.Close)
	return proxy.URL + "/live"
}

// Keys with slashes work in every path that takes a key, even through a proxy that decodes the
// slashes.
func TestInputKeysWithSlashesBehindAProxy(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token")
	direct := "http://" + n.Admin[0]
	for name, base := range map[string]string{"direct": direct, "proxied": decodingProxy(t, n.Admin[0])} {
		for _, key := range []string{"rooms/17", "a b/c+d", "a/b/messages", "a/100%/b"} {
			path := strings.ReplaceAll(url.PathEscape(key), "+", "%2B")
			want := strconv.Quote(key)
			for _, tt := range []struct{ method, path, body, want string }{
				{"POST", "/v1/push/" + path, `{"a":1}`, `"stored":true`},
				{"GET", "/v1/keys/" + path + "/messages", "", `"payload":{"a":1}`},
				{"DELETE", "/v1/keys/" + path + "/messages", "", `{"deleted":1}`},
				{"POST", "/v1/keys/" + path + "/tokens", `{"token":"t"}`, `"token":"t"`},
				{"DELETE", "/v1/keys/" + path + "/tokens", "", `"revoked":1`},
				{"DELETE", "/v1/keys/" + path + "/connections", "", `{"closed":0}`},
			} {
				if a := testkit.DoHTTP(t, tt.method, base+tt.path, tt.body); a.Status != http.StatusOK || !strings.Contains(a.Body, tt.want) {
					t.Errorf("%s: %s %s = %d %s, want %s", name, tt.method, tt.path, a.Status, a.Body, tt.want)
				}
			}
			if key == "a/b/messages" && name == "proxied" {
				// After the proxy has decoded the slashes, this key's path is the same as the path
				// that lists the messages of the key "a/b".
				continue
			}
			if a := testkit.DoHTTP(t, "GET", base+"/v1/keys/"+path, ""); !strings.Contains(a.Body, `"key":`+want) {
				t.Errorf("%s: GET /v1/keys/%s = %d %s, want the key %s", name, path, a.Status, a.Body, want)
			}
		}
	}
}

// A path with a small mistake gets status 404, and the response says which part is superfluous.
func TestInputPathMistakesAreExplained(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for path, want := range map[string]string{
		"//v1/push/k":           "leave that out",
		"/v1//push/k":           "leave that out",
		"/v1/push/k/":           "slash at its end",
		"/v1/push/a//b":         "leave that out",
		"/gopush/v1/push/k":     "proxy_pass",
		"/v1/push/a/%2E%2E/b":   "no such path",
		"/v1/push/../v1/push/k": "no such path",
	} {
		conn := testkit.Dial(t, n.Admin[0])
		resp, body := conn.RoundTrip("POST " + path + " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx")
		if resp.StatusCode != http.StatusNotFound || !strings.Contains(body, want) {
			t.Errorf("POST %s = %d %s, want 404 and %q", path, resp.StatusCode, body, want)
		}
	}
	// In a path, "+" is a plus sign. In a query, it stands for a space.
	n.Push("%2B49+17%2017", "1", "")
	if a := testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?m=0&k=%2B49%2B17+17"), ""); !strings.Contains(a.Body, `"msg":1`) {
		t.Errorf("stored for +49+17 17: %s, want the message", a.Body)
	}
}
