package browser

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// reloadSite is a site whose script sets up its buttons once, and whose element has "reload".
type reloadSite struct {
	*liveSite
	loads atomic.Int32
}

func startReloadSite(t *testing.T, more string) *reloadSite {
	const setUp = `<script>for (const button of document.querySelectorAll("li button")) button.textContent = "ready"</script>`
	body := region("reload", firstState+`<ul><li id="row-0"><button></button></li></ul><input><a href="#">Link</a>`+more) + setUp
	s := &reloadSite{liveSite: startLiveSite(t, liveBackend{head: recorderTag, body: body})}
	s.mux.HandleFunc("/{$}", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Gopush-Refresh") == "" {
			s.loads.Add(1)
		}
		s.servePage(w, r, s.current())
	})
	return s
}

func (s *reloadSite) addRow(id int) {
	s.replace("</ul>", fmt.Sprintf(`<li id="row-%d"><button></button></li></ul>`, id))
}

func (s *reloadSite) expectLoads(want int32) {
	s.t.Helper()
	if got := s.loads.Load(); got != want {
		s.t.Errorf("the page was loaded %d times, want %d", got, want)
	}
}

const noticeText = `$("#live").shadowRoot.textContent`

func TestLiveReloadSetsUpNewElementsAtMostTwiceAMinute(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startReloadSite(t, `<div style="height: 50px; overflow: auto"><div style="height: 500px"></div></div><hr style="height: 5000px">`)
		p := s.open(b)
		p.evaluate(`scrollTo(0, 700); $("div").scrollTop = 200`)

		s.change("first", "second")
		p.awaitLiveText("p", "second")
		s.expectLoads(1)

		for row := 1; row <= 2; row++ {
			s.addRow(row)
			s.signal()
			p.awaitLiveText("button", "ready"+strings.Repeat("|ready", row))
			p.await(`Math.abs(scrollY - 700) < 100 && $("div").scrollTop === 200`)
		}

		s.addRow(3)
		s.signal()
		p.awaitStale("scripts", "twice")
		s.expectLoads(3)

		p.evaluate(`{ const { now } = Date; Date.now = () => now() + 60_000 }`)
		p.awaitLiveText("button", "ready|ready|ready|ready")
		s.expectLoads(4)
	})
}

// Each rendering of this page has another element, as with a random quotation.
func TestLiveReloadNeedsANewSignal(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startReloadSite(t, `<img id="a" alt="">`)
		s.set(func(b *liveBackend) { b.onRefresh = func() { s.replace(`<img id="a`, `<img id="aa`) } })
		p := s.open(b)
		p.evaluate(`probe.fire("renewal")`)
		p.awaitStale("scripts", "no signal")
		s.expectLoads(1)

		p.evaluate(`window.isOld = true`)
		s.signal()
		// The new page gets the recent signal, but the refresh for it has the elements of the load.
		p.awaitLive(`!window.isOld && probe.refreshes > 0 && !probe.pending`)
		p.evaluate(`probe.skip(60_000).then(() => $("#live").refresh())`)
		p.awaitStale("scripts", "no signal")
		s.expectLoads(2)
	})
}

func TestLiveReloadDisturbsNoUser(t *testing.T) {
	type obstacle struct {
		act           func(p *tab)
		cause, notice string
	}
	run := func(script string) func(*tab) { return func(p *tab) { p.evaluate(script) } }
	const problem = "New parts of this page may not work yet."
	const advice = problem + " Reload it to use them."

	forEachCase(t, map[string]obstacle{
		"click":    {func(p *tab) { p.click("Link") }, "has used", advice},
		"keyboard": {func(p *tab) { p.press("Tab") }, "has used", advice},
		"loaded rows": {func(p *tab) {
			for range 2 {
				p.evaluate(`new Promise((resolve) => {
					document.body.insertAdjacentHTML("beforeend", '<hr style="height: 2000px">');
					addEventListener("scroll", () => resolve(), { once: true });
					scrollBy(0, 500);
				})`)
			}
		}, "has used", advice},
		"paused media": {run(`void Object.defineProperty($("audio"), "currentTime", { value: 1 })`), "playing", advice},
		"draft":        {func(p *tab) { p.fill("input", "draft") }, "has used", problem},
		"selection":    {run(`getSelection().selectAllChildren($("p"))`), "selected", advice},
		"dialog":       {run(`$("dialog").showModal()`), "dialog", advice},
		"media":        {run(`void Object.defineProperty($("audio"), "paused", { value: false })`), "playing", advice},
		"absence":      {run(`{ const { now } = Date; Date.now = () => now() + 601_000 }`), "absent", advice},
		"restored draft": {func(p *tab) {
			p.evaluate(`window.isOld = true; setTimeout(() => location.reload())`)
			p.await(`!window.isOld && $("#live").shadowRoot`)
			p.evaluate(`$("input").name = "text"; $("input").value = "restored"`)
		}, "restored", advice},
		"POST": {func(p *tab) {
			p.evaluate(`window.isOld = true; setTimeout(() => $("form").submit())`)
			p.awaitLive(`!window.isOld && probe.refreshes > 0 && !probe.pending`)
		}, "POST", advice},
	}, func(t *testing.T, b *browser, o obstacle) {
		s := startReloadSite(t, `<dialog>Sure?</dialog><audio></audio><form method="post"></form>`)
		p := s.open(b)
		o.act(p)
		loads := s.loads.Load()

		s.addRow(1)
		s.signal()
		p.awaitStale("scripts", o.cause)
		p.expectValue(noticeText, o.notice)
		p.awaitLiveText("button", "ready|")
		s.expectLoads(loads)
	})
}

