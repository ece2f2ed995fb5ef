package browser

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// serveRepository returns the URL of a static server for the repository's files.
func serveRepository(t *testing.T) string {
	files := httptest.NewServer(http.FileServer(http.Dir("../..")))
	t.Cleanup(files.Close)
	return files.URL
}

// TestLiveMorphs runs the cases of a static page, and needs no node. Each case is a subtest.
func TestLiveMorphs(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		p := b.browse(t, serveRepository(t)+"/test/browser/testdata/live/morphs.html")

		var failures map[string]string
		p.must(json.Unmarshal([]byte(p.await("window.results && JSON.stringify(results)")), &failures))
		for _, name := range slices.Sorted(maps.Keys(failures)) {
			t.Run(name, func(t *testing.T) {
				if failures[name] != "" {
					t.Error(failures[name])
				}
			})
		}
	})
}

func TestLivePackageDefinesTheElement(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{body: region("", firstState)})
		s.mux.HandleFunc("GET /gopush/live.js", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/npm/gopush/dist/live/index.js", http.StatusFound)
		})
		p := s.open(b)
		s.change("first", "second")
		p.awaitLiveText("p", "second")

		onServer := exec.Command("node", "-e", `require("gopush/live"); import("gopush/live")`)
		onServer.Dir = sdkProject
		testkit.RunToEnd(t, onServer)
	})
}

// The policy allows only scripts with a nonce, and requires Trusted Types.
func TestLivePreviewsUnderAStrictPolicy(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const policy = "default-src 'none'; img-src data:; script-src 'nonce-n'; connect-src 'self'; require-trusted-types-for 'script'; trusted-types gopush"
		s := startLiveSite(t, liveBackend{
			header: http.Header{"Content-Security-Policy": {policy}},
			body: region("previews", `<p id="count">first</p><table><tr id="row"><td>first</td></tr></table><input>`) +
				`<gopush-live id="plain" token="TOKEN"><b id="safe">safe</b></gopush-live>`,
		})
		p := s.open(b)
		p.fill("input", "draft")
		wait, _, release := s.pause()
		s.set(func(b *liveBackend) { b.onRefresh = wait })

		s.replace("first", `newer<script nonce="n">window.hasRun = 1</script>`)
		s.preview(`<b id="safe">HTML</b><p id="typo"></p><p id="count">older<script>window.hasRun = 1</script></p><tr id="row"><td>cell</td></tr>`)
		p.awaitList("p, td, b", "older", "cell", "safe")
		p.expectValue(`String(probe.warnings).includes('id="typo"')`, "true")

		release()
		p.awaitLive(`$("p").innerText + $("td").innerText === "newernewer"`)
		p.expectValue(`String([window.hasRun, $("p script").nonce, $("input").value, probe.violations])`, ",,draft,")
		p.expectNoErrors()

		// With "replace", a progress bar displaces no other message, and no old text stays readable.
		s.signal()
		stored := testkit.DoHTTP(t, "GET", s.node.Load().AdminURL("/v1/keys/"+liveKey+"/messages"), "").Body
		if strings.Count(stored, `"payload"`) != 1 || strings.Contains(stored, "older") {
			t.Errorf("the key has %s, want one signal", stored)
		}
	})
}

func TestLivePageIgnoresOldPreviewsAndClients(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		p := b.browse(t, startLiveSite(t, liveBackend{body: region("previews", `<p id="a">first</p><p id="b">first</p>`)}).url)
		p.evaluate(`{
			const passOn = fetch, now = Date.now() + 60_000;
			const events = [
				{ id: now - 3_600_000 + "-0", text: true, msg: '<p id="a">old</p>' },
				{ id: now + "-1", text: true, sender: {}, msg: '<p id="a">client</p>' },
				{ id: now + "-2", msg: '<p id="a">no text</p>' },
				{ id: now + "-3", text: true, msg: '<p id="b">backend</p>' },
			].map((event) => "data: " + JSON.stringify({ key: "team:7", ...event }) + "\n\n");
			const response = () => new Response(events.join(""), { headers: { "Content-Type": "text/event-stream" } });
			fetch = async (request, options) => request.method ? response() : options.headers ? new Promise(() => {}) : passOn(request, options);
			$("#live").setAttribute("url", "/mock");
		}`)
		p.awaitList("p", "first", "backend")
	})
}

