package browser

import (
	"fmt"
	"testing"
)

// These scripts imitate what browsers do to a page that they translate.
const (
	translateLikeChrome = `document.documentElement.classList.add("translated-ltr");
		for (const one of document.querySelectorAll("p, li b")) one.innerHTML = "<font><font>" + one.textContent.toUpperCase();
		$("input").placeholder = "NAME";`
	translateLikeEdge = `for (const one of document.querySelectorAll("p, li b")) {
			one.textContent = one.textContent.toUpperCase();
			one.setAttribute("_msttexthash", "1");
		}`
)

func TestLivePageKeepsItsTranslation(t *testing.T) {
	const widget = `$("li").append(document.createElement("hr"));`
	type page struct {
		script, translate  string
		reloads, hasNotice bool
	}
	forEachCase(t, map[string]page{
		"Chrome":                 {"", translateLikeChrome, false, false},
		"Edge":                   {"", translateLikeEdge, false, false},
		"jQuery":                 {"jQuery = {}", translateLikeChrome, false, false},
		"widget":                 {"", translateLikeChrome + widget, false, true},
		"translation turned off": {widget, translateLikeChrome + `document.documentElement.className = ""`, true, false},
	}, func(t *testing.T, b *browser, c page) {
		content := firstState + `<input placeholder="name"><ul><li id="row-0"><b>old</b></li></ul>`
		s := startLiveSite(t, liveBackend{tag: singleTag, body: region("", content) + "<script>" + c.script + "</script>"})
		p := s.open(b)
		p.evaluate(`window.isOld = true;` + c.translate)

		s.replace("</ul>", `<li id="row-1"><b>new</b></li></ul>`)
		s.change("first", "second")
		p.awaitLive(fmt.Sprintf(`$("#row-1") && $("#live").shadowRoot && !window.isOld === %t`, c.reloads))
		s.change("second", "third")
		p.awaitLiveText("p", "third")
		p.expectValue(`String([$("b").textContent === "old", !!$("[stale]")])`, fmt.Sprintf("%t,%t", c.reloads, c.hasNotice))
	})
}
