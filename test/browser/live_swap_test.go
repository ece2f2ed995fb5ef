package browser

import (
	"io"
	"net/http"
	"testing"
)

// What Turbo or htmx inserts from the response to a write counts as a rendering, so a refresh
// corrects it. What scripts do to that content stays.

// A POST shows a job as running, and the next refresh shows it as done.
func TestLiveRefreshReplacesWhatEachKindOfSwapHasShown(t *testing.T) {
	const (
		running   = `<progress></progress><p id="job" class="running">running</p>`
		outOfBand = `<div id="box" hx-swap-oob="innerHTML">` + running + `</div>`
	)
	type swap struct{ head, target, style, response string }
	swaps := map[string]swap{}
	for name, head := range htmxVersions() {
		swaps[name+" with a delay"] = swap{head, "#box", "innerHTML swap:300ms", running}
		swaps[name+" with a transition"] = swap{head, "#box", "innerHTML transition:true", running}
		swaps[name+" with a transition, out of band"] = swap{head, "#row", "innerHTML transition:true", "Started" + outOfBand}
		swaps[name+" with a delay, beside"] = swap{head, "#box", "innerHTML swap:300ms", running + `<div id="row" hx-swap-oob="true"></div>`}
		swaps[name+" deletes a row"] = swap{head, "#row", "delete", outOfBand}
		swaps[name+" fades a row out"] = swap{head, "#row", "outerHTML swap:300ms", outOfBand}
	}
	bundled := htmxVersions()["htmx 2"] + `<script>htmx.config.settlingClass = "settling"; htmx = undefined</script>`
	swaps["htmx 2 from a bundler with its own class"] = swap{bundled, "#box", "innerHTML", running}

	forEachCase(t, swaps, func(t *testing.T, b *browser, c swap) {
		const box = `<div id="box"><p id="job" class="queued">queued</p></div>`
		form := `<div id="row">Row</div><button hx-post="/start" hx-target="` + c.target + `" hx-swap="` + c.style + `">Start</button>`
		s := startLiveSite(t, liveBackend{head: c.head, body: region("", box) + form})
		s.mux.HandleFunc("/start", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, c.response) })
		p := s.open(b)
		p.click("Start")
		p.await(`$("p").className === "running" && ` + hasSettled)

		s.change("queued", "done")
		p.awaitLiveText("p", "done")
		p.expectValue(`$("#box").innerHTML`, `<p id="job" class="done">done</p>`)
		p.expectNoErrors()
	})
}

// The signal of a new comment arrives before htmx appends the comment.
func TestLiveRefreshWaitsForADelayedSwap(t *testing.T) {
	forEachCase(t, htmxVersions(), func(t *testing.T, b *browser, library string) {
		const form = `<button hx-post="/add" hx-target="#box" hx-swap="beforeend swap:2s">Add</button>`
		s := startLiveSite(t, liveBackend{head: library, body: region("", `<div id="box"><p>one</p></div>`) + form})
		s.mux.HandleFunc("/add", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `<p>two</p>`) })
		p := s.open(b)
		p.click("Add")
		p.await(`$(".htmx-swapping")`)

		s.change("<p>one</p>", "<p>one</p><p>two</p><p>three</p>")
		p.awaitLive(`$("#box").textContent.includes("three") && !$(".htmx-swapping") && ` + hasSettled)
		p.expectValue(`$("#box").textContent`, "onetwothree")
		p.expectNoErrors()
	})
}

// Only the response counts as a rendering, and not what scripts do before or after its swap.
func TestLiveWidgetsSurviveADelayedSwap(t *testing.T) {
	const script = `<script>
		for (const type of ["htmx:afterSwap", "htmx:after:swap"])
			addEventListener(type, () => $("#job").append(document.createElement("canvas")));
		for (const type of ["htmx:load", "htmx:after:settle"])
			addEventListener(type, () => $(".running")?.classList.add("ready"));
	</script>`
	forEachCase(t, htmxVersions(), func(t *testing.T, b *browser, library string) {
		const (
			content = `<div id="box"><p id="job" class="queued">queued</p></div><div id="chart"></div>`
			form    = `<button hx-post="/start" hx-target="#box" hx-swap="innerHTML swap:2s">Start</button>`
		)
		s := startLiveSite(t, liveBackend{head: library + script, body: region("", content) + form})
		s.mux.HandleFunc("/start", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `<p id="job" class="running">running</p>`)
		})
		p := s.open(b)
		p.click("Start")
		p.await(`$(".htmx-swapping")`)
		p.evaluate(`$("#chart").append(document.createElement("canvas"))`)
		p.awaitLive(`$(".ready canvas") && ` + hasSettled)

		s.change("queued", "done")
		p.awaitLiveText("p", "done")
		p.expectValue(`[...$("p").classList].sort().join()`, "done,ready")
		p.expectValue(`document.querySelectorAll("canvas").length`, "2")
		p.expectNoErrors()
	})
}

