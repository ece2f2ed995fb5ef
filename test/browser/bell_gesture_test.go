package browser

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// These tests check that one gesture acts once in the bell, and on what the user has seen.

// freezeClock makes the page's clock move only with the variable "clock", so that a busy machine
// does not click too late.
const freezeClock = `clock = performance.now(); performance.now = () => clock;`

// spot is a place in a page of Chromium. Its methods send input as the operating system does,
// which counts the clicks of a double click.
type spot struct {
	p       *tab
	session string
	x, y    json.Number
}

// spotOf returns the middle of the element that an expression yields.
func (p *tab) spotOf(expression string) spot {
	p.t.Helper()
	return p.spotAt(p.await(`((e) => {
		const r = e.getBoundingClientRect(), x = Math.round(r.x + r.width / 2), y = Math.round(r.y + r.height / 2);
		return e.getRootNode().getAnimations().length === 0 && e.contains(e.getRootNode().elementFromPoint(x, y)) && x + " " + y;
	})(` + expression + `)`))
}

// spotAt returns the spot with coordinates such as "120 45".
func (p *tab) spotAt(place string) spot {
	p.t.Helper()
	x, y, _ := strings.Cut(place, " ")
	var result struct{ Session string }
	p.call("goog:cdp.getSession", nil, &result)
	return spot{p, result.Session, json.Number(x), json.Number(y)}
}

func (s spot) send(method string, params jsonObject) {
	s.p.t.Helper()
	s.p.must(s.p.b.call("goog:cdp.sendCommand", jsonObject{"method": method, "params": params, "session": s.session}, nil))
}

func (s spot) hover() {
	s.p.t.Helper()
	s.send("Input.dispatchMouseEvent", jsonObject{"type": "mouseMoved", "x": s.x, "y": s.y})
}

// click sends the nth click of a series.
func (s spot) click(n int) {
	s.p.t.Helper()
	for _, kind := range []string{"mousePressed", "mouseReleased"} {
		s.send("Input.dispatchMouseEvent", jsonObject{"type": kind, "x": s.x, "y": s.y, "button": "left", "clickCount": n})
	}
}

// tap sends a tap that the browser does not count, as in Safari.
func (s spot) tap() {
	s.p.t.Helper()
	for _, kind := range []string{"mousePressed", "mouseReleased"} {
		// A real tap's click would come at an unknown time, and Chromium would count it.
		s.send("Input.dispatchMouseEvent", jsonObject{"type": kind, "x": s.x, "y": s.y, "button": "left", "clickCount": 1, "pointerType": "pen"})
	}
}

func (s spot) doubleClick() {
	s.p.t.Helper()
	s.hover()
	s.click(1)
	s.click(2)
}

func (s spot) doubleTap() {
	s.p.t.Helper()
	s.tap()
	s.tap()
}

// bellPage is a page with an open bell, which has the unread messages c, b and a.
type bellPage struct {
	*tab
	site *sdkSite
	root string // an expression for the node that contains the bell
}

// forEachBell runs test with the element and with the React component.
func forEachBell(t *testing.T, test func(p bellPage)) {
	t.Parallel()
	for _, kind := range []string{"element", "React"} {
		t.Run(kind, func(t *testing.T) {
			inFirstBrowser(t, func(t *testing.T, b *browser) {
				p := bellPage{site: startSDKSite(t), root: "document"}
				p.site.push("news:1", "a", "b", "c")
				const keys = `[{"key": "news:1", "label": "News"}]`
				if kind == "React" {
					p.tab = p.site.open(b.newTab(t), "ada", "", `renderInbox({keys: `+keys+`})`)
				} else {
					tag := strings.Replace(plainElement, " ", " keys='"+keys+"' ", 1)
					p.tab = b.browseAsAda(t, p.site.servePagesWithPolicy("", moduleTag("/gopush.js"), map[string]string{"/": tag}))
					p.root = shadow
				}
				p.evaluate(freezeClock)
				test(p)
				p.expectNoErrors()
			})
		})
	}
}

