package browser

import (
	"net/http"
	"sync/atomic"
	"testing"
)

// The page loads while the node is down, so the import of the element fails at first.
func TestLivePageStartsWhenTheNodeIsBack(t *testing.T) {
	type outage struct {
		attribute  string
		wantNotice string
		isLong     bool
	}
	forEachCase(t, map[string]outage{
		"short":            {"", `"This page may be out of date."`, false},
		"long":             {"", `"This page may be out of date."`, true},
		"without a notice": {`notice="false"`, "none", false},
	}, func(t *testing.T, b *browser, c outage) {
		s := startLiveSite(t, liveBackend{
			header: http.Header{"Content-Security-Policy": {"script-src 'nonce-n'"}},
			tag:    `<script nonce="n" src="/gopush/live-recorder.js" data-import="/down/live.js"></script>`,
			body: region(`url="/gopush/" after="AFTER" `+c.attribute, firstState+`<button>Open</button><ul><li id="row-0"></li></ul>`) +
				`<script nonce="n">$("li").append(document.createElement("hr"))</script>`,
		})
		// With this position, no message or gap notice makes the page refresh.
		s.replace("AFTER", s.node.Load().PushID(liveKey, "{}", ""))
		var isBack atomic.Bool
		var failures atomic.Int32
		s.mux.HandleFunc("/down/live.js", func(w http.ResponseWriter, r *http.Request) {
			if !isBack.Load() {
				failures.Add(1)
				http.Error(w, "The node is down.", http.StatusBadGateway)
				return
			}
			http.Redirect(w, r, "/gopush/live.js", http.StatusFound)
		})

		p := b.browse(t, s.url)
		p.evaluate(`window.isOld = true`)
		p.click("Open")
		wantFailures := int32(3)
		if c.isLong {
			wantFailures = 42
		}
		if !pollBrowser(func() bool {
			p.evaluate(`probe.skip(20_000)`)
			return failures.Load() >= wantFailures
		}) {
			t.Fatalf("the page has tried %d imports, want %d", failures.Load(), wantFailures)
		}
		p.expectValue(`getComputedStyle($("#live"), "::after").content`, c.wantNotice)

		// The signal of this change is lost.
		s.replace("first", "second")
		isBack.Store(true)
		p.await(`probe.skip(20_000), $("#live").shadowRoot`)
		p.awaitLiveText("p", "second")
		p.expectValue(`getComputedStyle($("#live"), "::after").content`, "none")

		// The user has clicked before the element's start, so the page must not reload for a
		// widget.
		s.change("</ul>", `<li id="row-1"></li></ul>`)
		p.awaitLive(`$("#row-1") && window.isOld && $("hr")`)
		if !c.isLong {
			p.awaitLive(`$("[stale=scripts]")`)
		}
		s.change("second", "third")
		p.awaitLiveText("p", "third")
		p.expectValue("window.isOld", "true")
	})
}