func TestLiveWidgetsInAnAppendedRowSurvive(t *testing.T) {
	type swap struct{ head, style, more string }
	swaps := map[string]swap{}
	for name, head := range htmxVersions() {
		swaps[name] = swap{head, "beforeend", ""}
		swaps[name+" with a transition"] = swap{head, "beforeend transition:true", ""}
		swaps[name+" beside another swap"] = swap{head, "beforeend", `<b id="count" hx-swap-oob="true">2</b>`}
	}
	forEachCase(t, swaps, func(t *testing.T, b *browser, c swap) {
		const (
			row    = `<li><span class="chart"></span></li>`
			script = `<script>htmx.onLoad(() => $(".chart:empty")?.append(document.createElement("canvas")))</script>`
		)
		form := `<b id="count">1</b><button hx-post="/add" hx-target="ul" hx-swap="` + c.style + `">Add</button>`
		s := startLiveSite(t, liveBackend{head: c.head + script, body: region("", firstState+`<ul></ul>`) + form})
		s.mux.HandleFunc("/add", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, row+c.more) })
		p := s.open(b)
		p.click("Add")
		p.await(`$("canvas") && ` + hasSettled)

		s.replace("<ul>", "<ul>"+row)
		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`document.querySelectorAll("li").length + " " + document.querySelectorAll("canvas").length`, "1 1")
		p.expectNoErrors()
	})
}

// Inline scripts and custom elements run in the middle of the swap that inserts them.
func TestLiveWidgetsOfAResponseSurvive(t *testing.T) {
	const head = `<script>
		customElements.define("x-chart", class extends HTMLElement {
			connectedCallback() { this.title = "Chart"; this.replaceChildren(document.createElement("canvas")); }
		});
		// Alpine's x-show works like this.
		new MutationObserver(() => $("#menu:not(.ready)")?.setAttribute("class", "ready")).observe(document, { subtree: true, childList: true });
	</script>`
	const row = `<li><x-chart>Loading</x-chart><canvas id="plot"></canvas><time>12:00</time><i id="menu"></i>` +
		`<script>{ const plot = $("#plot"), box = document.createElement("div"); plot.before(box); box.append(plot); plot.width = 9 }` +
		`$("time").firstChild.data = "13:00"</script></li>`
	type swap struct{ head, form, response string }
	swaps := map[string]swap{"Turbo": {liveLibraries()["Turbo"], turboAddForm, turboAppend(row)}}
	for name, library := range htmxVersions() {
		swaps[name] = swap{library, `<button hx-post="/add" hx-target="ul" hx-swap="beforeend">Add</button>`, row}
		swaps[name+" with a delay"] = swap{library, `<button hx-post="/add" hx-target="ul" hx-swap="innerHTML swap:100ms">Add</button>`, row}
	}

	forEachCase(t, swaps, func(t *testing.T, b *browser, c swap) {
		const list = `<ul id="list">`
		s := startLiveSite(t, liveBackend{head: c.head + head, body: region("", firstState+list+`</ul>`) + c.form})
		s.mux.HandleFunc("/add", respondAsStream(c.response))
		p := s.open(b)
		p.click("Add")
		p.await(`$("#menu.ready") && ` + hasSettled)

		s.replace(list, list+row)
		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`$("ul").innerHTML.replace(/<script.*script>| class=""/g, "")`,
			`<li><x-chart title="Chart"><canvas></canvas></x-chart><div><canvas id="plot" width="9"></canvas></div><time>13:00</time><i id="menu" class="ready"></i></li>`)
		p.expectValue(`$("gopush-live").hasAttribute("stale")`, "false")
		p.expectNoErrors()
	})
}

// The response to a boosted form replaces the element itself.
func TestLiveWidgetsSurviveABoostedForm(t *testing.T) {
	forEachCase(t, liveLibraries(), func(t *testing.T, b *browser, library string) {
		const content = `<div id="chart"></div><script>$("#chart").append(document.createElement("canvas"))</script>` +
			`<form method="post" action="/save"><button>Save</button></form>`
		s := startLiveSite(t, liveBackend{head: library, body: region("", firstState+content)})
		s.mux.Handle("/save", http.RedirectHandler("/", http.StatusSeeOther))
		p := s.open(b)
		s.replace("first", "saved")
		p.click("Save")
		p.await(`$("p").textContent === "saved" && $("canvas") && ` + hasLoaded + " && " + hasSettled)

		s.change("saved", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`document.querySelectorAll("canvas").length`, "1")
		p.expectNoErrors()
	})
}

