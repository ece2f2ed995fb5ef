package access

import (
	"net/http"
	"testing"

	"gopush/internal/testkit"
)

// Administrators can subscribe to a key on an admin listener without a token for that key. The
// stream reveals payloads, so it needs an API key with all rights.
func TestWatchAKeyAsAdministrator(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--auth", "token", "--api-keys-on-loopback", "--api-keys", "ops:" + testkit.AdminSecret, "--api-keys-read", "grafana:" + testkit.ReadSecret}, func(t *testing.T, n *testkit.Node) {
		n.PushWithAPIKey(testkit.AdminSecret, "a/b", `"stored"`)
		s := testkit.OpenStream(t, n.Admin[0], "/v1/sub/a%2Fb?after=0", "Accept", "text/event-stream", "Authorization", "Bearer "+testkit.AdminSecret)
		if kind := s.Header.Get("Content-Type"); kind != "text/event-stream" {
			t.Errorf("the type is %q", kind)
		}
		n.PushWithAPIKey(testkit.AdminSecret, "a/b", `"live"`)
		s.ReadStart()
		for _, want := range []string{`"stored"`, `"live"`} {
			s.Line() // Skip the line with the event's ID.
			s.Expect("a/b", want)
		}
		for _, tt := range []struct {
			url    string
			header []string
			status int
		}{
			{n.AdminURL("/v1/sub/k"), nil, http.StatusUnauthorized},
			{n.AdminURL("/v1/sub/k"), []string{"X-API-Key", testkit.ReadSecret}, http.StatusForbidden},
			{n.AdminURL("/v1/sub/k?what=1"), []string{"X-API-Key", testkit.AdminSecret}, http.StatusBadRequest},
			// An API key grants nothing on a public listener.
			{n.PublicURL("/v1/sub/k"), []string{"X-API-Key", testkit.AdminSecret}, http.StatusForbidden},
		} {
			if a := testkit.DoHTTP(t, "GET", tt.url, "", tt.header...); a.Status != tt.status {
				t.Errorf("GET %s with %v: %d %s, want %d", tt.url, tt.header, a.Status, a.Body, tt.status)
			}
		}
	})
}

// Local programs need no API key to watch a key. Pages of web sites are rejected unless
// admin_origins names them, as on all admin paths.
func TestWatchAKeyLocally(t *testing.T) {
	t.Parallel()
	const page = "https://ops.example.com"
	n := testkit.StartNode(t, "--auth", "token", "--admin-origins", page, "--allowed-origins", "https://app.example.com")
	s := testkit.OpenStream(t, n.Admin[0], "/v1/sub/k", "Accept", "text/event-stream", "Origin", page)
	if got := s.Header.Get("Access-Control-Allow-Origin"); got != page {
		t.Errorf("the page may not read: %q", got)
	}
	n.Push("k", "1", "")
	s.ReadStart()
	s.Line()
	s.Expect("k", "1")
	for _, header := range [][]string{{"Origin", "https://app.example.com"}, {"Sec-Fetch-Site", "cross-site"}} {
		if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/sub/k"), "", header...); a.Status != http.StatusForbidden {
			t.Errorf("with %v: %d %s, want 403", header, a.Status, a.Body)
		}
	}
}
