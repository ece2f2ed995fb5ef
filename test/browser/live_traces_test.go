package browser

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// These tests check when a page reloads without being told to, and when it shows the notice
// instead.

// singleTag is the tag of the manual.
const singleTag = `<script nonce="n" src="/gopush/live-recorder.js" data-import="/gopush/live.js"></script>`

// Each case changes an untouched page, and then the page of a user who is typing.
func TestLivePageReloadsForScriptsThatRunOnce(t *testing.T) {
	const (
		content = firstState + `<input><ul><li id="row-0"><button data-url="/0" data-csrf="0"></button></li></ul>` +
			`<table><tr><th>Name<tr><td>0</table><h2>0 selected</h2><script>token = "0123456789abcdefghij0"; count = 0</script>`

		jQuery  = `window.jQuery = {};`
		widget  = `for (const one of document.querySelectorAll("li button")) one.append(document.createElement("hr"));`
		observe = `new MutationObserver(() => $("button:empty")?.append(document.createElement("hr"))).observe($("ul"), { childList: true });`
	)
	// A change replaces a text, and can be repeated with another number.
	type change struct{ old, next string }
	var (
		row    = change{`</ul>`, `<li id="row-%d"><button></button></li></ul>`}
		data   = change{`data-url="`, `data-url="/%d`}
		cell   = change{`<td>`, `<td>%d`}
		text   = change{`<h2>`, `<h2>%d`}
		code   = change{`count = `, `count = %d`}
		secret = change{`token = "`, `token = "%d`}
		csrf   = change{`data-csrf="`, `data-csrf="%d`}
	)
	type page struct {
		attribute, script  string
		change             change
		reloads, hasNotice bool
	}
	forEachCase(t, map[string]page{
		"no script":                  {"", "", row, false, false},
		"classes and ARIA":           {"", `$("button").className = $("button").ariaLabel = "a"`, row, false, false},
		"widget":                     {"", widget, row, true, true},
		"widget with reload=off":     {`reload="off"`, jQuery + widget, row, false, false},
		"widget of Stimulus":         {"", `window.Stimulus = {};` + widget, row, false, false},
		"widget of an observer":      {"", widget + observe, row, true, false},
		"widget after the first key": {"", `addEventListener("keydown", () => {` + widget + `})`, row, false, false},
		"jQuery":                     {"", jQuery, row, true, false},
		"attribute reload":           {"reload", "", row, true, true},
		"data":                       {"", jQuery, data, true, false},
		"data of a widget":           {"", widget, data, true, true},
		"new token in the data":      {"", jQuery + widget, csrf, false, false},
		"plain table":                {"", jQuery, cell, false, false},
		"sortable table":             {"", `$("th").tabIndex = 0; $("th").title = "Sort"`, cell, true, true},
		"plain text":                 {"", jQuery, text, false, false},
		"text of a script":           {"", jQuery + `$("h2").innerHTML = "<b>None</b>"`, text, true, true},
		"new code":                   {"", jQuery, code, true, true},
		"new token in the code":      {"", jQuery, secret, false, false},
	}, func(t *testing.T, b *browser, c page) {
		body := region(c.attribute, content) + "<script>" + c.script + "</script>"
		s := startLiveSite(t, liveBackend{tag: singleTag, body: body})
		p := s.open(b)

		p.evaluate(`window.isOld = true`)
		s.replace(c.change.old, fmt.Sprintf(c.change.next, 1))
		s.change("first", "second")
		p.awaitLive(fmt.Sprintf(`$("p").textContent === "second" && $("#live").shadowRoot && !window.isOld === %t`, c.reloads))
		p.expectValue(`!!$("[stale]")`, "false")

		p.evaluate(`$("input").focus()`)
		p.press("a")
		s.replace(c.change.old, fmt.Sprintf(c.change.next, 2))
		s.change("second", "third")
		p.awaitLiveText("p", "third")
		p.expectValue(`String([$("input").value, !window.isOld, !!$("[stale]")])`, fmt.Sprintf("a,%t,%t", c.reloads, c.hasNotice))
	})
}

