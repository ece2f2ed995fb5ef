package test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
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
	forEachCentrifugeServer(t, "", func(t *testing.T, s *centrifugeServer) {
		for _, tt := range []struct{ form, transport string }{{"json", "http_stream"}, {"json", "sse"}, {"protobuf", "http_stream"}} {
			t.Run(tt.transport+"-"+tt.form, func(t *testing.T) {
				t.Parallel()
				c := centrifugeSDKNamed("js-"+tt.form).connect(t, centrifugeRequest{URL: startProxyWithoutWebSockets(t, s.addr), Transports: []string{"websocket", tt.transport}})
				if got := c.next("connected", ""); got.Reason != tt.transport {
					t.Errorf("connected by %s, want %s", got.Reason, tt.transport)
				}
				c.exercise(s, tt.transport+"-"+tt.form)
			})
		}
	})
}

// exercise makes a connected client subscribe, publish, read history and resume, using keys
// derived from name.
func (c *centrifugeClient) exercise(s *centrifugeServer, name string) {
	c.t.Helper()
	key, open := name, "chat:"+name
	c.subscribe(key, open)
	s.pushAll(c.t, key, numberRange(1, 20)...)
	c.expectMessages(key, numberRange(1, 20)...)

	if got := c.ask(centrifugeRequest{Do: "publish", Channel: open, Data: `"🐎"`}); got.Code != 0 {
		c.t.Errorf("publish: %s", got.line)
	}
	if got := c.ask(centrifugeRequest{Do: "publish", Channel: key, Data: "1"}); got.Code != centrifugeNotPermitted {
		c.t.Errorf("publish without permission: %s", got.line)
	}
	if got := c.ask(centrifugeRequest{Do: "history", Channel: key, Limit: 3}); len(got.Publications) != 3 {
		c.t.Errorf("the first three messages: %s", got.line)
	}
	c.expectMessages(open, `"🐎"`)
	c.askHistoryConcurrently(key, 100)

	c.do(centrifugeRequest{Do: "disconnect"})
	c.next("disconnected", "")
	s.pushAll(c.t, key, numberRange(21, 40)...)
	c.do(centrifugeRequest{Do: "reconnect"})
	c.expectMessages(key, numberRange(1, 40)...)
}

// askHistoryConcurrently makes the client send many history requests for key, so that several are
// pending at the server at once. It waits until all are answered.
func (c *centrifugeClient) askHistoryConcurrently(key string, times int) {
	c.t.Helper()
	for range times {
		c.do(centrifugeRequest{Do: "history", Channel: key, Limit: 1})
	}
	for range times {
		if got := c.next("history", ""); len(got.Publications) != 1 {
			c.t.Fatalf("one of %d requests for a message: %s", times, got.line)
		}
	}
}
