package browser

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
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

func TestDocsFirstMessageInABrowser(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		n := testkit.StartNode(t)
		n.Push("hello", "stored while nobody was connected", "")
		n.Push("hello", `{"text":"hi"}`, "")
		p := b.browse(t, "http://"+n.Ops[0]+"/readyz") // the manual tells users to open this page
		p.paste(withAddress(t, testkit.DocsBlock(t, "docs/start/first-message.md", "js receive"), n.Public[0]))
		p.expectPrinted("stored while nobody was connected", `{"text":"hi"}`)
		n.Push("hello", "to the page", "")
		p.expectPrinted("to the page")
	})
}

func TestDocsScriptsResumeAfterACrash(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		addr := testenv.FreeAddress(t)
		n := testkit.StartNode(t, "--public", addr)
		n.Push("scores:final", `{"text":"hi"}`, "")
		var tabs []*tab
		for _, script := range []string{docsProgram(t, "websocket.js"), testkit.DocsBlock(t, "docs/start/clients.md", "js events")} {
			p := b.browse(t, serveEmptyPage(t).URL)
			p.paste(withAddress(t, script, addr))
			p.expectPrinted(`ID {"text":"hi"}`)
			tabs = append(tabs, p)
		}
		n.Restart("--public", addr).Push("scores:final", "after a crash", "")
		for _, p := range tabs {
			p.expectPrinted("ID after a crash")
		}
	})
}

// The node repeats a gap notice until a message follows, but the app must load its state only once.
func TestDocsScriptsReportAGapOnce(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const key = "scores:final"
		n := testkit.StartNode(t)
		ids := n.PushNumbered(key, 2, "")
		n.DeleteMessages(key, ids...)
		changes := strings.NewReplacer(
			"onMessage: (msg, id)", fmt.Sprintf(`last: %d, onGap: () => console.log("gap"), onMessage: (msg, id)`, ids[0]),
			"after=0", fmt.Sprint("after=", ids[0]),
			"missed messages have expired: load the current state from your backend", "gap",
		)
		var tabs []*tab
		for _, script := range []string{docsProgram(t, "websocket.js"), docsProgram(t, "fetch.js"), testkit.DocsBlock(t, "docs/start/clients.md", "js events")} {
			p := b.browse(t, serveEmptyPage(t).URL)
			p.paste(withAddress(t, changes.Replace(script), n.Public[0]))
			p.expectPrinted("gap")
			tabs = append(tabs, p)
		}

		testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/"+key+"/connections"), "")
		testkit.Eventually(t, "all scripts get the notice again", func() bool { return n.MetricValue("gopush_resume_gaps_total") >= 6 })
		n.Push(key, "next", "")
		for _, p := range tabs {
			p.expectPrinted("ID next")
		}
	})
}

// The manual's program that sends its token in a header resumes after the node crashes, and ends
// when the token is revoked.
func TestDocsTokenInAHeader(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		addr := testenv.FreeAddress(t)
		flags := []string{"--auth", "token", "--public", addr}
		n := testkit.StartNode(t, flags...)
		program := strings.NewReplacer(
			`"TOKEN"`, quoteJS(n.RegisterToken("scores:final", "")),
			"onMessage: (msg, id)", `onRefused: () => console.log("refused"), onMessage: (msg, id)`,
		).Replace(docsProgram(t, "fetch.js"))
		n.Push("scores:final", "stored", "")
		p := b.newTab(t)
		p.paste(withAddress(t, program, addr))
		p.expectPrinted("ID stored")

		n = n.Restart(flags...)
		n.Push("scores:final", "after a crash", "")
		p.expectPrinted("ID after a crash")
		testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/scores:final/tokens"), "")
		p.expectPrinted("refused")
	})
}

// The manual's EventSource subscribes again at its last position after a proxy has answered 502,
// and after the browser has closed it.
func TestDocsEventSourceReopensAfterAnError(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		n := testkit.StartNode(t, "--public-without-auth")
		link := testkit.NewFaultProxy(t, n.Public[0])
		var failed atomic.Bool
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: link.Addr()})
		proxy.ErrorHandler = func(w http.ResponseWriter, r *http.Request, _ error) {
			w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
			w.WriteHeader(http.StatusBadGateway)
			failed.Store(true)
		}
		n.Push("scores:final", "before", "")
		p := b.browse(t, serveEmptyPage(t).URL)
		p.paste(withAddress(t, testkit.DocsBlock(t, "docs/start/clients.md", "js events"), strings.TrimPrefix(serveHandler(t, proxy), "http://")))
		p.expectPrinted("ID before")
		link.Cut()
		if !pollBrowser(failed.Load) {
			t.Fatal("the browser did not reconnect")
		}
		n.Push("scores:final", "missed", "")
		link.Release()
		p.expectPrinted("ID missed")

		// Firefox and Safari stop a page's requests in this way when the user clicks on a download.
		p.evaluate("window.stop()")
		n.Push("scores:final", "after a download", "")
		p.expectPrinted("ID after a download")
	})
}

// Behind the manual's proxies, a plain EventSource of another origin survives a crash of the node.
func TestDocsProxiesKeepEventSourceAlive(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(*testing.T, string) testkit.DocumentedProxy{"nginx": testkit.StartDocumentedNginx, "haproxy": testkit.StartDocumentedHAProxy} {
		t.Run(name, func(t *testing.T) {
			testenv.Program(t, name)
			forEachBrowser(t, func(t *testing.T, b *browser) {
				addr := testenv.FreeAddress(t)
				n := testkit.StartNode(t, "--public", addr, "--public-without-auth")
				stream := "http://" + run(t, addr).Addr + "/v1/sub/k.json"
				p := b.browse(t, serveEmptyPage(t).URL)
				p.paste(`var opened = 0, source = new EventSource(` + quoteJS(stream) + `, {withCredentials: true});
					source.onopen = () => opened++;
					source.addEventListener("position", () => console.log("subscribed"));
					source.onmessage = ({data}) => console.log(JSON.parse(data).msg);`)
				p.expectPrinted("subscribed")

				n.Kill()
				cookies := "session=" + strings.Repeat("x", 20<<10)
				if a := testkit.DoHTTP(t, "GET", stream, "", "Accept", testkit.EventStreamType, "Cookie", cookies); a.Status != http.StatusOK || a.Body != "retry: 2000\n" {
					t.Errorf("without the node, the proxy answers %d %q, want a stream with retry", a.Status, a.Body)
				}
				p.await(`opened > 1`)
				elsewhere := testkit.StartNodeIn(t, n.Dir) // the browser cannot reach this node
				elsewhere.Push("k.json", "missed", "")
				elsewhere.Restart("--public", addr, "--public-without-auth")
				p.expectPrinted("subscribed", "missed")
			})
		})
	}
}

// docsProgram returns a program of docs/start/clients.md.
func docsProgram(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../docs/start/receive", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
