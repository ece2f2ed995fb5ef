package browser

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// Templates write a false value as text. These tests check that this text turns off each attribute
// of both elements, and that other values still turn it on.

// attributeValue is a value of an attribute that is either on or off.
type attributeValue struct {
	text string
	isOn bool
}

func attributeValues() map[string]attributeValue {
	return map[string]attributeValue{
		"false": {"false", false}, "Python's False": {"False", false}, "empty": {"", true}, "true": {"true", true},
	}
}

func TestLiveFalseTurnsOffPreviews(t *testing.T) {
	values := attributeValues()
	values["off"] = attributeValue{"off", false}
	forEachCase(t, values, func(t *testing.T, b *browser, value attributeValue) {
		s := startLiveSite(t, liveBackend{body: region(`previews="`+value.text+`"`, `<p id="a">first</p>`)})
		p := s.open(b)
		p.evaluate(`addEventListener("gopush-changed", () => (window.wasInserted ||= $("p").textContent === "pushed"))`)

		s.replace("first", "second")
		s.preview(`<p id="a">pushed</p>`)
		p.awaitLiveText("p", "second")
		p.expectValue("!!window.wasInserted", fmt.Sprint(value.isOn))
	})
}

// With jQuery, a page without the attribute would reload.
func TestLiveFalseTurnsOffReloadsAndIgnoring(t *testing.T) {
	forEachCase(t, attributeValues(), func(t *testing.T, b *browser, value attributeValue) {
		content := firstState + `<h2 data-gopush-ignore="` + value.text + `"><!-- text --></h2><ul></ul>`
		s := startLiveSite(t, liveBackend{tag: singleTag, body: region(`reload="`+value.text+`"`, content) + "<script>jQuery = {}</script>"})
		p := s.open(b)
		p.evaluate(`window.isOld = true`)

		s.replace("<!-- text -->", "new")
		s.change("first", "second")
		p.awaitLiveText("p", "second")
		p.expectValue(`$("h2").textContent === ""`, fmt.Sprint(value.isOn))

		s.replace("new</h2>", "</h2>")
		s.change("</ul>", "<li><button>Like</button></li></ul>")
		p.awaitLive(fmt.Sprintf(`$("button") && !window.isOld === %t`, value.isOn))
		s.change("second", "third")
		p.awaitLiveText("p", "third")
		p.expectValue(`!window.isOld`, fmt.Sprint(value.isOn))
	})
}

func TestLiveFalseTurnsOffNoticesAndAddresses(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const attributes = `src="false" url="False" after="false" notice="false" editing-notice="False"`
		const notice = `$("#live").shadowRoot.querySelector("[part]").textContent`
		s := startLiveSite(t, liveBackend{body: region(attributes, firstState+`<form><input value="old"><button></button></form>`)})
		// The site serves its page at any path.
		s.mux.HandleFunc("/false", http.NotFound)
		p := s.open(b)
		s.change("first", "second")
		p.awaitLiveText("p", "second")

		p.fill("input", "draft")
		s.change("old", "new")
		p.awaitLive(`$("[stale=editing]")`)
		p.expectValue(notice, "")

		s.set(func(b *liveBackend) { b.status = http.StatusForbidden })
		s.signal()
		p.awaitLive(`$("[stale=stopped]")`)
		p.expectValue(notice, "")
		p.evaluate(`$("#live").setAttribute("notice", "A false alarm?"); dispatchEvent(new Event("input"))`)
		p.expectValue(notice, "A false alarm?")
	})
}

func TestElementFalseTurnsOffEachAttribute(t *testing.T) {
	forEachCase(t, map[string]string{"false": "false", "Python's False": "False"}, func(t *testing.T, b *browser, value string) {
		const tag = `<gopush-inbox token-url="/token" url=OFF keys=OFF inline=OFF auto-read=OFF badge=OFF locale=OFF theme=OFF texts=OFF>`
		s := startSDKSite(t)
		p := b.browseAsAda(t, s.servePagesWithPolicy("", "", map[string]string{"/": strings.ReplaceAll(tag, "OFF", value)}))
		p.evaluate(`inbox = ` + element + `; warnings = []; console.warn = (text) => warnings.push(text);
			addEventListener("gopush-count", ({detail}) => (window.counts = detail));
			import(document.querySelector("header").dataset.node + "/gopush.js").then(() => 0)`)
		p.await("counts.unseen === 1")
		p.awaitInElement(".gopush-badge, li")
		p.expectValue(`String([inbox.inline, inbox.autoRead, getComputedStyle(inbox).display, warnings])`, "false,false,inline-block,")

		p.evaluate(`inbox.setAttribute("badge", "unread"); inbox.setAttribute("user", "ada")`)
		p.awaitInElement(".gopush-badge", "1")
		p.evaluate(`inbox.setAttribute("inline", "true"); inbox.setAttribute("auto-read", "")`)
		p.awaitInElement(".gopush-title", "for ada")
		p.expectValue("inbox.autoRead", "true")

		p.evaluate(`inbox.setAttribute("user", "` + value + `")`)
		p.awaitSignedOutElement()
		p.evaluate(`inbox.setAttribute("token-url", "` + value + `")`)
		p.await(`!inbox.client && inbox.shadowRoot.textContent === ""`)
		p.expectNoErrors()
	})
}
