package browser

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"gopush/internal/admin/admintest"
	"gopush/internal/testkit"
)

// serveTroubledConsole returns the URL of a console that shows a simulated cluster with several
// problems. It forwards other requests, such as pushes, to n.
func serveTroubledConsole(t *testing.T, n *testkit.Node) string {
	t.Helper()
	operators := admintest.TroubledCluster()
	target, err := url.Parse(n.AdminURL(""))
	if err != nil {
		t.Fatal(err)
	}
	rest := &httputil.ReverseProxy{FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Header.Del("Origin")
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := strings.TrimPrefix(r.URL.Path, "/v1/")
		switch first, _, _ := strings.Cut(path, "/"); {
		case r.Method != http.MethodGet:
		case first == "status", first == "stats", first == "connections", first == "users", first == "why", first == "audit", path == "keys", strings.HasSuffix(path, "/connections"), strings.HasSuffix(path, "/groups"),
			strings.HasSuffix(path, "/presence"), strings.HasSuffix(path, "/receipts"), strings.HasSuffix(path, "/webpush"):
			operators.ServeHTTP(w, r)
			return
		}
		rest.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server.URL
}

const markupKey = admintest.MarkupKey
