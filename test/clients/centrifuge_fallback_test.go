package clients

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// startProxyWithoutWebSockets returns the address of a proxy in front of addr that does not let
// WebSockets through.
func startProxyWithoutWebSockets(t *testing.T, addr string) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	proxy.FlushInterval = -1
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "" {
			http.Error(w, "no WebSockets here", http.StatusForbidden)
			return
		}
		r.Header["X-Forwarded-For"] = nil // The node admits only local clients without a token.
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return strings.TrimPrefix(server.URL, "http://")
}

// If WebSockets are blocked, centrifuge-js falls back to another transport, and all features still
// work.
func TestCentrifugeFallbacks(t *testing.T) {
	forEachCentrifugeServer(t, "", func(t *testing.T, s *testkit.CentrifugeServer) {
		for _, tt := range []struct{ form, transport string }{{"json", "http_stream"}, {"json", "sse"}, {"protobuf", "http_stream"}} {
			t.Run(tt.transport+"-"+tt.form, func(t *testing.T) {
				t.Parallel()
				c := testkit.CentrifugeSDKNamed("js-"+tt.form).Connect(t, testkit.CentrifugeRequest{URL: startProxyWithoutWebSockets(t, s.Addr), Transports: []string{"websocket", tt.transport}})
				if got := c.Next("connected", ""); got.Reason != tt.transport {
					t.Errorf("connected by %s, want %s", got.Reason, tt.transport)
				}
				c.Exercise(s, tt.transport+"-"+tt.form)
			})
		}
	})
}