// find returns the place of a control, after the user has had time to look at the page.
func (p bellPage) find(selector string) spot {
	p.t.Helper()
	s := p.spotOf(fmt.Sprintf("%s.querySelector(%s)", p.root, quoteJS(selector)))
	p.evaluate("clock += 1000")
	return s
}

// awaitRows waits for the titles of the list, in which a star marks an unread message.
func (p bellPage) awaitRows(want string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`[...%s.querySelectorAll(".gopush-item")].map((row) =>
		("unread" in row.dataset ? "*" : "") + row.querySelector(".gopush-title").textContent).join(" ") === %q`, p.root, want))
}

func TestBellActsOnceForADoubleClickOrTap(t *testing.T) {
	t.Parallel()
	for name, twice := range map[string]func(spot){"click": spot.doubleClick, "tap": spot.doubleTap} {
		t.Run(name, func(t *testing.T) {
			forEachBell(t, func(p bellPage) {
				twice(p.find(".gopush-bell"))
				p.awaitRows("*c *b *a")
				twice(p.find("[aria-label='Mark as read']"))
				p.awaitRows("c *b *a")
				twice(p.find("[aria-label='Mark as unread']"))
				p.awaitRows("*c *b *a")
				twice(p.find("[aria-label=Archive]"))
				p.awaitRows("*b *a")

				p.site.push("news:1", "d", "e")
				twice(p.find("[role=tab]:nth-child(2)"))
				p.awaitRows("*e *d *b *a")
				twice(p.find("[aria-label='Mark as read']"))
				p.awaitRows("*d *b *a")
				twice(p.find(".gopush-link"))
				p.awaitRows("*b *a")

				twice(p.find("[aria-label=Settings]"))
				twice(p.find("[role=switch]"))
				twice(p.find("[role=switch][aria-checked=false]"))
				twice(p.find(".gopush-choices button"))
				twice(p.find(".gopush-notice button"))
				p.await("!" + p.root + `.querySelector(".gopush-notice")`)
				p.awaitRows("*b *a")

				// The first click closes the list, so the second one lands on the page.
				p.site.node.PushID("news:1", `{"title":"link","url":"#link"}`, "")
				p.awaitRows("*link *b *a")
				p.evaluate(`clicks = 0; document.addEventListener("click", () => clicks++)`)
				link := p.find("a")
				twice(link)
				p.await(`location.hash === "#link"`)
				p.expectValue("clicks", "1")
				p.evaluate("clock += 1000")
				link.click(1)
				p.expectValue("clicks", "2")
			})
		})
	}
}

func TestBellTakesDeliberateClicksAtOnePlace(t *testing.T) {
	forEachBell(t, func(p bellPage) {
		p.site.push("news:1", "d", "e", "f")
		p.find(".gopush-bell").click(1)
		p.awaitRows("*f *e *d *c *b *a")
		archive := p.find("[aria-label=Archive]")
		archive.doubleClick()
		archive.click(3)
		p.awaitRows("*e *d *c *b *a")

		// A user who keeps clicking archives a message each half second.
		p.evaluate("clock += 501")
		archive.click(3)
		p.awaitRows("*d *c *b *a")

		// An app's test needs no pause.
		archive.hover()
		archive.click(1)
		p.awaitRows("*c *b *a")

		p.evaluate("clock += 501")
		archive.tap()
		p.awaitRows("*b *a")
		p.evaluate("clock += 501")
		archive.tap()
		p.awaitRows("*a")
	})
}

// Android counts two quick taps as a double tap even if they are 100 pixels apart.
func TestBellTakesQuickTapsOnNeighbouringRows(t *testing.T) {
	forEachBell(t, func(p bellPage) {
		p.find(".gopush-bell").click(1)
		p.awaitRows("*c *b *a")
		first, second := p.find("li:nth-child(1) .gopush-link"), p.find("li:nth-child(2) .gopush-link")
		first.click(1)
		second.click(2)
		p.awaitRows("c b *a")
	})
}

