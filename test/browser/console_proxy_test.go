package browser

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const consoleSecret = "a-secret-of-ops"

// signIn enters the API key.
func (p *tab) signIn() {
	p.t.Helper()
	p.fill("#secret", consoleSecret)
	p.press("Enter")
	p.awaitText("#me", "ops")
}

// pushAndReceive pushes a message from the screen that the console shows for a new node, and waits
// until the message arrives. This makes the page send a POST request and read a stream.
func (p *tab) pushAndReceive() {
	p.t.Helper()
	p.awaitText(".inbox", "Listening")
	p.click("Push")
	p.awaitText(".inbox", `{"text":"Hello"}`)
}

// prefixProxy returns a proxy for n's admin listener. It removes the path prefix /gopush, with or
// without a trailing slash, and rewrites the Host header. The function "change" can then modify the
// forwarded request.
func prefixProxy(n *testkit.Node, change func(*httputil.ProxyRequest)) http.Handler {
	return http.StripPrefix("/push-console", &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Path = cmp.Or(r.Out.URL.Path, "/")
			r.SetURL(&url.URL{Scheme: "http", Host: n.Admin[0]})
			change(r)
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
}

// serveHandler serves h until the test ends, and returns its URL. When the test ends, it closes
// open streams instead of waiting for them.
func serveHandler(t *testing.T, h http.Handler) string {
	t.Helper()
	server := httptest.NewServer(h)
	t.Cleanup(func() { server.Config.Close() })
	return server.URL
}

// The console works behind the manual's nginx with Basic authentication, and reports when the proxy
// answers in place of the node.
func consoleBehindNginx(t *testing.T, b *browser) {
	testenv.Program(t, "nginx")
	n := testkit.StartNode(t, "--api-keys", "ops:"+consoleSecret)
	dir, addr := t.TempDir(), testenv.FreeAddress(t)
	users := filepath.Join(dir, "users")
	testkit.WriteFile(t, users, []byte("ada:{PLAIN}password\n"))
	location := strings.ReplaceAll(testkit.DocsBlock(t, "docs/operate/console.md", "nginx console"), "127.0.0.1:6970", n.Admin[0])
	testkit.RunNginx(t, dir, "access_log off; server { listen "+addr+"; auth_basic tools; auth_basic_user_file "+users+";\n"+location+"}\n", addr)

	p := b.newConsoleTab(t)
	p.navigate("http://ada:password@" + addr + "/push-console/") // the browser remembers the password
	p.awaitText("main", "This listener needs an API key")
	// The node's refusals must not make the browser forget the proxy's password.
	p.fill("#secret", "wrong")
	p.press("Enter")
	p.awaitText("main", "No API key of this node has this secret.")
	p.signIn()
	p.pushAndReceive()
	if sample := p.codeSample("Push from your backend", "curl"); !strings.Contains(sample, "http://"+addr+"/push-console/v1/push/demo") {
		t.Errorf("the sample does not use the prefix:\n%s", sample)
	}
	n.Kill()
	p.awaitText("#link", "No response for")
}

// A proxy that sends X-Forwarded-For does not report the client's port.
func TestConsoleOmitsUnknownPorts(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		n := testkit.StartNode(t, "--trusted-proxies", "127.0.0.1/32")
		n.SubscribeWS("k", "", "X-Forwarded-For: 203.0.113.7")
		n.SubscribeWS("k", "", "X-Forwarded-For: 2001:db8::7")
		p := b.openConsoleTab(t, n.AdminURL("/#/connections"))
		p.await(`["203.0.113.7", "2001:db8::7"].every(ip => [...document.querySelectorAll("td")].some(td => td.textContent === ip))`)
	})
}

// The console works behind a proxy that needs large cookies and sends its own Authorization header.
// It also works if the user omits the trailing slash of its URL.
func consoleBehindSingleSignOn(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--api-keys", "ops:"+consoleSecret)
	proxy := prefixProxy(n, func(r *httputil.ProxyRequest) {
		r.SetXForwarded()
		r.Out.Header.Set("Authorization", "Bearer "+strings.Repeat("identity", 300))
	})
	var expired atomic.Bool
	site := serveHandler(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/login":
			for _, name := range []string{"a", "b", "c", "d"} {
				http.SetCookie(w, &http.Cookie{Name: name, Value: strings.Repeat("x", 4000)})
			}
			http.Redirect(w, r, "/push-console", http.StatusFound)
		case len(r.Cookies()) != 4 || expired.Load():
			http.Redirect(w, r, "/login", http.StatusFound)
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	p := b.newConsoleTab(t)
	p.evaluate(`location.href = ` + quoteJS(site+"/push-console"))
	p.awaitText("main", "This listener needs an API key")
	p.signIn()
	p.pushAndReceive()

	expired.Store(true)
	p.click("Push")
	p.awaitText("#toast", "reload the page to sign in again")
}

// Behind a local proxy that adds no forwarding header, the console needs no API key, even if the
// proxy rewrites the Host header.
func consoleWithRewrittenHost(t *testing.T, b *browser) {
	base := serveHandler(t, prefixProxy(testkit.StartNode(t), func(*httputil.ProxyRequest) {})) + "/push-console"
	p := b.openConsoleTab(t, base+"/")
	p.pushAndReceive()
	p.expectClean(base)
}
