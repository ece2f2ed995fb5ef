package browser

import (
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"
)

// For CSS transitions, htmx first gives a new element some attributes of the old one with the same
// ID. After a delay, it settles the element, which restores the attributes of the response.

func htmxVersions() map[string]string {
	libraries := liveLibraries()
	maps.DeleteFunc(libraries, func(name, _ string) bool { return !strings.HasPrefix(name, "htmx") })
	return libraries
}

const nextLink = `<a href="/?page=2">Next</a>`

func TestLiveWidgetsSurviveAVisitToASimilarPage(t *testing.T) {
	forEachCase(t, liveLibraries(), func(t *testing.T, b *browser, library string) {
		const widget = `<script>$("#chart").append(document.createElement("canvas"))</script>`
		s := startLiveSite(t, liveBackend{head: library, body: region("", firstState+`<div id="chart"></div>`+nextLink) + widget})
		p := s.open(b)
		s.replace("first", "next")
		p.click("Next")
		p.await(`$("p").textContent === "next" && $("canvas") && ` + hasLoaded + " && " + hasSettled)

		s.change("next", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`document.querySelectorAll("canvas").length`, "1")
		p.expectNoErrors()
	})
}

func TestLiveRefreshIsNotUndoneBySettling(t *testing.T) {
	forEachCase(t, htmxVersions(), func(t *testing.T, b *browser, library string) {
		s := startLiveSite(t, liveBackend{head: library, body: region("", `<p id="job" class="queued">queued</p>`+nextLink)})
		p := s.open(b)
		p.evaluate(`htmx.config.defaultSettleDelay = 3000`)
		s.replace("queued", "running")
		p.click("Next")
		p.await(`$("p").textContent === "running"`)

		s.change("running", "done")
		p.awaitLiveText("p", "done")
		p.awaitLive(hasSettled)
		p.expectValue(`$("p").className`, "done")
		p.expectNoErrors()
	})
}

func TestLiveElementStaysStaleAfterSettling(t *testing.T) {
	forEachCase(t, htmxVersions(), func(t *testing.T, b *browser, library string) {
		s := startLiveSite(t, liveBackend{head: library, body: region("", firstState+nextLink)})
		p := s.open(b)
		s.replace("TOKEN", "")
		p.click("Next")
		p.awaitLive(`$("gopush-live").shadowRoot.querySelector("[part]").textContent && ` + hasSettled)
		p.expectValue(`$("gopush-live").hasAttribute("stale")`, "true")
	})
}

// Apps close a dialog as soon as its form's response arrives. The events of its settling then no
// longer reach the window.
func TestLiveRefreshDoesNotWaitForARemovedElementToSettle(t *testing.T) {
	forEachCase(t, htmxVersions(), func(t *testing.T, b *browser, library string) {
		const dialog = `<div id="dialog"><h1 id="other">Edit</h1><button hx-get="/other" hx-select="h1" hx-target="#dialog">Save</button></div>`
		s := startLiveSite(t, liveBackend{head: library, body: region("", firstState) + dialog})
		p := s.open(b)
		p.evaluate(`for (const type of ["htmx:afterSwap", "htmx:before:settle"]) addEventListener(type, () => $("#dialog").remove())`)
		p.click("Save")
		p.await(`!$("#dialog")`)

		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectNoErrors()
	})
}

func TestLiveRefreshIsNotStoppedByOtherSwaps(t *testing.T) {
	const start = `<script>
		function swapAgain() {
			const text = '<p id="time">12:00</p>', target = $("#ticker");
			if (htmx.version.startsWith("2")) htmx.swap(target, text, { swapStyle: "innerHTML", settleDelay: 1000 });
			else htmx.swap({ text, target, sourceElement: target, swap: "innerHTML settle:1s" });
			setTimeout(swapAgain, 300);
		}
	</script>`
	forEachCase(t, htmxVersions(), func(t *testing.T, b *browser, library string) {
		s := startLiveSite(t, liveBackend{head: library + start, body: region("", firstState) + `<div id="ticker"><p id="time"></p></div>`})
		p := s.open(b)

		// Apps and htmx 4's extension for compatibility send this event, and no settling follows.
		p.evaluate(`void htmx.trigger(document.body, "htmx:afterSwap")`)
		s.change("first", "second")
		p.awaitLiveText("#live p", "second")

		// Each swap begins before the previous one has settled.
		p.evaluate(`swapAgain()`)
		s.change("second", "third")
		p.awaitLiveText("#live p", "third")
		p.expectNoErrors()
	})
}

// A POST starts a job, and another swap settles before the swap that shows the job.
func TestLiveRefreshTellsOverlappingSwapsApart(t *testing.T) {
	const (
		running  = `<p id="job" class="running">running</p>`
		tick     = `<button id="tick" hx-get="/time" hx-swap="outerHTML">Tick</button>`
		slowSwap = `hx-target="#box" hx-swap="innerHTML settle:3s"`
	)
	type swap struct{ head, attributes, response string }
	swaps := map[string]swap{}
	for name, head := range htmxVersions() {
		outOfBand := `<i id="note">Started</i><div id="box" hx-swap-oob="true">` + running + `</div>`
		swaps[name+" out of band"] = swap{head, `hx-target="#form"`, outOfBand}
		swaps[name+" beside"] = swap{head, slowSwap, running}
	}
	renamed := htmxVersions()["htmx 2"] + `<script>htmx.config.settlingClass = "settling"</script>`
	swaps["htmx 2 with its own class"] = swap{renamed, slowSwap, running}

	forEachCase(t, swaps, func(t *testing.T, b *browser, c swap) {
		const box = `<div id="box"><p id="job" class="queued">queued</p></div>`
		form := `<div id="form"><i id="note"></i></div><button hx-post="/start" ` + c.attributes + `>Start</button>`
		s := startLiveSite(t, liveBackend{head: c.head, body: region("", box) + form + tick})
		for path, html := range map[string]string{"/start": c.response, "/time": `<b id="tick">12:00</b>`} {
			s.mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, html) })
		}
		p := s.open(b)
		p.click("Start")
		p.await(`$("p").textContent === "running"`)
		p.click("Tick")
		p.await(`$("b#tick:not(.htmx-added)")`)

		s.change("queued", "done")
		p.awaitLiveText("p", "done")
		p.awaitLive(hasSettled + ` && !$(".settling")`)
		p.expectValue(`$("p").className`, "done")
		p.expectNoErrors()
	})
}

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
