package browser

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
)

// tab is a page in a browser. A test runs scripts in it, and clicks and types as people do.
type tab struct {
	t       *testing.T
	b       *browser
	context string // the ID of the browsing context
	clicks  int

	mu       sync.Mutex // guards the fields below
	requests []string   // the requested URLs; recorded only in a console tab
	errors   []string   // uncaught exceptions, and the output of console.error
	printed  []string   // the output of console.log that expectPrinted has not checked yet
}

// bidiEvent holds the parameters of the events that tabs record.
type bidiEvent struct {
	Context     string
	Source      struct{ Context string }
	Request     struct{ URL string }
	Level, Text string
}

// newTab opens about:blank in a window of its own, which is closed when the test ends. Browsers
// slow down a tab that is hidden behind another one.
func (b *browser) newTab(t *testing.T) *tab {
	t.Helper()
	p := &tab{t: t, b: b}
	var created struct{ UserContext, Context string }
	p.must(b.call("browser.createUserContext", jsonObject{}, &created))
	user := created.UserContext
	t.Cleanup(func() { p.must(b.call("browser.removeUserContext", jsonObject{"userContext": user}, nil)) })
	p.must(b.call("browsingContext.create", jsonObject{"type": "window", "userContext": user}, &created))
	p.context = created.Context
	b.mu.Lock()
	b.tabs[p.context] = p
	b.mu.Unlock()
	p.subscribe("log.entryAdded")
	return p
}

// browse opens url in a new tab.
func (b *browser) browse(t *testing.T, url string) *tab {
	t.Helper()
	p := b.newTab(t)
	p.navigate(url)
	return p
}

func (p *tab) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("%s: %v", p.b.name, err)
	}
}

// call sends a command for the tab's browsing context.
func (p *tab) call(method string, params jsonObject, result any) {
	p.t.Helper()
	all := jsonObject{"context": p.context}
	maps.Copy(all, params)
	p.must(p.b.call(method, all, result))
}

func (p *tab) subscribe(event string) {
	p.t.Helper()
	p.must(p.b.call("session.subscribe", jsonObject{"events": []string{event}, "contexts": []string{p.context}}, nil))
}

func (p *tab) record(method string, event bidiEvent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case method == "network.beforeRequestSent":
		p.requests = append(p.requests, event.Request.URL)
	case event.Level == "error":
		p.errors = append(p.errors, event.Text)
	case event.Level == "info":
		p.printed = append(p.printed, event.Text)
	}
}

// navigate loads url and waits for its load event.
func (p *tab) navigate(url string) {
	p.t.Helper()
	p.call("browsingContext.navigate", jsonObject{"url": url, "wait": "complete"}, nil)
}

// resize sets the size of the viewport, in pixels.
func (p *tab) resize(width, height int) {
	p.t.Helper()
	p.call("browsingContext.setViewport", jsonObject{"viewport": jsonObject{"width": width, "height": height}}, nil)
	p.await(fmt.Sprintf("innerWidth === %d", width))
}

// evaluate runs a script, waits for it if its value is a promise, and returns the value as text.
func (p *tab) evaluate(script string) string {
	p.t.Helper()
	value, err := p.tryEvaluate(script)
	if err != nil {
		p.t.Fatalf("%.300s\nfails with %v", script, err)
	}
	return value
}

func (p *tab) tryEvaluate(script string) (string, error) {
	var response struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails *struct{ Text string }
	}
	params := jsonObject{"expression": script, "target": jsonObject{"context": p.context}, "awaitPromise": true}
	if err := p.b.call("script.evaluate", params, &response); err != nil {
		return "", err
	}
	if response.ExceptionDetails != nil {
		return "", errors.New(response.ExceptionDetails.Text)
	}
	var text string
	if json.Unmarshal(response.Result.Value, &text) == nil {
		return text, nil
	}
	return string(response.Result.Value), nil
}

// await waits until an expression has a true value, and returns the value as text. The expression
// may fail until then, for example while the page loads.
func (p *tab) await(expression string) (value string) {
	p.t.Helper()
	var err error
	if !pollBrowser(func() bool {
		value, err = p.tryEvaluate("String((" + expression + ") || '')")
		return value != ""
	}) {
		p.t.Fatalf("not within %v: %s (error: %v)\nThe page's text:\n%s", browserTimeout, expression, err, p.text("body"))
	}
	return value
}

// text returns the visible text of the first element that matches a selector.
func (p *tab) text(selector string) string {
	p.t.Helper()
	return p.evaluate(fmt.Sprintf(`document.querySelector(%s)?.innerText ?? ""`, quoteJS(selector)))
}

// awaitText waits until the first element that matches a selector shows a text.
func (p *tab) awaitText(selector, text string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`document.querySelector(%s).innerText.includes(%s)`, quoteJS(selector), quoteJS(text)))
}

// paste runs a script of the manual. Objects that it passes to console.log are printed as JSON.
func (p *tab) paste(script string) {
	p.t.Helper()
	p.evaluate(`{
		const log = console.log;
		console.log = (...values) => log(values.map(v => typeof v === "object" ? JSON.stringify(v) : v).join(" "));
	}` + script + "\n;0")
}