func TestLiveConsoleAsksOnceWhetherANewControlWorks(t *testing.T) {
	forEachCase(t, map[string]string{"no attribute": "", "off": `reload="off"`}, func(t *testing.T, b *browser, attribute string) {
		s := startLiveSite(t, liveBackend{tag: singleTag, body: region(attribute, firstState+"<ul></ul>")})
		p := s.open(b)
		const countAdvice = `probe.warnings.filter((text) => /"reload".*reload="off"/.test(text)).length`

		s.change("<ul>", "<ul><li>text</li>")
		p.awaitLiveText("li", "text")
		p.expectValue(countAdvice, "0")

		for _, want := range []string{"Like", "Like|Like"} {
			s.change("</ul>", "<li><button>Like</button></li></ul>")
			p.awaitLiveText("button", want)
		}
		p.expectValue(countAdvice+" === 1", fmt.Sprint(attribute == ""))
	})
}

// The page loads completely while the node hangs. The recorder outlasts that, so the element needs
// no guess. The import has the tag's nonce, and leaves the page's import map alone.
func TestLiveRecorderImportsTheElement(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{
			header: http.Header{"Cache-Control": {"no-store"}, "Content-Security-Policy": {"script-src 'nonce-n'"}},
			tag:    `<script nonce="n" src="/gopush/live-recorder.js" data-import="hanging.js"></script>`,
			head: `<script nonce="n" type="importmap">{"imports": {"app": "data:text/javascript,export default 'added'"}}</script>` +
				`<script nonce="n" type="module">import text from "app"; $("ul").innerHTML = "<li>" + text</script>`,
			body: region(`url="/gopush/"`, firstState+"<ul></ul>"),
		})
		wait, await, release := s.pause()
		s.mux.HandleFunc("/hanging.js", func(w http.ResponseWriter, r *http.Request) {
			wait()
			http.Redirect(w, r, "/gopush/live.js", http.StatusFound)
		})

		p := b.browse(t, s.url+"/test/table.js")
		p.evaluate(`setTimeout(() => location = "/")`)
		await()
		p.await(`window.probe && $("li") && performance.getEntriesByType("navigation")[0].domContentLoadedEventEnd > 0`)
		p.expectValue(`probe.skip(60_000).then(() => getComputedStyle($("#live")).display)`, "contents")

		release()
		s.change("first", "second")
		p.awaitLiveText("p, li", "second|added")
		p.expectValue(`String([probe.warnings, window.gopushRecording])`, ",")
	})
}

// Turbo adds the tag when the user comes from a page with another layout.
func TestLiveRecorderImportsTheElementIntoALoadedPage(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{tag: singleTag, head: liveLibraries()["Turbo"], body: region("", firstState)})
		s.mux.HandleFunc("/start", func(w http.ResponseWriter, r *http.Request) {
			s.servePage(w, r, liveBackend{tag: " ", head: s.current().head, body: `<a href="/">Home</a>`})
		})
		p := b.browse(t, s.url+"/start")
		p.evaluate(`window.isKept = true`)
		p.click("Home")
		p.awaitLiveText("p", "first")
		s.change("first", "second")
		p.awaitLive(`$("p").textContent === "second" && window.isKept`)
	})
}

func TestLivePageNoticesADeployOfAnyAsset(t *testing.T) {
	sheet := func(url string) string { return `<link rel="stylesheet" href="` + url + `">` }
	script := func(url string) string { return `<script type="text/plain" src="` + url + `"></script>` }
	forEachBrowser(t, func(t *testing.T, b *browser) {
		loaded := sheet("/app.55e7cb.css?1") + sheet("/light.css") + script("/main-BxKaZqrs.js") + script("/chunk-1.js")
		s := startLiveSite(t, liveBackend{head: loaded, body: region("", "<p>0</p>")})
		p := s.open(b)

		for i, c := range []struct{ old, next, want string }{
			{"55e7cb", "a41f00", "partial"},
			{"?1", "?2", "null"},
			{"BxKaZqrs", "C-d3_fgh", "partial"},
			{"light", "dark", "null"},
			{script("/chunk-1.js"), script("/chunk-1.js") + script("/chunk-2.js"), "null"},
			{script("/chunk-1.js"), "", "null"},
		} {
			s.set(func(b *liveBackend) { b.head = strings.Replace(loaded, c.old, c.next, 1) })
			s.change(fmt.Sprint("<p>", i), fmt.Sprint("<p>", i+1))
			p.awaitLiveText("p", fmt.Sprint(i+1))
			if got := p.evaluate(`String($("#live").getAttribute("stale"))`); got != c.want {
				t.Errorf("after %s has become %s, the attribute stale is %s, want %s", c.old, c.next, got, c.want)
			}
		}
	})
}
