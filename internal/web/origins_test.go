package web_test

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/base/trust"
	"gopush/internal/web"
)

// A loopback listener refuses a page that reaches it under the name of another site.
func TestDNSRebinding(t *testing.T) {
	t.Parallel()
	const (
		history = "/1/msg/get?k=k1&m=0"
		foreign = "Host: evil.example:6969"
		proxied = "X-Forwarded-For: 192.0.2.1"
		ownPage = "Sec-Fetch-Site: same-origin"
	)
	tcp := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 6969}
	for _, tt := range []struct {
		name      string
		listener  net.Addr
		target    string
		headers   []string
		isRefused bool
	}{
		{"a foreign name", tcp, history, []string{foreign}, true},
		{"the port of a local proxy", tcp, history, []string{"Host: other.example:8080"}, false},
		{"a client on another machine", tcp, history, []string{foreign, "From: 192.0.2.1:5"}, false},
		{"a listener without a port", &net.UnixAddr{}, history, []string{foreign}, false},
		{"a name of the node's certificate", tcp, history, []string{"Host: push.example:6969"}, false},
		{"the name of an allowed site", tcp, history, []string{"Host: shop.example:6969"}, false},
		{"a page that claims a proxy", tcp, "/sub", []string{foreign, "Origin: http://evil.example:6969", proxied}, true},
		{"a page that the gateway refuses", tcp, "/sub", []string{foreign, "Origin: http://evil.example:6969"}, false},
		{"a page under an allowed name", tcp, "/sub", []string{"Host: push.example:6969", ownPage}, false},
		{"a page without a referrer", tcp, "/sub", []string{foreign, ownPage}, true},
		{"a page with a referrer that is no URL", tcp, "/sub", []string{foreign, ownPage, "Referer: http://%zz"}, true},
		{"a proxy's page without a referrer", tcp, "/sub", []string{foreign, ownPage, proxied}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newFakeNode()
			n.settings.Domains = []string{"push.example"}
			n.settings.Pages = trust.OriginPolicy{Allowed: []string{"http://shop.example:6969"}}
			n.Subscribe = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
			h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				web.Public(n.Config).ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, tt.listener)))
			})

			w := doRequest(loopback.withCaller(h), "GET", tt.target, "", tt.headers...)

			isRefused := strings.Contains(w.Body.String()+w.Header().Get("Gopush-Reason"), "allowed_hosts")
			if isRefused != tt.isRefused || !isRefused && w.Code != 200 {
				t.Errorf("GET %s with %q = %d %s, want a refusal of the host: %v", tt.target, tt.headers, w.Code, w.Body, tt.isRefused)
			}
		})
	}
}