func TestBellIgnoresAClickOnARowThatHasJustMoved(t *testing.T) {
	forEachBell(t, func(p bellPage) {
		p.find(".gopush-bell").click(1)
		archive := p.find("[aria-label=Archive]")
		archive.hover()
		p.site.push("news:1", "d")
		p.awaitRows("*d *c *b *a")
		// This waits until the new row has stopped moving.
		p.spotOf(p.root + `.querySelector("[aria-label=Archive]")`)
		archive.click(1)
		p.evaluate("clock += 501")
		p.site.push("news:1", "e")
		p.awaitRows("*e *d *c *b *a")
		second := p.spotOf(p.root + `.querySelector("li:nth-child(2) [aria-label=Archive]")`)
		archive.tap()

		// A user who moves the mouse has aimed again.
		second.hover()
		second.click(1)
		p.awaitRows("*e *c *b *a")

		// The rows above a change have not moved.
		archive.tap()
		p.awaitRows("*c *b *a")
	})
}

func TestBellActsOnceForAKeyThatIsHeld(t *testing.T) {
	forEachBell(t, func(p bellPage) {
		bell := p.find(".gopush-bell")
		bell.send("Emulation.setFocusEmulationEnabled", jsonObject{"enabled": true})
		bell.click(1)
		p.awaitRows("*c *b *a")
		enter := func(isRepeat bool) {
			bell.send("Input.dispatchKeyEvent", jsonObject{"type": "keyDown", "key": "Enter", "text": "\r", "autoRepeat": isRepeat})
		}

		p.await(p.root + `.activeElement.matches("[role=dialog]")`)
		p.evaluate(p.root + `.querySelector("[aria-label=Archive]").focus()`)
		enter(false)
		p.await(p.root + `.activeElement.matches(".gopush-link")`)
		enter(true)
		p.awaitRows("*b *a")
		enter(false)
		p.awaitRows("b *a")
	})
}

// A long notification shows its whole text after a click or a key, but no row changes its height
// between a press and its release.
func TestBellTakesEachPressBesideLongNotifications(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		p := bellPage{site: startSDKSite(t), root: "document"}
		for _, title := range []string{"a", "b", "c", "d", "e"} {
			p.site.node.PushID("news:1", `{"title":"`+title+`","text":"1\n2\n3\n4\n5\n6\n7\n8"}`, "")
		}
		p.site.network.SetDelay(100 * time.Millisecond)
		p.tab = p.site.open(b.newTab(t), "ada", "", `renderInbox({keys: ["news:1"], defaultOpen: true})`)
		p.resize(800, 700)
		p.awaitRows("*e *d *c *b *a")
		p.evaluate(freezeClock)

		press := func(selector string) {
			t.Helper()
			const heights = `[...document.querySelectorAll(".gopush-item")].map((row) => row.offsetHeight).join()`
			x, y, _ := strings.Cut(p.await(`((r) => !document.getAnimations().length && Math.round(r.x + r.width / 2) + " " + Math.round(r.y + r.height / 2))
				(document.querySelector(`+quoteJS(selector)+`).getBoundingClientRect())`), " ")
			before := p.evaluate("clock += 1000, " + heights)

			// The pause keeps WebDriver from counting a double click.
			down, up := jsonObject{"type": "pointerDown", "button": 0}, jsonObject{"type": "pointerUp", "button": 0}
			p.perform("pointer", jsonObject{"type": "pause", "duration": 700}, jsonObject{"type": "pointerMove", "x": json.Number(x), "y": json.Number(y)}, down)
			p.expectValue(heights, before)
			p.perform("pointer", up)
		}
		isWhole := func(row string) string {
			return `((e) => e.scrollHeight <= e.clientHeight)(document.querySelector("li:nth-child(` + row + `) .gopush-text"))`
		}

		press("[aria-label=Archive]")
		p.awaitRows("*d *c *b *a")
		press("[aria-label=Archive]")
		p.awaitRows("*c *b *a")

		p.expectValue(isWhole("1"), "false")
		press(".gopush-link")
		p.await(isWhole("1"))
		press("li:nth-child(2) [aria-label=Archive]")
		p.awaitRows("c *a")

		p.evaluate(`document.querySelector(".gopush-link").focus()`)
		p.press("\ue015") // ArrowDown
		p.await(isWhole("2"))
		press("li:nth-child(2) [aria-label=Archive]")
		p.awaitRows("c")
		p.expectNoErrors()
	})
}
