package web_test

import (
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"gopush/internal/access/auditlog"
	"gopush/internal/web"
)

// withConsole returns an admin listener with the console.
func (n *fakeNode) withConsole(d listenerAddress, s web.ConsoleSettings) http.Handler {
	h := d.admin(n.Config)
	h.handler.ServeConsole(s)
	return h
}

// Anyone may load the console, because it contains no data. Its API requests need an API key.
func TestConsoleLoadsWithoutAPIKey(t *testing.T) {
	t.Parallel()
	h := newFakeNode().withAPIKey().withConsole(nonLoopback, web.ConsoleSettings{ClientURL: func() string { return `http://a"b<c:1` }, NeedsToken: true})
	page := doRequest(h, "GET", "/", "", "From: 192.0.2.1:5")
	if page.Code != 200 || !strings.Contains(page.Body.String(), `data-clients="http://a&#34;b&lt;c:1" data-auth="token"`) {
		t.Errorf("GET / = %d %s, want the page with the addresses of clients", page.Code, page.Body)
	}
	if w := doRequest(h, "GET", "/v1/me", "", "From: 192.0.2.1:5"); w.Code != 401 {
		t.Errorf("GET /v1/me without an API key = %d, want 401", w.Code)
	}
	for _, target := range regexp.MustCompile(`(?:src|href)="([^"#]+)"`).FindAllStringSubmatch(page.Body.String(), -1) {
		if strings.HasPrefix(target[1], "/") {
			t.Errorf("%s is not relative, so it does not load below a path prefix", target[1])
		}
		target[1] = "/" + target[1]
		w := doRequest(h, "GET", target[1], "", "From: 192.0.2.1:5")
		if w.Code != 200 || w.Header().Get("X-Content-Type-Options") != "nosniff" || w.Header().Get("Content-Type") == "" {
			t.Errorf("GET %s = %d with %v", target[1], w.Code, w.Header())
		}
		if again := doRequest(h, "GET", target[1], "", "If-None-Match: "+w.Header().Get("ETag")); again.Code != 304 {
			t.Errorf("GET %s again = %d, want 304: it has not changed", target[1], again.Code)
		}
	}
	wantError(t, doRequest(h, "GET", "/console/none.js", ""), "GET /console/none.js", 404, "not_found")
	wantError(t, doRequest(loopback.admin(newFakeNode().Config), "GET", "/", ""), "GET / without the console", 404, "not_found")
}

// The Content-Security-Policy forbids everything that the console does not need.
func TestConsolePolicy(t *testing.T) {
	t.Parallel()
	h := newFakeNode().withConsole(loopback, web.ConsoleSettings{ClientURL: func() string { return "" }})
	policy := doRequest(h, "GET", "/", "").Header().Get("Content-Security-Policy")
	for _, rule := range []string{"default-src 'none'", "script-src 'self'", "connect-src 'self'", "frame-ancestors 'none'", "form-action 'none'", "base-uri 'none'", "require-trusted-types-for 'script'", "trusted-types 'none'"} {
		if !strings.Contains(policy, rule) {
			t.Errorf("the policy lacks %s: %s", rule, policy)
		}
	}
	for _, weak := range []string{"unsafe", "http:", "https:", "data:", "*"} {
		if strings.Contains(policy, weak) {
			t.Errorf("the policy has %s: %s", weak, policy)
		}
	}
}

func TestConsoleReachesKeysOfDots(t *testing.T) {
	t.Parallel()
	h := loopback.admin(newFakeNode().Config)
	for _, tt := range []struct{ segment, header, key string }{
		{"...", "Gopush-Console: 1", "."},
		{"....", "Gopush-Console: 1", ".."},
		{".....", "Gopush-Console: 1", "..."},
		{"...a", "Gopush-Console: 1", "...a"},
		{"...", "Accept: */*", "..."},
	} {
		if got := doRequest(h, "GET", "/v1/keys/"+tt.segment, "", tt.header).Body.String(); !strings.Contains(got, `"key":"`+tt.key+`"`) {
			t.Errorf("GET /v1/keys/%s with %s = %s, want the key %q", tt.segment, tt.header, got, tt.key)
		}
	}
}

// The console must stay small, because operators also load it over slow connections.
func TestConsoleIsSmall(t *testing.T) {
	t.Parallel()
	size := int64(0)
	err := fs.WalkDir(os.DirFS("console"), ".", func(_ string, file fs.DirEntry, err error) error {
		if err != nil || file.IsDir() {
			return err
		}
		info, err := file.Info()
		size += info.Size()
		return err
	})
	if maxBytes := int64(200_000); err != nil || size > maxBytes {
		t.Errorf("the files of the console have %d bytes (%v), at most %d are allowed", size, err, maxBytes)
	}
}

func TestPublicConsoleRedirectsOnlyReads(t *testing.T) {
	t.Parallel()
	h := web.PublicConsole(newFakeNode().Config, nil, http.NotFoundHandler())
	for method, want := range map[string]int{"GET": 302, "HEAD": 302, "POST": 404} {
		w := doRequest(h, method, "/console", "")
		if to := w.Header().Get("Location"); w.Code != want || (to == "./console/") != (want == 302) {
			t.Errorf("%s /console = %d to %q, want %d", method, w.Code, to, want)
		}
	}
}

func TestPushIsAuditedOnlyIfItComesFromTheConsole(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]bool{"Gopush-Console: 1": true, "User-Agent: curl": false} {
		n := newFakeNode()
		doRequest(loopback.admin(n.Config), "POST", "/v1/push/k", "1", header)
		if log := n.log.String(); strings.Contains(log, "push a message") != want {
			t.Errorf("after a push with %s, the log is %q; want an entry: %v", header, log, want)
		}
	}
}

func TestRepeatedPushIsAuditedOnceWithTheNameOfItsAPIKey(t *testing.T) {
	t.Parallel()
	n := newFakeNode().withAPIKey()
	var authors []string
	n.RecordAction = func(a auditlog.Action) { authors = append(authors, a.By) }
	for range 2 {
		doRequest(loopback.admin(n.Config), "POST", "/v1/push/k", "1", "Gopush-Console: 1", "X-API-Key: s3cret", "Idempotency-Key: a")
	}
	if len(authors) != 1 || authors[0] != "shop" {
		t.Errorf("the audit log has entries by %q, want one by shop", authors)
	}
}