// A morph inserts an empty wrapper, and then fills it as a widget would.
func TestLiveRefreshUpdatesWhatHtmxHasMorphed(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const (
			job  = `<b id="job">queued</b>`
			form = `<button hx-post="/start" hx-target="#box" hx-swap="innerMorph">Start</button>`
		)
		s := startLiveSite(t, liveBackend{head: htmxVersions()["htmx 4"], body: region("", firstState+`<div id="box">`+job+`</div>`) + form})
		s.mux.HandleFunc("/start", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `<section><progress></progress>`+job+`</section>`)
		})
		p := s.open(b)
		p.click("Start")
		p.await(`$("progress") && ` + hasSettled)

		s.replace(job, `<section><b id="job">done</b></section>`)
		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`$("#box").innerHTML.replaceAll(' class=""', "")`, `<section><b id="job">done</b></section>`)
		p.expectNoErrors()
	})
}

// Another write ends while htmx delays the swap that shows the error.
func TestLiveErrorOfADelayedSwapStaysInItsForm(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const forms = `<form hx-post="/save" hx-target="#result" hx-swap="innerHTML swap:2s"><input name="name"><div id="result"></div><button>Save</button></form>` +
			`<button hx-post="/like" hx-swap="outerHTML">Like</button>`
		s := startLiveSite(t, liveBackend{head: htmxVersions()["htmx 2"], body: region("", firstState+forms)})
		for path, html := range map[string]string{"/save": "Too short", "/like": "<b>Liked</b>"} {
			s.mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, html) })
		}
		p := s.open(b)
		p.fill("input", "Ada")
		p.click("Save")
		p.await(`$(".htmx-swapping")`)
		p.click("Like")
		p.awaitLiveText("#result", "Too short")

		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`$("#result").textContent`, "Too short")
		p.expectNoErrors()
	})
}

// The response inserts nothing, and triggers an event for which the app shows a toast.
func TestLiveToastOfAnEmptySwapSurvives(t *testing.T) {
	type swap struct{ head, style string }
	swaps := map[string]swap{}
	for name, head := range htmxVersions() {
		swaps[name+" swaps nothing"] = swap{head, "none"}
		swaps[name+" deletes a row"] = swap{head, "delete"}
	}
	forEachCase(t, swaps, func(t *testing.T, b *browser, c swap) {
		const script = `<script>addEventListener("saved", () => $("#toasts").append(document.createElement("output")))</script>`
		form := `<b id="row">Row</b><button hx-post="/save" hx-target="#row" hx-swap="` + c.style + `">Save</button>`
		s := startLiveSite(t, liveBackend{head: c.head + script, body: region("", firstState+`<div id="toasts"></div>`) + form})
		s.mux.HandleFunc("/save", triggerSaved)
		p := s.open(b)
		p.click("Save")
		p.await(`$("output")`)

		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`document.querySelectorAll("output").length`, "1")
		p.expectNoErrors()
	})
}

// A toast is not an error message in the response, so the form's text counts as saved.
func TestLiveFormIsSavedDespiteAToast(t *testing.T) {
	forEachCase(t, htmxVersions(), func(t *testing.T, b *browser, library string) {
		const (
			script = `<script>addEventListener("saved", () => document.body.append(document.createElement("output")))</script>`
			form   = `<form hx-post="/save" hx-swap="none"><input name="name"><button>Save</button></form>`
		)
		s := startLiveSite(t, liveBackend{head: library + script, body: region("", firstState+form)})
		s.mux.HandleFunc("/save", triggerSaved)
		p := s.open(b)
		p.fill("input", "Ada")
		p.click("Save")
		p.await(`$("output")`)

		s.replace(form, "")
		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`document.forms.length + " " + $("gopush-live").hasAttribute("stale")`, "0 false")
		p.expectNoErrors()
	})
}

func triggerSaved(w http.ResponseWriter, _ *http.Request) { w.Header().Set("HX-Trigger", "saved") }

// The row is restored on the backend before the next refresh.
func TestLiveRefreshRestoresARowThatHasFadedOut(t *testing.T) {
	forEachCase(t, htmxVersions(), func(t *testing.T, b *browser, library string) {
		const (
			content = `<div><b id="row">Row</b><i id="count">1</i></div>`
			form    = `<button hx-post="/delete" hx-target="#row" hx-swap="delete swap:200ms">Delete</button>`
		)
		s := startLiveSite(t, liveBackend{head: library, body: region("", firstState+content) + form})
		s.mux.HandleFunc("/delete", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `<i id="count" hx-swap-oob="true">0</i>`)
		})
		p := s.open(b)
		p.click("Delete")
		p.await(`!$("#row") && ` + hasSettled)

		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`$("gopush-live div").textContent`, "Row1")
		p.expectNoErrors()
	})
}

