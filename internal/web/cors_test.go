package web_test

import (
	"net/http"
	"testing"

	"gopush/internal/base/trust"
	"gopush/internal/web"
)

// A browser lets a page read a response only if the response names the page's origin.
func TestCORS(t *testing.T) {
	t.Parallel()
	const shop, office = "https://shop.example", "https://office.example"
	n := newFakeNode()
	n.settings.Pages = trust.OriginPolicy{Allowed: []string{shop}}
	n.settings.AdminOrigins = []string{"HTTPS://Office.example:443/"}
	public, admin, ops := loopback.withCaller(web.Public(n.Config)), loopback.admin(n.Config), loopback.ops(n.Config)
	for _, tt := range []struct {
		name            string
		h               http.Handler
		method, target  string
		origin, allowed string
		status          int
	}{
		{"history", public, "GET", "/1/msg/get?k=k1&m=0", shop, shop, 200},
		{"server address", public, "GET", "/1/server/get?k=k1&p=1", shop, shop, 200},
		{"a preflight, for a token in the headers", public, "OPTIONS", "/1/msg/get?k=k1&m=0", shop, shop, 204},
		// A refused page still gets the CORS headers, so that it can read the reason.
		{"a page that may not read", public, "GET", "/1/msg/get?k=k1&m=0", office, office, 403},
		{"its preflight", public, "OPTIONS", "/1/msg/get?k=k1&m=0", office, office, 403},
		{"a push", admin, "POST", "/v1/push/k1", office, office, 200},
		{"a push by the old path", admin, "POST", "/1/admin/push/private?key=k1&expire=0", office, office, 200},
		{"its preflight, without the API key", admin, "OPTIONS", "/v1/push/k1", office, office, 204},
		{"a refusal", admin, "GET", "/v1/keys/%00", office, office, 400},
		{"a push of another page", admin, "POST", "/v1/push/k1", shop, "", 403},
		{"its preflight", admin, "OPTIONS", "/v1/push/k1", shop, "", 403},
		{"health", ops, "GET", "/readyz", office, office, 200},
		{"health, for another page", ops, "GET", "/readyz", shop, "", 200},
		{"a program", public, "GET", "/1/time/get", "", "", 200},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			headers := []string{"Access-Control-Request-Headers: authorization"}
			if tt.origin != "" {
				headers = append(headers, "Origin: "+tt.origin)
			}
			w := doRequest(tt.h, tt.method, tt.target, "1", headers...)
			if got := w.Header().Get("Access-Control-Allow-Origin"); w.Code != tt.status || got != tt.allowed {
				t.Errorf("%s %s of %q = %d %s for the origin %q, want %d for %q", tt.method, tt.target, tt.origin, w.Code, w.Body, got, tt.status, tt.allowed)
			}
			if got := w.Header().Get("Access-Control-Allow-Headers"); (got == "authorization") != (w.Code == 204) {
				t.Errorf("%s %s = %d allows the headers %q", tt.method, tt.target, w.Code, got)
			}
		})
	}
}

// A proxy may remove Origin from a preflight request, which must not subscribe then.
func TestOptionsWithoutOriginDoesNotOpenStream(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.Streams = []web.Route{{Pattern: "GET /events", Serve: func(http.ResponseWriter, *http.Request) error { return nil }}}
	if w := doRequest(web.Public(n.Config), "OPTIONS", "/events", ""); w.Code != http.StatusNoContent {
		t.Errorf("OPTIONS /events = %d, want 204", w.Code)
	}
}

func TestPreflightOfStreamRefusesOtherPage(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.settings.Pages = trust.OriginPolicy{Allowed: []string{"https://shop.example"}}
	n.Streams = []web.Route{{Pattern: "GET /events", Serve: func(http.ResponseWriter, *http.Request) error { return nil }}}
	refusals := 0
	n.OnOriginRefused = func(*http.Request) { refusals++ }

	w := doRequest(web.Public(n.Config), "OPTIONS", "/events", "", "Origin: https://office.example")

	wantError(t, w, "OPTIONS /events", 403, "origin")
	if refusals != 1 {
		t.Errorf("the node has learned of %d refusals, want 1", refusals)
	}
}