func TestLivePreviewsGoToTheirLibrary(t *testing.T) {
	libraries := liveLibraries()
	delete(libraries, "plain")
	for name, library := range htmxVersions() {
		libraries[name+" with transitions"] = library + `<script>htmx.config.globalViewTransitions = htmx.config.transitions = true</script>`
	}
	forEachCase(t, libraries, func(t *testing.T, b *browser, library string) {
		s := startLiveSite(t, liveBackend{head: library, body: region("previews", `<ul id="list"><li>first</li></ul>`)})
		p := s.open(b)
		wait, _, release := s.pause()
		s.set(func(b *liveBackend) { b.onRefresh = wait })

		const item = `<li>removed since<script>window.hasRun = 1</script></li>`
		if strings.Contains(library, "turbo") {
			s.preview(`<!-- view --><turbo-stream action="append" target="list"><template>` + item + `</template></turbo-stream>`)
		} else {
			s.preview(`<ul id="list" hx-swap-oob="beforeend">` + item + `</ul>`)
		}
		p.awaitList("li", "first", "removed since")
		release()
		p.awaitLiveText("li", "first")
		p.expectValue("String(window.hasRun)", "undefined")
		p.expectNoErrors()
	})
}

func TestLiveClickReachesItsRecord(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{body: region("previews", `<ul id="list"><li><button>Cancel 1</button></li></ul>`)})
		p := s.open(b)
		p.evaluate(`log = []; for (const type of ["click", "gopush-added"]) addEventListener(type, (e) => log.push(type + " " + e.target.textContent))`)
		p.clickSlowly("Cancel 1", func() {
			p.evaluate("probe.refreshes = 0")
			s.preview(`<ul id="list"><li><button>Cancel 2</button></li><li><button>Cancel 1</button></li></ul>`)
			s.change("<li>", "<li><button>Cancel 2</button></li><li>")
			p.await("probe.refreshes > 0 && !probe.pending")
		})
		p.awaitLiveText("li", "Cancel 2|Cancel 1")
		p.expectValue("String(log)", "click Cancel 1,gopush-added Cancel 2")
	})
}

// A widget from a script that ran before the element survives refreshes and the Back button.
func TestLivePageSurvivesNavigation(t *testing.T) {
	forEachCase(t, liveLibraries(), func(t *testing.T, b *browser, library string) {
		const widget = `<script>$("canvas") ?? $("#chart").append(document.createElement("canvas"))</script>`
		s := startLiveSite(t, liveBackend{head: library, body: region("", `<p>0.</p><div id="chart"></div>`) + widget})
		p := s.open(b)
		for i := range 8 { // That is more than a browser has connections.
			p.expectValue(`document.querySelectorAll("canvas").length`, "1")
			p.click("Other")
			p.await(`$("#other")`)
			s.awaitStreams(p, 0)
			s.change(fmt.Sprint(i, "."), fmt.Sprint(i+1, "."))
			if i%3 == 2 {
				p.click("Home")
			} else {
				p.evaluate("void setTimeout(() => history.back())")
			}
			p.awaitLiveText("p", fmt.Sprint(i+1, "."))
			s.awaitStreams(p, 1)
		}
		p.expectValue(`String(probe.warnings)`, "")
	})
}

// The browser's cache cannot say what the backend has sent, and the data changes during the load.
func TestLiveWidgetsSurviveWithoutTheCache(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const script = `<script>$("#chart").innerHTML = "<svg><text>1</text></svg>"; $("#menu").hidden = true</script>`
		s := startLiveSite(t, liveBackend{
			header: http.Header{"Cache-Control": {"no-store"}},
			body:   region("", `<div><p>first</p><div id="chart"></div><i id="menu"></i><ul><li>kept</li><li>gone</li></ul></div>`) + script,
		})
		s.mux.HandleFunc("/{$}", func(w http.ResponseWriter, r *http.Request) {
			before := s.current()
			s.replace("<li>gone</li>", "")
			s.replace("first", "second")
			s.servePage(w, r, before)
		})
		p := s.open(b)
		p.awaitLiveText("p, svg, li", "second|1|kept")
		p.expectValue(`$("#menu").hidden`, "true")
	})
}