// expectPrinted waits until the page has printed the given lines next. In these lines, "ID" matches
// any message ID.
func (p *tab) expectPrinted(lines ...string) {
	p.t.Helper()
	for _, want := range lines {
		var got string
		if !pollBrowser(func() bool {
			p.mu.Lock()
			defer p.mu.Unlock()
			if len(p.printed) == 0 {
				return false
			}
			got, p.printed = p.printed[0], p.printed[1:]
			return true
		}) || testkit.WithoutIDs(got) != want {
			p.t.Fatalf("the page printed %q, want %q", got, want)
		}
	}
}

// click clicks on the first visible link, button or field that has this text or label.
func (p *tab) click(name string) {
	p.t.Helper()
	p.moveTo(name)
	p.perform("pointer", jsonObject{"type": "pointerDown", "button": 0}, jsonObject{"type": "pointerUp", "button": 0})
	p.clicks++
}

// clickSlowly is like click, but holds the mouse button down while the given function runs.
func (p *tab) clickSlowly(name string, meanwhile func()) {
	p.t.Helper()
	p.moveTo(name)
	p.perform("pointer", jsonObject{"type": "pointerDown", "button": 0})
	meanwhile()
	p.perform("pointer", jsonObject{"type": "pointerUp", "button": 0})
	p.clicks++
}

// moveTo moves the mouse to an element, and returns its coordinates, such as "120 45". If the
// element changes its position meanwhile, the mouse follows it.
func (p *tab) moveTo(name string) (place string) {
	p.t.Helper()
	locate := fmt.Sprintf(`(() => {
		const e = [...(document.querySelector("dialog[open]") ?? document).querySelectorAll("a, button, select, input")]
			.find(e => (e.getAttribute("aria-label") ?? e.innerText).trim() === %s && e.offsetParent && !e.disabled);
		e.scrollIntoView({block: "center"});
		const r = e.getBoundingClientRect(), x = Math.round(r.x + r.width / 2), y = Math.round(r.y + r.height / 2);
		return e.contains(document.elementFromPoint(x, y)) && x + " " + y;
	})()`, quoteJS(name))
	for next := p.await(locate); place != next; place, next = next, p.await(locate) {
		x, y, _ := strings.Cut(next, " ")
		p.perform("pointer", jsonObject{"type": "pointerMove", "x": json.Number(x), "y": json.Number(y)})
	}
	return place
}

// perform performs actions of an input device, which is "pointer" or "key".
func (p *tab) perform(device string, actions ...jsonObject) {
	p.t.Helper()
	p.call("input.performActions", jsonObject{"actions": []jsonObject{{"type": device, "id": device, "actions": actions}}}, nil)
}

// expectClicks checks the number of clicks since its last call.
func (p *tab) expectClicks(want int) {
	p.t.Helper()
	if p.clicks != want {
		p.t.Errorf("that took %d clicks, want %d", p.clicks, want)
	}
	p.clicks = 0
}

// press presses a key: a character, or Enter, Tab or Escape.
func (p *tab) press(key string) {
	p.t.Helper()
	// In Firefox, Enter presses a button only in the active window, which a parallel test can
	// change at any time.
	if key == "Enter" && p.b.name == "firefox" && p.evaluate(`document.activeElement.localName`) == "button" {
		p.evaluate(`document.activeElement.click()`)
		return
	}
	key = cmp.Or(map[string]string{"Tab": "\ue004", "Enter": "\ue006", "Escape": "\ue00c"}[key], key)
	p.perform("key", jsonObject{"type": "keyDown", "value": key}, jsonObject{"type": "keyUp", "value": key})
}

// insertText inserts text at the cursor.
func (p *tab) insertText(text string) {
	p.t.Helper()
	if p.evaluate(`document.execCommand("insertText", false, `+quoteJS(text)+`)`) != "true" {
		p.t.Fatalf("no field has the focus for the text %q", text)
	}
}

// fill replaces the text of a field.
func (p *tab) fill(selector, text string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`(e => (e.focus(), e.select(), true))(document.querySelector(%s))`, quoteJS(selector)))
	p.insertText(text)
}

// expectClean checks that no script has failed, and that all requests were for URLs below base.
func (p *tab) expectClean(base string) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.ContainsFunc(p.requests, func(url string) bool { return strings.HasPrefix(url, base+"/") }) {
		p.t.Errorf("no request for %s was recorded", base)
	}
	for _, url := range p.requests {
		if !strings.HasPrefix(url, base+"/") && url != "about:blank" {
			p.t.Errorf("the page requested %s", url)
		}
	}
	for _, text := range p.errors {
		p.t.Errorf("in the page: %s", text)
	}
}

// forgetErrors removes the page's errors that begin with prefix.
func (p *tab) forgetErrors(prefix string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.errors = slices.DeleteFunc(p.errors, func(text string) bool { return strings.HasPrefix(text, prefix) })
}

// quoteJS returns text as a JavaScript literal.
func quoteJS(text string) string {
	literal, err := json.Marshal(text)
	if err != nil {
		panic(err)
	}
	return string(literal)
}