// The response deletes a row and inserts a count, for which the app draws a chart elsewhere.
func TestLiveWidgetsSurviveADeletionBesideAnotherSwap(t *testing.T) {
	type swap struct{ head, style string }
	swaps := map[string]swap{}
	for name, head := range htmxVersions() {
		swaps[name] = swap{head, "delete"}
		swaps[name+" with a delay"] = swap{head, "delete swap:200ms"}
		swaps[name+" with a transition"] = swap{head, "delete transition:true"}
	}
	forEachCase(t, swaps, func(t *testing.T, b *browser, c swap) {
		const script = `<script>htmx.onLoad(() => $("#count.new") && $("#chart:empty")?.append(document.createElement("canvas")))</script>`
		form := `<b id="row">Row</b><i id="count">1</i><button hx-post="/delete" hx-target="#row" hx-swap="` + c.style + `">Delete</button>`
		s := startLiveSite(t, liveBackend{head: c.head + script, body: region("", firstState+`<div id="chart"></div>`) + form})
		s.mux.HandleFunc("/delete", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `<i id="count" class="new" hx-swap-oob="true">0</i>`)
		})
		p := s.open(b)
		p.click("Delete")
		p.await(`$("canvas") && !$("#row") && ` + hasSettled)

		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`document.querySelectorAll("canvas").length`, "1")
		p.expectNoErrors()
	})
}

// The row changes while it is inserted: a script wraps it, or the browser hides its nonce.
func TestLiveRefreshRecognizesAnAppendedRow(t *testing.T) {
	const wrap = `<script nonce="n">{ const card = $(".card"), box = document.createElement("div"); card.before(box); box.append(card) }</script>`
	type swap struct{ head, form, row, response, check string }
	swaps := map[string]swap{}
	for kind, c := range map[string]swap{
		"wrapped": {row: `<div class="card"><b>Card</b></div>` + wrap, check: `$("#list").querySelectorAll("b").length === 1`},
		"nonce":   {row: `<div><b>Card</b><script nonce="n">0</script></div>`, check: `script.isConnected`},
	} {
		for name, head := range htmxVersions() {
			swaps[name+", "+kind] = swap{head, `<button hx-post="/add" hx-target="#list" hx-swap="beforeend">Add</button>`, c.row, c.row, c.check}
		}
		swaps["Turbo, "+kind] = swap{liveLibraries()["Turbo"], turboAddForm, c.row, turboAppend(c.row), c.check}
	}

	forEachCase(t, swaps, func(t *testing.T, b *browser, c swap) {
		const list = `<div id="list">`
		s := startLiveSite(t, liveBackend{
			header: http.Header{"Content-Security-Policy": {"script-src 'nonce-n' 'unsafe-eval'"}},
			head:   c.head + `<meta name="csp-nonce" content="n"><script nonce="n">if (window.htmx) htmx.config.inlineScriptNonce = "n"</script>`,
			body:   region("", firstState+list+`</div>`) + c.form,
		})
		s.mux.HandleFunc("/add", respondAsStream(c.response))
		p := s.open(b)
		p.click("Add")
		p.await(`$("#list b") && ` + hasSettled)
		p.evaluate(`void (window.script = $("#list script"))`)

		s.replace(list, list+c.row)
		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(c.check, "true")
		p.expectNoErrors()
	})
}

const turboAddForm = `<form method="post" action="/add"><button>Add</button></form>`

func turboAppend(row string) string {
	return `<turbo-stream action="append" target="list"><template>` + row + `</template></turbo-stream>`
}

// respondAsStream answers with Turbo's content type, which htmx ignores.
func respondAsStream(html string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/vnd.turbo-stream.html")
		io.WriteString(w, html)
	}
}

// htmx reads handlers and triggers only when it sets an element up. Doing that again for any other
// change would repeat the trigger "load".
func TestLiveRefreshChangesTheHandlersOfHtmx(t *testing.T) {
	forEachCase(t, htmxVersions(), func(t *testing.T, b *browser, library string) {
		const content = `<button hx-on:click="window.shipped = 'first'">Ship</button>` +
			`<i hx-get="/other" hx-swap="none" hx-trigger="first"></i><b hx-get="/other?first" hx-swap="none" hx-trigger="load"></b>`
		const countRequests = `<script>senders = [];
			for (const type of ["htmx:beforeRequest", "htmx:before:request"]) addEventListener(type, ({ target }) => senders.push(target.localName))</script>`
		s := startLiveSite(t, liveBackend{head: library + countRequests, body: region("", firstState+content)})
		p := s.open(b)
		p.await(`senders.includes("b") && ` + hasSettled)
		s.change("first", "second")
		p.awaitLiveText("p", "second")

		p.click("Ship")
		p.expectValue("shipped", "second")
		p.evaluate(`void $("i").dispatchEvent(new Event("second"))`)
		p.await(`senders.includes("i")`)
		p.expectValue(`String(senders)`, "b,i")
	})
}