// The page that sends this form lacks the element's script, so it leaves no note.
func TestLiveReloadRepeatsNoPost(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startReloadSite(t, "")
		var posts atomic.Int32
		s.mux.HandleFunc("GET /shop", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `<!doctype html><form method="post" action="/"><button>Buy</button></form>`)
		})
		s.mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
			posts.Add(1)
			s.servePage(w, r, s.current())
		})
		p := b.browse(t, s.url+"/shop")
		p.click("Buy")
		s.awaitStreams(p, 1)

		s.addRow(1)
		s.signal()
		p.awaitLiveText("button", "ready|ready")
		if got := posts.Load(); got != 1 {
			t.Errorf("the form was posted %d times, want 1", got)
		}
	})
}

func TestLiveReloadUpdatesAWidget(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const widget = `<input id="due" value="May" hidden><script>due.insertAdjacentHTML("afterend", "<b>" + due.value + "</b>")</script>`
		s := startReloadSite(t, widget)
		p := s.open(b)
		s.change("May", "June")
		p.awaitLive(`$("b").textContent === "June" && !$("[stale]")`)
	})
}

func TestLiveNoticeSaysThatAScriptsTextIsLost(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startReloadSite(t, `<span onclick="this.textContent = '1 of 5'">0 of 5</span><button onclick="$('span').click()">Select</button>`)
		p := s.open(b)
		p.click("Select")
		s.change(">0 of 5", ">0 of 4")
		p.awaitStale("scripts", "<span> needs its script")
	})
}

func TestLiveReloadLeavesTimeToReadAFlashMessage(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startReloadSite(t, `<div data-gopush-ignore>Saved</div>`)
		p := b.browse(t, s.url)
		p.evaluate(`addEventListener("pagehide", () => sessionStorage.shownFor = performance.now())`)
		s.addRow(1)
		s.signal()
		p.await(`$("#row-1")`)
		p.tryEvaluate(`void probe.skip(20_000)`) // On a slow machine, the page may be reloading already.
		p.await(`$("#row-1").textContent === "ready"`)
		p.expectValue(`sessionStorage.shownFor >= 10_000`, "true")
	})
}

// Many layouts have an empty place for flash messages. A message that outlasts a reload is no
// flash.
func TestLiveReloadWaitsForNoOtherIgnoredElement(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startReloadSite(t, `<div data-gopush-ignore> </div>`)
		// The page's clock stands still, so a pause would never end.
		s.set(func(b *liveBackend) { b.head += `<script>performance.now = () => 5000</script>` })
		p := b.browse(t, s.url)
		s.replace("> </div>", ">Welcome</div>")

		for row := 1; row <= 2; row++ {
			p.await(hasLoaded)
			s.addRow(row)
			s.signal()
			p.await(fmt.Sprintf(`$("#row-%d").textContent === "ready"`, row))
		}
	})
}

func TestLiveReloadGivesNoClickToAnotherRecord(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startReloadSite(t, "")
		p := s.open(b)
		p.moveTo("ready")

		// The clock of the reloaded page stands still, so that a busy machine does not click too
		// late.
		s.set(func(b *liveBackend) {
			b.head += `<script>performance.now = () => 0; clicks = 0; document.onclick = () => clicks++</script>`
		})
		s.change("<ul>", `<ul><li id="row-1"><button></button></li>`)
		p.await(`$("#row-1").textContent === "ready" && document.readyState === "complete"`)

		for _, want := range []string{"0", "1"} {
			p.perform("pointer", jsonObject{"type": "pointerDown", "button": 0}, jsonObject{"type": "pointerUp", "button": 0})
			p.expectValue("clicks", want)
		}
	})
}