func TestLiveFormStaysLockedAfterEachErrorOfHtmx(t *testing.T) {
	libraries := liveLibraries()
	delete(libraries, "plain")
	delete(libraries, "Turbo")
	forEachCase(t, libraries, func(t *testing.T, b *browser, library string) {
		const form = `<form hx-post="/save" hx-target="#error"><div id="error"></div><input type="hidden" name="version" value="0."><input name="text"><button>Save</button></form>`
		const countEnds = `<script>ends = 0; for (const type of ["htmx:afterRequest", "htmx:finally:request"]) addEventListener(type, () => ends++)</script>`
		s := startLiveSite(t, liveBackend{head: library + countEnds, body: region("", "<p>0.</p>"+form)})
		var step atomic.Int32
		responses := []func(http.ResponseWriter){
			func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
			func(w http.ResponseWriter) { w.WriteHeader(http.StatusInternalServerError) },
			func(w http.ResponseWriter) { io.WriteString(w, "<b>Too long</b>") },
		}
		s.mux.HandleFunc("/save", func(w http.ResponseWriter, _ *http.Request) { responses[step.Load()](w) })
		p := s.open(b)
		p.fill("[name=text]", "draft")

		for i := range responses {
			step.Store(int32(i))
			p.click("Save")
			p.await(fmt.Sprint("ends > ", i))
			s.change(fmt.Sprint(i, "."), fmt.Sprint(i+1, "."))
			p.awaitLiveText("p", fmt.Sprint(i+1, "."))
			p.expectValue(`String([...new FormData($("form")).values()])`, "0.,draft")
		}
		p.awaitText("b", "Too long")
	})
}

func TestLiveResponseForAnEarlierURLIsDropped(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{body: region("", firstState)})
		p := s.open(b)
		wait, await, release := s.pause()
		s.set(func(b *liveBackend) { b.onRefresh = wait })
		s.change("first", "page 1")
		await()

		p.evaluate(`history.pushState(null, "", "?page=2"); addEventListener("gopush-refresh", () => window.shown ??= $("p").textContent)`)
		s.replace("page 1", "page 2")
		release()
		p.awaitLive(`shown === "page 2"`)
	})
}

// The element's first addresses are known to work. The response of "src" may render it without them.
func TestLiveRefreshKeepsTheElementsAddresses(t *testing.T) {
	const first = `src="/part?page=2" url="/gopush/"`
	forEachCase(t, map[string]string{
		"other addresses": `src="/other" url="/other"`,
		"no addresses":    "",
	}, func(t *testing.T, b *browser, rendered string) {
		s := startLiveSite(t, liveBackend{body: region(first, firstState)})
		s.mux.HandleFunc("/part", func(w http.ResponseWriter, r *http.Request) {
			part := s.current()
			part.body = strings.NewReplacer(first, rendered, "</p>", " on page "+r.FormValue("page")+"</p>").Replace(part.body)
			s.servePage(w, r, part)
		})
		p := s.open(b)
		s.change("first</p>", "second</p>")
		p.awaitLiveText("p", "second on page 2")
		p.expectValue(`String(["src", "url"].map((name) => $("#live").getAttribute(name)))`, "/part?page=2,/gopush/")
		p.expectRefreshes(2, time.Minute) // The first gap notice and the signal may each still cause one.

		p.evaluate(`$("#live").setAttribute("src", "/part?page=3")`)
		p.awaitLiveText("p", "second on page 3")
	})
}

func TestLivePageStartsAgainAfterTurboMorphsIt(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		head := liveLibraries()["Turbo"] + `<meta name="turbo-refresh-method" content="morph">`
		s := startLiveSite(t, liveBackend{head: head, body: region("", firstState)})
		p := s.open(b)
		s.replace("first", "morphed")
		p.evaluate(`Turbo.visit(location.href, { action: "replace" })`)
		p.awaitText("p", "morphed")
		s.change("morphed", "first")
		p.awaitLiveText("p", "first")
	})
}

// A job ends before the response with its spinner arrives, and leaves the button as it was. A
// refresh has added that button, so the library must have processed it.
func TestLiveRefreshWaitsForAFormAndCorrectsItsResponse(t *testing.T) {
	libraries := liveLibraries()
	delete(libraries, "plain")
	forEachCase(t, libraries, func(t *testing.T, b *browser, library string) {
		s := startLiveSite(t, liveBackend{head: library, body: region("", firstState)})
		wait, await, release := s.pause()
		s.mux.HandleFunc("POST /job", func(w http.ResponseWriter, _ *http.Request) {
			wait()
			w.Header().Set("Content-Type", "text/html")
			io.WriteString(w, `<turbo-frame id="job" class="busy"><i>Spinner</i></turbo-frame>`)
		})
		p := s.open(b)
		s.change("</p>", `</p><turbo-frame id="job"><form method="post" action="/job" hx-post="/job" hx-target="#job" hx-swap="outerHTML"><button>Export</button></form></turbo-frame>`)
		p.click("Export")
		await()
		s.change("first", "done")
		p.evaluate(`$("#live").refresh(); new MutationObserver(() => window.hadSpinner ||= !!$("i")).observe(document, { subtree: true, childList: true })`)
		p.expectRefreshes(0, 2*time.Second)

		release()
		p.awaitLive(`hadSpinner && $("#live").textContent === "doneExport" && !$(".busy")`)
		p.expectNoErrors()
	})
}

