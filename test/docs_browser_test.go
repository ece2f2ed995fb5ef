package test

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"gopush/internal/testenv"
)

// withAddress replaces the default public address in a script of the manual.
func withAddress(t *testing.T, script, addr string) string {
	t.Helper()
	const standard = "127.0.0.1:6969"
	if !strings.Contains(script, standard) {
		t.Fatalf("the script does not connect to %s:\n%s", standard, script)
	}
	return strings.ReplaceAll(script, standard, addr)
}

func TestDocsReadmeInABrowser(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		n := startNode(t)
		n.push("hello", "stored while nobody was connected", "")
		n.push("hello", `{"text":"hi"}`, "")
		p := b.browse(t, "http://"+n.ops[0]+"/readyz") // the page that the README names
		p.paste(withAddress(t, docsBlock(t, "README.md", "js receive"), n.public[0]))
		p.expectPrinted("stored while nobody was connected", `{"text":"hi"}`)
		n.push("hello", "to the page", "")
		p.expectPrinted("to the page")
	})
}

func TestDocsScriptsResumeAfterACrash(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		addr := testenv.FreeAddress(t)
		n := startNode(t, "--public", addr)
		n.push("user-17", `{"text":"hi"}`, "")
		var tabs []*tab
		for _, script := range []string{docsProgram(t, "websocket.js"), docsBlock(t, "docs/start.md", "js events")} {
			p := b.newTab(t)
			p.paste(withAddress(t, script, addr))
			p.expectPrinted(`ID {"text":"hi"}`)
			tabs = append(tabs, p)
		}
		n.restart("--public", addr).push("user-17", "after a crash", "")
		for _, p := range tabs {
			p.expectPrinted("ID after a crash")
		}
	})
}

// The program that sends the token in a header resumes after a crash, and ends when the token is
// revoked.
func TestDocsTokenInAHeader(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		addr := testenv.FreeAddress(t)
		flags := []string{"--auth", "token", "--public", addr}
		n := startNode(t, flags...)
		program := strings.NewReplacer(
			`"TOKEN"`, quoteJS(n.registerToken("user-17", "")),
			"onMessage: (msg, id)", `onRefused: () => console.log("refused"), onMessage: (msg, id)`,
		).Replace(docsProgram(t, "fetch.js"))
		n.push("user-17", "stored", "")
		p := b.newTab(t)
		p.paste(withAddress(t, program, addr))
		p.expectPrinted("ID stored")

		n = n.restart(flags...)
		n.push("user-17", "after a crash", "")
		p.expectPrinted("ID after a crash")
		doHTTP(t, "DELETE", n.adminURL("/v1/keys/user-17/tokens"), "")
		p.expectPrinted("refused")
	})
}

// The manual's EventSource subscribes again at its last position after a proxy has answered 502.
func TestDocsEventSourceReopensAfterAnError(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		n := startNode(t)
		link := newFaultProxy(t, n.public[0])
		var failed atomic.Bool
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: link.addr()})
		proxy.ErrorHandler = func(w http.ResponseWriter, r *http.Request, _ error) {
			w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
			w.WriteHeader(http.StatusBadGateway)
			failed.Store(true)
		}
		n.push("user-17", "before", "")
		p := b.browse(t, serveEmptyPage(t).URL)
		p.paste(withAddress(t, docsBlock(t, "docs/start.md", "js events"), strings.TrimPrefix(serveHandler(t, proxy), "http://")))
		p.expectPrinted("ID before")
		link.cut()
		if !pollBrowser(failed.Load) {
			t.Fatal("the browser did not reconnect")
		}
		n.push("user-17", "missed", "")
		link.release()
		p.expectPrinted("ID missed")
	})
}

// Behind the manual's proxies, a plain EventSource of another origin survives a crash of the node.
func TestDocsProxiesKeepEventSourceAlive(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(*testing.T, string) documentedProxy{"nginx": startDocumentedNginx, "haproxy": startDocumentedHAProxy} {
		t.Run(name, func(t *testing.T) {
			testenv.Program(t, name)
			forEachBrowser(t, func(t *testing.T, b *browser) {
				addr := testenv.FreeAddress(t)
				n := startNode(t, "--public", addr)
				stream := "http://" + run(t, addr).addr + "/v1/sub/k.json"
				p := b.browse(t, serveEmptyPage(t).URL)
				p.paste(`var opened = 0, source = new EventSource(` + quoteJS(stream) + `, {withCredentials: true});
					source.onopen = () => opened++;
					source.addEventListener("position", () => console.log("subscribed"));
					source.onmessage = ({data}) => console.log(JSON.parse(data).msg);`)
				p.expectPrinted("subscribed")

				n.kill()
				cookies := "session=" + strings.Repeat("x", 20<<10)
				if a := doHTTP(t, "GET", stream, "", "Accept", eventStreamType, "Cookie", cookies); a.status != http.StatusOK || a.body != "retry: 2000\n" {
					t.Errorf("without the node, the proxy answers %d %q, want a stream with retry", a.status, a.body)
				}
				p.await(`opened > 1`)
				elsewhere := startNodeIn(t, n.dir) // the browser cannot reach this node
				elsewhere.push("k.json", "missed", "")
				elsewhere.restart("--public", addr)
				p.expectPrinted("subscribed", "missed")
			})
		})
	}
}
