package browser

import (
	"fmt"
	"strings"
	"testing"
)

// stopClock lets the page's clock stand still after the next addition, so that a busy machine does
// not click too late.
const stopClock = `addEventListener("gopush-added", () => {
	window.clock = performance.now();
	performance.now = () => clock;
}, { once: true })`

func TestLiveClickOnAnotherRecordIsIgnored(t *testing.T) {
	const row = `<li id="ticket-%d" style="height: 40px"><button onclick="clicks.push(%[1]d)">Close %[1]d</button></li>`
	first, second := fmt.Sprintf(row, 1), fmt.Sprintf(row, 2)
	refresh := func(rows string) func(*liveSite) { return func(s *liveSite) { s.change(first, rows) } }
	down, up := jsonObject{"type": "pointerDown", "button": 0}, jsonObject{"type": "pointerUp", "button": 0}
	click := func(p *tab) { p.perform("pointer", down, up) }

	type scene struct {
		change func(s *liveSite)
		act    func(p *tab)
		want   string
	}
	forEachCase(t, map[string]scene{
		"refresh": {refresh(second + first), click, ""},
		"preview": {func(s *liveSite) {
			s.replace(first, second+first)
			s.preview(`<ul id="list">` + second + first + `</ul>`)
		}, click, ""},
		"second click": {refresh(second + first), func(p *tab) { p.perform("pointer", down, up, down, up) }, "2"},
		"later click": {refresh(second + first), func(p *tab) {
			p.evaluate(`clock += 501`)
			click(p)
		}, "2"},
		"later click, just after a refresh that moves nothing": {refresh(second + first), func(p *tab) {
			p.evaluate(`clock += 400; $("#live").refresh(); new Promise((resolve) => addEventListener("gopush-refresh", () => resolve(0)))`)
			p.evaluate(`clock += 101`)
			click(p)
		}, "2"},
		"pointer that jumps": {refresh(second + first), func(p *tab) {
			p.moveTo("Close 1")
			p.click("Close 2")
		}, "2"},
		"row below":   {refresh(first + second), click, "1"},
		"same record": {refresh(strings.NewReplacer("<button", "<a href=#", "</button", "</a", "Close 1", "Close 2").Replace(first)), click, "1"},
	}, func(t *testing.T, b *browser, c scene) {
		s := startLiveSite(t, liveBackend{body: region("previews", `<ul id="list">`+first+`</ul>`)})
		p := s.open(b)
		p.moveTo("Close 1")
		p.evaluate("clicks = []; " + stopClock)
		c.change(s)
		p.await(`$("ul").textContent.includes("Close 2")`)

		c.act(p)
		p.expectValue(`String(clicks)`, c.want)
	})
}

// A browser handles keys only in its active window.
func TestLiveClickGuardIgnoresNoKey(t *testing.T) {
	runInBrowsers(t, func(t *testing.T, b *browser) {
		const row = `<li id="ticket-%d"><button onclick="window.closedID = %[1]d">Close</button></li>`
		s := startLiveSite(t, liveBackend{body: region("", "<ul>"+fmt.Sprintf(row, 1)+"</ul>")})
		p := s.open(b)
		p.moveTo("Close")
		p.evaluate(stopClock)
		s.change("<ul>", "<ul>"+fmt.Sprintf(row, 2))
		p.await("window.clock")

		p.evaluate(`$("button").focus()`)
		p.press("Enter")
		p.await("window.closedID === 2")
	})
}

func TestLiveClickGuardKnowsTheRecordOfAControl(t *testing.T) {
	type scene struct {
		before, after string
		isIgnored     bool
	}
	form := func(id int) string { return fmt.Sprintf(`<form action="/t/%d/close"><button>Go</button></form>`, id) }
	link := func(id int) string { return fmt.Sprintf(`<p><a href="/t/%d">Go</a></p>`, id) }
	forEachCase(t, map[string]scene{
		"forms in a record": {`<div id="p-7">` + form(1) + `</div>`, `<div id="p-7">` + form(2) + form(1) + `</div>`, true},
		"links in a layout": {`<div>` + link(1) + `</div><div>` + link(9) + `</div>`, `<div>` + link(2) + link(1) + `</div><div>` + link(9) + `</div>`, true},
		"IDs by position":   {`<li id="row0">` + form(1), `<li id="row0">` + form(2) + `<li id="row1">` + form(1), true},
		"row with a count":  {`<li><b>1</b>` + link(1), `<li><b>2</b>` + link(1), false},
		"link that stays":   {`<div>` + link(1) + `</div><div>` + link(9) + `</div>`, `<div>` + link(1) + form(2) + `</div><div>` + link(9) + `</div>`, false},
	}, func(t *testing.T, b *browser, c scene) {
		s := startLiveSite(t, liveBackend{body: region("", c.before)})
		p := s.open(b)
		p.moveTo("Go")
		p.evaluate("clicks = 0; document.onclick = () => (clicks++, false); " + strings.Replace(stopClock, "added", "refresh", 1))
		s.change(c.before, c.after)
		p.await("window.clock")

		p.perform("pointer", jsonObject{"type": "pointerDown", "button": 0}, jsonObject{"type": "pointerUp", "button": 0})
		p.expectValue("clicks === 0", fmt.Sprint(c.isIgnored))
	})
}

// The first tap deletes a record, and the refresh puts the next record's button under the finger.
func TestLiveSecondTapOnAnotherRecordIsIgnored(t *testing.T) {
	const row = `<li id="ticket-%d" style="height: 60px"><button onclick="taps.push(%[1]d)">Close</button></li>`
	type scene struct {
		pause  int // the milliseconds between the first tap and the refresh
		button string
		want   string
	}
	t.Parallel()
	for name, c := range map[string]scene{
		"double tap":    {0, "#ticket-2 button", "1"},
		"later tap":     {501, "#ticket-2 button", "1,2"},
		"another place": {0, "#ticket-3 button", "1,3"},
	} {
		t.Run(name, func(t *testing.T) {
			inFirstBrowser(t, func(t *testing.T, b *browser) {
				s := startLiveSite(t, liveBackend{body: region("previews", `<ul id="list">`+fmt.Sprintf(row, 1)+"</ul>")})
				p := s.open(b)
				p.evaluate("taps = []; " + freezeClock)
				p.spotOf(`$("button")`).tap()
				p.evaluate(fmt.Sprint("clock += ", c.pause))

				// Unlike a refresh, a preview needs no running clock.
				rows := fmt.Sprintf(row, 2) + fmt.Sprintf(row, 3)
				s.replace(fmt.Sprintf(row, 1), rows)
				s.preview(`<ul id="list">` + rows + "</ul>")
				p.spotOf(`$("` + c.button + `")`).tap()
				p.expectValue("String(taps)", c.want)
			})
		})
	}
}