func TestLiveErrorInAMorphShowsTheNotice(t *testing.T) {
	forEachCase(t, map[string]func(s *liveSite){
		"refresh": func(s *liveSite) { s.change("first", "second") },
		"preview": func(s *liveSite) { s.preview(`<p id="a">second</p>`) },
	}, func(t *testing.T, b *browser, change func(s *liveSite)) {
		s := startLiveSite(t, liveBackend{body: region("previews", `<p id="a">first</p>`)})
		p := s.open(b)
		p.evaluate(`$("p").firstChild.replaceData = () => { throw new Error("broken") }`)
		change(s)
		p.awaitStale("stopped", "broken")
	})
}

func TestLiveNoticeSaysThatHtmxCannotSetUpAnElement(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{body: region("", firstState)})
		p := s.open(b)
		s.change("</p>", `</p><button hx-post="/like"></button>`)
		p.awaitStale("scripts", "window.htmx")
	})
}

// A refresh would stop the page, which already shows the change that the older signal reports.
func TestLivePageFromAPostIgnoresOlderSignals(t *testing.T) {
	forEachCase(t, map[string]bool{"exact token": true, "token with whole seconds": false}, func(t *testing.T, b *browser, isExact bool) {
		s := startLiveSite(t, liveBackend{body: `<form method="post" action="/save"><button>Send</button></form>`})
		position := s.node.Load().PushID(liveKey, "{}", "") // Without it, the page gets a gap notice.
		older := s.node.Load().PushID(liveKey, "{}", "")

		// The page is rendered so soon after the signal that only milliseconds show their order.
		renderedAt := time.Now().Add(time.Millisecond)
		response := liveBackend{
			head:   `<script>{ const { parse } = JSON; JSON.parse = (text) => { probe.events += text; return parse(text) } }</script>`,
			body:   region(`after="`+position+`"`, firstState),
			claims: jwt.MapClaims{"iat": float64(renderedAt.UnixMilli()) / 1000},
		}
		if !isExact {
			// The event stops the probe's clock, which must not advance while the element reads the
			// date.
			const setClock = `<script>dispatchEvent(new Event("DOMContentLoaded"));
				Date.now = () => %d.5 + performance.now() - performance.getEntriesByType("navigation")[0].requestStart</script>`
			response.head += fmt.Sprintf(setClock, renderedAt.UnixMilli())
			response.claims["iat"] = renderedAt.Unix()
		}
		s.mux.HandleFunc("POST /save", func(w http.ResponseWriter, r *http.Request) { s.servePage(w, r, response) })

		p := b.browse(t, s.url)
		p.click("Send")
		p.await(fmt.Sprintf(`probe.events?.includes(%q)`, older))
		p.expectValue(`probe.skip(60_000).then(() => String(probe.warnings))`, "")

		s.signal()
		p.awaitStale("stopped", "POST")
	})
}

func TestLiveElementArrivesInAFragment(t *testing.T) {
	libraries := liveLibraries()
	delete(libraries, "plain")
	forEachCase(t, libraries, func(t *testing.T, b *browser, library string) {
		loader, src := `<div hx-get="/part" hx-trigger="load">Loading</div>`, `src="/part"`
		if strings.Contains(library, "turbo") {
			loader, src = `<turbo-frame id="frame" src="/part">Loading</turbo-frame>`, ""
		}
		s := startLiveSite(t, liveBackend{head: library, body: region("", firstState+loader)})
		s.mux.HandleFunc("/part", func(w http.ResponseWriter, _ *http.Request) {
			b := s.current()
			w.Header().Set("Content-Type", "text/html")
			fmt.Fprintf(w, b.withTokens(`<turbo-frame id="frame"><gopush-live id="part" token="TOKEN(part)" %s><p>%t</p></gopush-live></turbo-frame>`), src, strings.Contains(b.body, "second"))
		})
		p := s.open(b)
		p.awaitLiveText("p", "first|false")
		s.change("first", "second")
		s.node.Load().Push("part", "{}", "")
		p.awaitLiveText("p", "second|true")
		s.awaitStreams(p, 1)
	})
}
