package test

import (
	"net/http"
	"testing"
)

// Administrators can subscribe to a key on an admin listener without a token for that key. The
// stream reveals payloads, so it needs an API key with all rights.
func TestWatchAKeyAsAdministrator(t *testing.T) {
	forEachEngine(t, []string{"--auth", "token", "--api-keys-on-loopback", "--api-keys", "ops:" + adminSecret, "--api-keys-read", "grafana:" + readSecret}, func(t *testing.T, n *node) {
		n.pushWithAPIKey(adminSecret, "a/b", `"stored"`)
		s := openStream(t, n.admin[0], "/v1/sub/a%2Fb?after=0", "Accept", "text/event-stream", "Authorization", "Bearer "+adminSecret)
		if kind := s.header.Get("Content-Type"); kind != "text/event-stream" {
			t.Errorf("the type is %q", kind)
		}
		n.pushWithAPIKey(adminSecret, "a/b", `"live"`)
		s.readStart()
		for _, want := range []string{`"stored"`, `"live"`} {
			s.line() // Skip the line with the event's ID.
			s.expect("a/b", want)
		}
		for _, tt := range []struct {
			url    string
			header []string
			status int
		}{
			{n.adminURL("/v1/sub/k"), nil, http.StatusUnauthorized},
			{n.adminURL("/v1/sub/k"), []string{"X-API-Key", readSecret}, http.StatusForbidden},
			{n.adminURL("/v1/sub/k?what=1"), []string{"X-API-Key", adminSecret}, http.StatusBadRequest},
			// An API key grants nothing on a public listener.
			{n.publicURL("/v1/sub/k"), []string{"X-API-Key", adminSecret}, http.StatusForbidden},
		} {
			if a := doHTTP(t, "GET", tt.url, "", tt.header...); a.status != tt.status {
				t.Errorf("GET %s with %v: %d %s, want %d", tt.url, tt.header, a.status, a.body, tt.status)
			}
		}
	})
}

// Local programs need no API key to watch a key. Pages of web sites are rejected unless
// admin_origins names them, as on all admin paths.
func TestWatchAKeyLocally(t *testing.T) {
	t.Parallel()
	const page = "https://ops.example.com"
	n := startNode(t, "--auth", "token", "--admin-origins", page, "--allowed-origins", "https://app.example.com")
	s := openStream(t, n.admin[0], "/v1/sub/k", "Accept", "text/event-stream", "Origin", page)
	if got := s.header.Get("Access-Control-Allow-Origin"); got != page {
		t.Errorf("the page may not read: %q", got)
	}
	n.push("k", "1", "")
	s.readStart()
	s.line()
	s.expect("k", "1")
	for _, header := range [][]string{{"Origin", "https://app.example.com"}, {"Sec-Fetch-Site", "cross-site"}} {
		if a := doHTTP(t, "GET", n.adminURL("/v1/sub/k"), "", header...); a.status != http.StatusForbidden {
			t.Errorf("with %v: %d %s, want 403", header, a.status, a.body)
		}
	}
}
