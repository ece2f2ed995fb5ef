package clients

import (
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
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

func TestEmulationNeedsTheSecretOfAnHTTPConnection(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	testkit.ConnectWire(t, n, `{}`)
	testkit.OpenStream(t, n.Public[0], "/v1/sub/k")
	events := testkit.OpenStream(t, n.Public[0], "/connection/sse?cf_connect="+url.QueryEscape(`{"id":1,"connect":{}}`))
	emulate := func(session string) int {
		return testkit.DoHTTP(t, "POST", n.PublicURL("/emulation"), `{"session":"`+session+`","data":"{}"}`).Status
	}

	_, rest, _ := strings.Cut(events.Line(), `"session":"`)
	session, _, _ := strings.Cut(rest, `"`)
	if got := emulate(session); got != http.StatusNoContent {
		t.Fatalf("the session %q gets the status %d, want 204", session, got)
	}

	// A session is the number of a connection, followed by its secret.
	for _, c := range n.Connections("", "").Connections {
		number, err := strconv.ParseUint(c.ID[strings.LastIndex(c.ID, "-")+1:], 36, 64)
		if err != nil {
			t.Fatal(err)
		}
		wrong := append(binary.BigEndian.AppendUint64(nil, number), make([]byte, 16)...)
		if got := emulate(base64.RawURLEncoding.EncodeToString(wrong)); got != http.StatusNotFound {
			t.Errorf("a wrong secret for a connection of %s gets the status %d, want 404", c.Speaks, got)
		}
	}
}
