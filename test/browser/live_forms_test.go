package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// These tests check the page that follows a form.

// formPage returns a region with a form, whose errors also stand above it.
func formPage(attributes, state, errors, text string) string {
	return region(attributes, fmt.Sprintf(`<p>%s</p>%s<form method="post" action="/">%[2]s<input name="text" value="%s"><button>Send</button></form>`, state, errors, text))
}

// awaitFirstRendering waits until the page has compared itself with a fresh rendering.
func (p *tab) awaitFirstRendering() {
	p.t.Helper()
	p.awaitLive(`probe.renderings > 0`)
}

func TestLivePageKeepsAFormWithErrors(t *testing.T) {
	type refusal struct {
		library, attributes string
		redirects           bool
		submit              string
	}
	cases := map[string]refusal{
		"src":           {attributes: `src="/"`},
		"form.submit()": {submit: `$("form").submit()`},
	}
	for name, library := range liveLibraries() {
		cases[name] = refusal{library: library}
		cases[name+" with a redirect"] = refusal{library: library, redirects: true}
	}

	forEachCase(t, cases, func(t *testing.T, b *browser, c refusal) {
		s := startLiveSite(t, liveBackend{head: c.library, body: formPage(c.attributes, "first", "", "")})
		refused := liveBackend{head: c.library, body: formPage(c.attributes, "first", "<b>Too short</b>", "bad")}
		var hasFlash atomic.Bool
		s.mux.HandleFunc("/{$}", func(w http.ResponseWriter, r *http.Request) {
			isBad := r.FormValue("text") == "bad"
			switch {
			case r.Method == "GET" && r.Header.Get("Gopush-Refresh") == "" && hasFlash.Swap(false):
				s.servePage(w, r, refused)
			case r.Method == "GET":
				s.servePage(w, r, s.current())
			case !isBad || c.redirects:
				hasFlash.Store(isBad)
				http.Redirect(w, r, "/", http.StatusSeeOther)
			default:
				if r.Header.Get("HX-Request") == "" {
					w.WriteHeader(http.StatusUnprocessableEntity)
				}
				s.servePage(w, r, refused)
			}
		})
		p := s.open(b)
		p.fill("input", "bad")
		p.evaluate(`probe.renderings = 0`)
		if c.submit != "" {
			p.evaluate("void setTimeout(() => " + c.submit + ")")
		} else {
			p.click("Send")
		}
		p.awaitText("b", "Too short")
		p.awaitFirstRendering()

		s.change("first", "second")
		p.awaitLiveText("p, b", "second|Too short|Too short")
		p.expectValue(`$("input").value + !$("[stale]")`, "badtrue")

		p.fill("input", "good")
		p.click("Send")
		p.await(`$("p") && !$("b")`)
		s.change("second", "third")
		p.awaitLiveText("p", "third")
	})
}

// Browsers report no redirect at all if one of them crosses an origin.
func TestLivePageFollowsTheBackendAfterAnAcceptedForm(t *testing.T) {
	forEachCase(t, map[string]bool{"same origin": false, "other origin": true}, func(t *testing.T, b *browser, crosses bool) {
		s := startLiveSite(t, liveBackend{body: strings.Replace(formPage("", "first", "", "old"), "<button>", `<input type="hidden" name="version" value="v1"><button>`, 1)})
		other := httptest.NewServer(http.RedirectHandler(s.url, http.StatusFound))
		t.Cleanup(other.Close)
		s.mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
			s.replace("v1", "v2")
			s.change("old", r.FormValue("text"))
			http.Redirect(w, r, map[bool]string{false: "/", true: other.URL}[crosses], http.StatusSeeOther)
		})
		p := s.open(b)
		p.fill("input", "mine")
		p.click("Send")
		p.await(`$("[value=v2]")`)
		p.awaitFirstRendering()

		s.replace("v2", "v3")
		s.change("mine", "theirs")
		p.awaitLive(`String([...new FormData($("form")).values()]) === "theirs,v3" && !$("[stale]")`)
	})
}

func TestLivePageKeepsWhatOnlyAPostRenders(t *testing.T) {
	forEachCase(t, map[string]string{
		"next step": region("", `<p>first</p><h2>Confirm</h2><form method="post"><input name="code"></form>`),
		"results":   strings.Replace(formPage("", "first", "", ""), "</form>", "</form><h2>Confirm</h2>", 1),
	}, func(t *testing.T, b *browser, response string) {
		s := startLiveSite(t, liveBackend{body: formPage("", "first", "", "")})
		s.mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
			s.servePage(w, r, liveBackend{body: response})
		})
		p := s.open(b)
		p.click("Send")
		p.awaitText("h2", "Confirm")

		s.change("first", "second")
		p.awaitStale("stopped", "POST")
		p.awaitLiveText("p, h2", "first|Confirm")
		p.expectValue(noticeText, "This page may be out of date.")
	})
}

