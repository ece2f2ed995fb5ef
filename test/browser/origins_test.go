package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// serveEmptyPage serves an empty web page at every path, until the test ends.
func serveEmptyPage(t *testing.T) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<!doctype html><title>An empty page</title>")
	}))
	t.Cleanup(server.Close)
	return server
}

// Any page that is served from this machine can read from a node on loopback. A web site, or a page
// without an origin, can do so only if allowed_origins names it, or the node is explicitly open to
// everybody.
func TestLoopbackNodeAllowsOnlyLocalPages(t *testing.T) {
	forEachBrowser(t, testLoopbackNodeAllowsOnlyLocalPages)
}

func testLoopbackNodeAllowsOnlyLocalPages(t *testing.T, b *browser) {
	server := serveEmptyPage(t)
	file := filepath.Join(t.TempDir(), "page.html")
	testkit.WriteFile(t, file, []byte("<p>A page that was saved."))
	port := server.URL[strings.LastIndex(server.URL, ":"):]
	pages := map[string]string{
		"console": "about:blank", "file": "file://" + file, "address": "http://127.0.0.1" + port + "/", "localhost": "http://localhost" + port + "/",
		"web site": "http://site.example" + port + "/",
	}
	// Use a new tab: after a navigation, about:blank has the origin of the previous page.
	tabs := map[string]*tab{"console": b.newTab(t)}
	for name, page := range pages {
		if tabs[name] == nil {
			tabs[name] = b.browse(t, page)
		}
	}
	for _, tt := range []struct {
		name  string
		flags []string
		reads []string
	}{
		{"by default", nil, []string{"address", "localhost"}},
		{"without an origin", []string{"--allowed-origins", "null,file://"}, []string{"console", "file"}},
		{"allowed", []string{"--allowed-origins", "http://site.example" + port}, []string{"web site"}},
		{"explicitly open", []string{"--public-without-auth"}, []string{"console", "file", "address", "localhost", "web site"}},
	} {
		n := testkit.StartNode(t, tt.flags...)
		n.Push("hello", `"secret"`, "?expire=60")
		for name, page := range pages {
			want := "refused"
			if strings.Contains(" "+strings.Join(tt.reads, " ")+" ", " "+name+" ") {
				want = `"secret"`
			}
			p := tabs[name]
			socket := fmt.Sprintf(`new Promise(done => {
				const ws = new WebSocket("ws://%s/sub?key=hello&heartbeat=60&ver=1&mid=0");
				ws.onmessage = e => e.data.startsWith("{") && done(JSON.stringify(JSON.parse(e.data).msg));
				ws.onerror = () => done("refused");
			})`, n.Public[0])
			if got := p.evaluate(socket); got != want {
				t.Errorf("%s: over WebSocket a page of %s gets %s, want %s", tt.name, page, got, want)
			}
			script := fmt.Sprintf(`new Promise(done => {
				const s = document.createElement("script");
				window.read = answer => done(JSON.stringify(answer.data.msgs[0].msg));
				s.onload = s.onerror = () => done("refused");
				s.src = "http://%s/1/msg/get?k=hello&m=0&cb=read";
				document.documentElement.append(s);
			})`, n.Public[0])
			if got := p.evaluate(script); got != want {
				t.Errorf("%s: through JSONP a page of %s gets %s, want %s", tt.name, page, got, want)
			}
		}
	}
}

// In a DNS rebinding attack, a site's name is made to point to this machine. The request then has
// that name and the node's own port in its Host header, and the node must reject it.
func TestDNSRebindingIsRejected(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		n.Push("k", `"secret"`, "?expire=60")
		_, port, _ := strings.Cut(n.Public[0], ":")
		for host, reads := range map[string]bool{
			// A proxy sends a foreign host name without a port, or with its own port.
			n.Public[0]: true, "localhost:" + port: true, "site.example": true, "site.example:1": true,
			"site.example:" + port: false, "10.0.0.1:" + port: false,
		} {
			// A page can add this header to requests for its own site.
			for _, field := range []string{"", "X-Forwarded-For: 127.0.0.1\r\n"} {
				_, body := testkit.Dial(t, n.Public[0]).RoundTrip("GET /1/msg/get?k=k&m=0 HTTP/1.1\r\nHost: " + host + "\r\n" + field + "\r\n")
				if got, want := strings.Contains(body, "secret"), reads && field == ""; got != want {
					t.Errorf("asked as %s with %q it answers %s, want the message: %v", host, field, body, want)
				}
			}
		}
	})
}
