package browser

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func TestLivePositionsSaveTheFirstRefresh(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{})
		after := s.node.Load().PushID("other", "{}", "") + "," + s.node.Load().PushID(liveKey, "{}", "")
		s.set(func(b *liveBackend) {
			b.body = `<gopush-live id="live" token="TOKEN(other,` + liveKey + `)" after="` + after + `">` + firstState + `</gopush-live>`
		})
		p := b.browse(t, s.url)
		s.awaitStreams(p, 1)
		p.expectValue(`probe.skip(60_000).then(() => probe.refreshes)`, "0")

		s.change("first", "second")
		p.awaitLiveText("p", "second")
	})
}

// A form with the method GET saves nothing, and is only a link with parameters.
func TestLivePageStaysLiveAfterASearch(t *testing.T) {
	forEachCase(t, liveLibraries(), func(t *testing.T, b *browser, library string) {
		s := startLiveSite(t, liveBackend{head: library, body: region("", firstState+`<form action="/"><input name="q"><button>Search</button></form>`)})
		p := s.open(b)
		p.fill("input", "word")
		p.click("Search")
		p.await(`location.search === "?q=word" && !$("input").value && ` + hasLoaded)

		s.change("first", "second")
		p.awaitLive(`$("p").textContent === "second" && !$("[stale]")`)
		p.expectNoErrors()
	})
}

// The page's URL does not render these results, so a refresh must not take them for its own.
func TestLivePageKeepsTheResultsOfASearchInPlace(t *testing.T) {
	libraries := liveLibraries()
	delete(libraries, "plain")
	forEachCase(t, libraries, func(t *testing.T, b *browser, library string) {
		const form = `<form action="/search" data-turbo-frame="results" hx-get="/search" hx-target="#results" hx-select="b" hx-push-url="false">` +
			`<input name="q"><button>Search</button></form><turbo-frame id="results"></turbo-frame>`
		s := startLiveSite(t, liveBackend{head: library, body: region("", firstState+form)})
		s.mux.HandleFunc("/search", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			io.WriteString(w, `<turbo-frame id="results"><b>Found</b></turbo-frame>`)
		})
		p := s.open(b)
		p.fill("input", "word")
		p.click("Search")
		p.await(`$("b") && ` + hasSettled)

		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`$("b")?.textContent + $("input").value`, "Foundword")
	})
}

// Only the page's own URL can show that a deploy has changed its assets.
func TestLiveSourceMayHaveOtherAssets(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const asset = `<link rel="stylesheet" data-turbo-track="reload" href="data:text/css,page">`
		s := startLiveSite(t, liveBackend{head: asset, body: region(`src="/part"`, firstState)})
		s.mux.HandleFunc("/part", func(w http.ResponseWriter, r *http.Request) {
			part := s.current()
			part.head = strings.Replace(asset, "page", "part", 1)
			s.servePage(w, r, part)
		})
		p := b.browse(t, s.url)
		s.change("first", "second")
		p.awaitLive(`$("p").textContent === "second" && !$("[stale]")`)
	})
}

// The signal of a change can arrive after the rendering from which the element has guessed. The
// next refresh may be far away, for example in a crowd.
func TestLiveEstimateGetsTheNoticeFromALateSignal(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{
			header: http.Header{"Cache-Control": {"no-store"}},
			head:   `<script>probe.hide(true)</script>`,
			body:   region("", `<div><h2>Export</h2><b>Running</b></div>`) + `<script>"may add a widget"</script>`,
		})
		p := b.browse(t, s.url)

		// With this time in the next rendering, the signal is older than that rendering.
		s.set(func(b *liveBackend) { b.claims = jwt.MapClaims{"iat": time.Now().Add(10 * time.Minute).Unix()} })
		s.replace("<b>Running</b>", "")
		p.evaluate(`probe.hide(false)`)
		p.awaitLive(`probe.renderings > 0 && String(probe.warnings).includes("Load the recorder")`)
		p.expectValue(`!$("[stale]")`, "true")

		wait, _, _ := s.pause()
		s.set(func(b *liveBackend) { b.onRefresh = wait })
		s.signal()
		p.awaitStale("partial", "A change of <b> waits")
	})
}