// The form's hidden version must stay, although the field that the user has typed in is gone.
func TestLiveFormStaysLockedAfterTurboHasReplacedIt(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const frame = `<turbo-frame id="edit"><form id="form" method="post" action="/save">%s<input type="hidden" name="version" value="first"><input name="text" value="%s"><button>Save</button></form></turbo-frame>`
		s := startLiveSite(t, liveBackend{head: liveLibraries()["Turbo"], body: region("", firstState+fmt.Sprintf(frame, "", ""))})
		s.mux.HandleFunc("/save", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			w.WriteHeader(http.StatusUnprocessableEntity)
			fmt.Fprintf(w, frame, "<b>Too long</b>", "draft")
		})
		p := s.open(b)
		p.fill("[name=text]", "draft")
		p.click("Save")
		p.awaitText("b", "Too long")

		s.change("first", "second")
		p.awaitLiveText("p, b", "second|Too long")
		p.expectValue(`String([...new FormData($("form")).values()])`, "first,draft")
	})
}

func TestLiveFormKeepsAChoiceFromAPopUp(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const form = `<form><input type="hidden" name="version" value="first"><input name="due" value="first" hidden><button type="button">Open</button></form>`
		s := startLiveSite(t, liveBackend{body: region("", firstState+form) + `<button onclick="$('[name=due]').value = 'May'">May</button>`})
		p := s.open(b)
		p.click("Open")
		p.click("May")

		s.change("first", "second")
		p.awaitStale("editing", `A change of <input name="due"> waits. The backend has changed it, and so has the user.`)
		p.expectValue(`String([...new FormData($("form")).values()])`, "first,May")
		p.expectValue(`probe.linkedNode === $("[name=due]")`, "true")
	})
}

func TestLiveFormKeepsTextFromBeforeTheScript(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const typeEarly = `<script>$("input").focus(); document.execCommand("insertText", false, "early")</script>`
		s := startLiveSite(t, liveBackend{head: recorderTag, body: formPage("", "first", "", "") + typeEarly})
		p := s.open(b)
		s.change(`value=""`, `value="other"`)
		p.awaitStale("editing", "so has the user")
		p.expectValue(`$("input").value`, "early")
	})
}

// Neither of these editors sends the page the event "beforeinput".
func TestLiveFormKeepsTheDraftOfAnEditor(t *testing.T) {
	type editor struct{ markup, body string }
	for name, e := range map[string]editor{
		"frame":       {`<iframe srcdoc="<body contenteditable>"></iframe>`, `$("iframe").contentDocument.body`},
		"own editing": {`<div contenteditable onkeydown="this.append(event.key); return false"></div>`, `$("div")`},
	} {
		t.Run(name, func(t *testing.T) { checkEditorKeepsDraft(t, e.markup, e.body) })
	}
}

func checkEditorKeepsDraft(t *testing.T, markup, body string) {
	runInBrowsers(t, func(t *testing.T, b *browser) {
		const form = `<form><input type="hidden" name="version" value="first"><button type="button">Start</button></form>`
		s := startLiveSite(t, liveBackend{body: region("", firstState+form)})
		p := s.open(b)
		p.evaluate(`$("form").insertAdjacentHTML("beforeend", ` + quoteJS(markup) + `)`)
		p.await(body + ".isContentEditable")
		p.click("Start")
		p.evaluate(body + `.focus(); probe.skip(10)`)
		p.press("x")
		p.await(body + `.textContent === "x"`)

		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`$("input").value`, "first")
	})
}

// The page needs no refresh after this form, so its first rendering comes with a later change.
func TestLivePageTakesNoLaterChangeForARefusal(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const form = `<form method="post" action="/save"><input type="checkbox" name="busy"><button>Send</button></form>`
		s := startLiveSite(t, liveBackend{body: region("", firstState+form)})
		s.mux.HandleFunc("POST /save", func(w http.ResponseWriter, r *http.Request) {
			s.replace(`name="busy"`, `name="busy" checked`)
			s.replace("<form", "<b>Working</b><form")
			s.replace(`token="TOKEN"`, `token="TOKEN" after="`+s.node.Load().PushID(liveKey, "{}", "")+`"`)
			http.Redirect(w, r, "/", http.StatusSeeOther)
		})
		p := b.browse(t, s.url)
		p.click("Send")
		p.await(`$("b") && $("#live").shadowRoot`)

		s.replace(" checked", "")
		s.change("<b>Working</b>", "")
		p.awaitLive(`!$("b") && !$("input").checked && !$("[stale]")`)
	})
}

// A form without fields, such as a button that closes a ticket, has no input that could be refused.
func TestLivePageKeepsNoErrorOfAFormWithoutFields(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{body: region("", firstState+`<form method="post" action="/save"><button>Send</button></form>`)})
		const badge = `<b class="badge-danger">Overdue</b>`
		s.mux.HandleFunc("POST /save", func(w http.ResponseWriter, r *http.Request) {
			s.replace("<form", badge+"<form")
			http.Redirect(w, r, "/", http.StatusSeeOther)
		})
		// The page gets its first rendering only when it becomes visible.
		s.set(func(b *liveBackend) { b.head = recorderTag + `<script>probe.hide(true)</script>` })
		p := b.browse(t, s.url)
		p.click("Send")
		p.await(`$("b") && $("#live").shadowRoot`)

		s.replace(badge, "")
		s.change("first", "second")
		p.evaluate(`probe.hide(false)`)
		p.awaitLive(`$("p").textContent === "second"`)
		p.expectValue(`!$("b") && !$("[stale]")`, "true")
	})
}
