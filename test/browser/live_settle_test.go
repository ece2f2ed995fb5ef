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
