package browser

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// These tests check how the element finds out what the backend has rendered.

const recorderTag = `<script src="/gopush/live-recorder.js"></script>`

// jobWithWidgets has scripts that change the region in each way and at each time while it loads.
const jobWithWidgets = `<p>first</p><div id="job"><b>Running</b><button disabled class="a">Download</button></div>
<form><textarea id="text"></textarea><script>{
	const editor = Object.assign(document.createElement("div"), { innerHTML: "<ul><li>Bold</ul>" });
	text.before(editor);
	editor.append(text);
	document.write("<i>written</i>");
}</script></form><test-widget></test-widget><time>UTC</time><aside>Tip</aside><table><u>misplaced</u><tr><td>cell</table>`

const widgetScripts = `<script>customElements.define("test-widget", class extends HTMLElement {
	connectedCallback() { this.innerHTML = "<s>widget</s>"; this.title = "ready" }
})</script><script type="module">
	$("time").firstChild.data = "local"; $("aside").remove(); $("button").className = "b";
</script>`

// A page that no cache has stays hidden until its job has ended. It needs no further rendering.
func TestLiveRecorderKnowsWhatTheBackendHasRendered(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{
			header: http.Header{"Cache-Control": {"no-store"}},
			head:   recorderTag + widgetScripts + `<script>probe.hide(true)</script>`,
			body:   region("", jobWithWidgets),
		})
		p := b.browse(t, s.url)
		s.replace("<b>Running</b><button disabled", "<button")
		s.change("first", "second")
		p.evaluate(`probe.hide(false)`)

		p.awaitLiveText("p, #job, li, i, s, time, aside, u", "second|Download|Bold|written|widget|local|misplaced")
		p.expectValue(`String([$("button").disabled, $("button").className, $("test-widget").title])`, "false,b,ready")
		p.expectValue(`String([probe.warnings, window.gopushRecording])`, ",")
	})
}

// The parser extends a text when the next part of the response arrives.
func TestLiveRecorderFollowsAResponseInParts(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{head: recorderTag, body: region("", "<p>first half</p><b>end</b>")})
		wait, _, release := s.pause()
		s.mux.HandleFunc("/seen", func(http.ResponseWriter, *http.Request) { release() })
		s.mux.HandleFunc("/parts", func(w http.ResponseWriter, r *http.Request) {
			page := s.current()
			page.head += `<script>{ const timer = setInterval(() => {
				if (!$("p")?.textContent) return;
				clearInterval(timer);
				$("p").before(document.createElement("canvas"));
				fetch("/seen");
			}, 10) }</script>`
			s.servePage(splitResponse{w, " half", wait}, r, page)
		})

		p := b.browse(t, s.url+"/parts")
		s.change("end", "new end")
		p.awaitLiveText("canvas, p, b", "|first half|new end")
	})
}

// splitResponse sends what precedes a text, and calls wait before it sends the rest.
type splitResponse struct {
	http.ResponseWriter
	text string
	wait func()
}

func (w splitResponse) Write(body []byte) (int, error) {
	start, rest, _ := strings.Cut(string(body), w.text)
	io.WriteString(w.ResponseWriter, start)
	http.NewResponseController(w.ResponseWriter).Flush()
	w.wait()
	_, err := io.WriteString(w.ResponseWriter, w.text+rest)
	return len(body), err
}

func TestLivePageFindsItsOriginalInACacheThatVaries(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startLiveSite(t, liveBackend{
			header: http.Header{"Cache-Control": {"private, max-age=0"}, "Vary": {"Accept"}, "Etag": {`"1"`}},
			body:   region("", `<p>first</p><ul></ul>`) + `<script>$("ul").innerHTML = "<li>added"</script>`,
		})
		p := s.open(b)
		s.change("first", "second")
		p.awaitLiveText("p, li", "second|added")
		p.expectValue(`String(probe.warnings)`, "")
	})
}

func TestLiveEstimateGetsTheNoticeOnlyIfTheDataHasChanged(t *testing.T) {
	forEachCase(t, map[string]bool{"quiet": false, "changed": true}, func(t *testing.T, b *browser, hasChanged bool) {
		s := startLiveSite(t, liveBackend{
			header: http.Header{"Cache-Control": {"no-store"}},
			head:   `<script>probe.hide(true)</script>`,
			body:   region(`reload="off"`, `<p>first</p><div><h2>Export</h2><b>Running</b></div><form></form>`) + `<script>$("form").innerHTML = "<ul><li>Bold</ul>"</script>`,
			claims: jwt.MapClaims{"iat": float64(time.Now().UnixMilli()) / 1000},
		})
		p := b.browse(t, s.url)
		if hasChanged {
			s.change("<b>Running</b>", "")
		}
		// The next token has only the second, and arrives after that second has ended.
		s.set(func(b *liveBackend) { b.claims = jwt.MapClaims{"iat": time.Now().Unix()} })
		p.evaluate(`{ const { now } = Date; Date.now = () => now() + 2000 }`)
		p.evaluate(`addEventListener("gopush-refresh", () => probe.isApplied = true); probe.hide(false)`)
		p.awaitLive(`probe.isApplied && String(probe.warnings).includes("Load the recorder")`)

		if hasChanged {
			p.awaitStale("partial", "A change of <b> waits")
		}
		p.expectValue(`$("li").textContent + !!$("[stale]")`, fmt.Sprint("Bold", hasChanged))
	})
}
