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
	forEachCentrifugeServer(t, "", func(t *testing.T, s *CentrifugeServer) {
		for _, tt := range []struct{ form, transport string }{{"json", "http_stream"}, {"json", "sse"}, {"protobuf", "http_stream"}} {
			t.Run(tt.transport+"-"+tt.form, func(t *testing.T) {
				t.Parallel()
				c := CentrifugeSDKNamed("js-"+tt.form).Connect(t, CentrifugeRequest{URL: startProxyWithoutWebSockets(t, s.Addr), Transports: []string{"websocket", tt.transport}})
				if got := c.Next("connected", ""); got.Reason != tt.transport {
					t.Errorf("connected by %s, want %s", got.Reason, tt.transport)
				}
				c.Exercise(s, tt.transport+"-"+tt.form)
			})
		}
	})
}

// Exercise makes a connected client subscribe, publish, read history and resume, using keys
// derived from name.
func (c *CentrifugeClient) Exercise(s *CentrifugeServer, name string) {
	c.T.Helper()
	key, open := name, "chat:"+name
	c.Subscribe(key, open)
	s.PushAll(c.T, key, NumberRange(1, 20)...)
	c.ExpectMessages(key, NumberRange(1, 20)...)

	if got := c.Ask(CentrifugeRequest{Do: "publish", Channel: open, Data: `"🐎"`}); got.Code != 0 {
		c.T.Errorf("publish: %s", got.Line)
	}
	if got := c.Ask(CentrifugeRequest{Do: "publish", Channel: key, Data: "1"}); got.Code != CentrifugeNotPermitted {
		c.T.Errorf("publish without permission: %s", got.Line)
	}
	if got := c.Ask(CentrifugeRequest{Do: "history", Channel: key, Limit: 3}); len(got.Publications) != 3 {
		c.T.Errorf("the first three messages: %s", got.Line)
	}
	c.ExpectMessages(open, `"🐎"`)
	c.askHistoryConcurrently(key, 100)

	c.Do(CentrifugeRequest{Do: "disconnect"})
	c.Next("disconnected", "")
	s.PushAll(c.T, key, NumberRange(21, 40)...)
	c.Do(CentrifugeRequest{Do: "reconnect"})
	c.ExpectMessages(key, NumberRange(1, 40)...)
}

// askHistoryConcurrently makes the client send many history requests for key, so that several are
// pending at the server at once. It waits until all are answered.
func (c *CentrifugeClient) askHistoryConcurrently(key string, times int) {
	c.T.Helper()
	for range times {
		c.Do(CentrifugeRequest{Do: "history", Channel: key, Limit: 1})
	}
	for range times {
		if got := c.Next("history", ""); len(got.Publications) != 1 {
			c.T.Fatalf("one of %d requests for a message: %s", times, got.Line)
		}
	}
}
