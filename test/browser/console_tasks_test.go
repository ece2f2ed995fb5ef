package browser

import (
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// On a new node, the console is already subscribed to a key, so one click pushes a message and
// shows its arrival. If the console misses a message while it is unsubscribed, the message arrives
// when it subscribes again.
func consoleFirstPush(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	p := b.openConsoleTab(t, n.AdminURL("/"))
	p.awaitText("h1", "ready for a first message")
	p.awaitText(".inbox", "Listening")
	p.click("Push")
	p.awaitText(".inbox", `{"text":"Hello"}`)
	p.awaitText(".inbox", "stored after")
	p.expectClicks(1)

	p.click("Stop")
	p.fill("#payload", markupKey)
	p.click("Push")
	p.awaitText("#toast", "It arrives when you listen again")
	p.click("Listen")
	p.await(`document.querySelector(".inbox .text").textContent === ` + quoteJS(markupKey))
	p.awaitText(".inbox", "was not listening, received now")
	p.await(`document.querySelectorAll(".goals .done").length === 3`)
	if got := p.evaluate(`document.querySelectorAll(".inbox li").length`); got != "2" {
		t.Errorf("%s messages arrived, want 2, each once:\n%s", got, p.text(".inbox"))
	}
	p.expectClean(n.AdminURL(""))

	subscribeWithoutHeartbeats(n, "first")
	subscribeWithoutHeartbeats(n, "second")
	p.click("See the overview")
	p.awaitText("h1", "Working")
}

// The first screen announces a client only when one has subscribed. The announcement moves nothing,
// because a button that moves during a click loses that click.
func consoleFirstClient(t *testing.T, b *browser) {
	const announcement = "A client has connected"
	n := testkit.StartNode(t)
	p := b.openConsoleTab(t, n.AdminURL("/"))
	p.awaitText(".inbox", "Listening")

	// The node counts this connection, as it counts the spare connections of browsers and proxies.
	backend := testkit.Dial(t, n.Admin[0])
	backend.Send("POST /v1/push/other HTTP/1.1\r\nHost: " + n.Admin[0] + "\r\nContent-Length: 1\r\n\r\n1")
	backend.Expect("HTTP/1.1 200")
	p.evaluate(`window.updates = 0;
		import(new URL("pulse.js", document.querySelector("script[type=module]").src))
			.then(({watch}) => watch(({latest}) => { if (latest?.connections > 1) updates++; })); 0`)
	p.await(`updates >= 3`)
	if strings.Contains(p.text("main"), announcement) {
		t.Error("the page announces a client, although only a backend has connected")
	}

	p.clickSlowly("Push", func() {
		const position = `document.querySelector("button.act").getBoundingClientRect().y`
		before := p.evaluate(position)
		subscribeWithoutHeartbeats(n, "first")
		p.awaitText("main", announcement)
		if after := p.evaluate(position); after != before {
			t.Fatalf("the announcement moved the button from y = %s to y = %s", before, after)
		}
	})
	p.awaitText(".inbox", `{"text":"Hello"}`)
	p.expectClean(n.AdminURL(""))
}

// A support worker finds a key with the keyboard and sees the outcomes of its messages. Each change
// takes two clicks and is recorded in the audit log with its reason.
func consoleSupport(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--auth", "token")
	key := "user/42 " + markupKey
	path := "/v1/keys/" + url.PathEscape(key)
	for _, payload := range []string{`{"text":"first"}`, `{"text":"second"}`} {
		n.Push(url.PathEscape(key), payload, "")
	}
	n.Push("other", "other", "")
	testkit.DoHTTP(t, "POST", n.AdminURL(path+"/tokens"), `{"token":"t1"}`)
	client := subscribeWithoutHeartbeats(n, key, "t1", "1.0")

	p := b.openConsoleTab(t, n.AdminURL("/"))
	p.press("/")
	p.insertText(key)
	p.press("Enter")
	p.await(`document.querySelector("h1").textContent === ` + quoteJS(key))
	p.awaitText(".messages", "text: second")
	p.awaitText(".why", "ID")
	p.expectClicks(0)
	p.evaluate(`document.querySelectorAll(".messages button")[1].setAttribute("aria-label", "the first message")`)
	p.click("the first message")
	p.awaitText(".why", `{"text":"first"}`)
	p.expectClicks(1)
	link := p.evaluate(`location.href`) // A colleague who opens this link sees the same message.
	p.openConsole(link)
	p.awaitText(".why", `{"text":"first"}`)

	p.press("/")
	p.insertText("127.0.0.1")
	p.press("Enter")
	p.awaitText("h1", "Connections")
	p.awaitText("tbody", client.LocalAddr().String())
	p.expectClicks(0)
	p.evaluate(`history.back()`)
	p.await(`document.querySelector("h1").textContent === ` + quoteJS(key))

	for _, change := range []struct{ button, says, confirm, done string }{
		{"Delete messages…", "2 messages will be deleted permanently", "Delete 2 messages", "Deleted 2 messages"},
		{"Disconnect…", "1 connection will be closed", "Disconnect", "1 connection closed"},
		{"Revoke tokens…", "stop working", "Revoke", "Revoked 1 token"},
	} {
		p.click(change.button)
		p.awaitText("dialog", change.says)
		p.insertText("lost phone, " + change.confirm)
		p.press("Enter")
		p.click(change.confirm)
		p.awaitText("#toast", change.done)
		p.await(`!document.querySelector("dialog").open`)
		p.expectClicks(2)
	}
	// The page redraws its menu every second, so this click spans a redraw.
	p.clickSlowly("Audit", func() {
		p.await(`performance.now() > ` + p.evaluate(`performance.now() + 2500`))
	})
	for _, want := range []string{"Delete messages of " + key, "“lost phone, Delete 2 messages”", "“lost phone, Revoke”"} {
		p.await(`document.querySelector("tbody").textContent.includes(` + quoteJS(want) + `)`)
	}
	p.expectClicks(1)
	p.fill("main input", "other")
	p.await(`document.querySelector("tbody").textContent.includes("No actions are recorded for the key \u2068other")`)
	p.expectClean(n.AdminURL(""))
}

// Draining a node takes two clicks, and canceling the drain takes one.
func consoleDrain(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--node", "n1", "--drain-delay", "1h")
	subscribeWithoutHeartbeats(n, "a")
	subscribeWithoutHeartbeats(n, "b")
	p := b.openConsoleTab(t, n.AdminURL("/"))
	p.await(`/serves [23] connections/.test(document.querySelector("main").innerText)`)
	p.click("Drain n1")
	// The page's own connection may be counted for a moment.
	p.await(`/[23] connections will be asked to reconnect/.test(document.querySelector("dialog").innerText)`)
	p.click("Drain n1")
	p.awaitText(".nodes", "draining")
	p.awaitText("h1", "Failing")
	p.awaitText(".problems", "No node is ready for clients")
	p.expectClicks(2)
	p.click("Cancel drain of n1")
	p.awaitText(".nodes", "serving")
	p.awaitText("h1", "Working")
	p.expectClicks(1)
	p.expectClean(n.AdminURL(""))
}

// If the listener needs an API key, users sign in with an API key, and the console keeps it only in
// the tab. With a read-only API key, the actions are shown but disabled.
func consoleSignIn(t *testing.T, b *browser) {
	const full, reads = "a-secret-of-shop", "a-secret-of-watch"
	keys := filepath.Join(t.TempDir(), "keys")
	testkit.WriteFile(t, keys, []byte("shop:"+full+"\n"))
	n := testkit.StartNode(t, "--api-keys-on-loopback", "--api-keys-file", keys, "--api-keys-read", "watch:"+reads)
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/k"), "secret payload", "X-API-Key", full); a.Status != http.StatusOK {
		t.Fatal(a.Body)
	}
	p := b.openConsoleTab(t, n.AdminURL("/"))
	p.awaitText("main", "This listener needs an API key")
	p.fill("#secret", "a-wrong-secret")
	p.press("Enter")
	p.awaitText("main", "No API key of this node has this secret")
	p.fill("#secret", reads)
	p.press("Enter")
	p.awaitText("#me", "watch · read-only")
	p.evaluate(`location.hash = "#/key/k"`)
	p.awaitText("main", "Your API key is read-only")
	p.await(`[...document.querySelectorAll("main .act")].every(b => b.disabled) && document.querySelector("main .act")`)
	if strings.Contains(p.text("body"), "secret payload") {
		t.Error("an API key that may only look sees a payload")
	}
	if stored := p.evaluate(`document.cookie + JSON.stringify(localStorage)`); strings.Contains(stored, reads) {
		t.Errorf("the API key is kept beyond the tab: %s", stored)
	}

	p.click("Sign out")
	p.awaitText("main", "This listener needs an API key")
	p.fill("#secret", full)
	p.press("Enter")
	p.awaitText("#me", "shop")
	p.openConsole(n.AdminURL("/#/key/k"))
	p.awaitText(".messages", "secret payload")

	testkit.WriteFile(t, keys, []byte("other:another-secret\n"))
	n.Reload(`msg="configuration reloaded"`)
	p.awaitText("main", "Your API key has been removed")
	if strings.Contains(p.text("body"), "secret payload") {
		t.Error("the page shows payloads although the API key has been removed")
	}
	p.expectClean(n.AdminURL(""))
}

// When the node does not respond, the page says for how long, and marks its data as stale.
func consoleNodeUnreachable(t *testing.T, b *browser) {
	addr := testenv.FreeAddress(t)
	n := testkit.StartNode(t, "--admin", addr)
	subscribeWithoutHeartbeats(n, "a")
	subscribeWithoutHeartbeats(n, "b")
	p := b.openConsoleTab(t, "http://"+addr+"/")
	p.awaitText("h1", "Working")
	n.Kill()
	p.awaitText("#link", "No response for")
	p.awaitText("h1", "Not known")
	p.await(`document.body.dataset.stale === "true"`)
	p.await(`![...document.querySelectorAll(".act")].some(e => e.offsetParent)`)
	testkit.StartNodeIn(t, n.Dir, "--admin", addr)
	p.awaitText("h1", "Working")
	p.await(`document.body.dataset.stale === "false"`)
}

// The content security policy makes the browser refuse to treat text as HTML or to contact other
// servers.
func consolePolicy(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	p := b.openConsoleTab(t, n.AdminURL("/"))
	for _, attempt := range []string{
		`document.body.innerHTML = "<b>x</b>"`, `document.write("x")`, `document.createElement("script").text = "1"`, `document.createElement("script").src = "/x.js"`,
	} {
		if got := p.evaluate(`(() => { try { ` + attempt + `; return "done"; } catch (e) { return "refused"; } })()`); got != "refused" {
			t.Errorf("%s is %s", attempt, got)
		}
	}
	other := testkit.StartNode(t)
	if got := p.evaluate(`fetch(` + quoteJS(other.OpsURL("/livez")) + `, {mode: "no-cors"}).then(() => "done", () => "refused")`); got != "refused" {
		t.Errorf("a request to another server is %s", got)
	}
}

// The console can be used with the keyboard alone.
func consoleKeyboard(t *testing.T, b *browser) {
	console := serveTroubledConsole(t, testkit.StartNode(t))
	p := b.openConsoleTab(t, console+"/")
	for i, title := range []string{"Working, with 4 things to look at", "Connections", "Keys", "Try it", "Audit log"} {
		p.press(string(rune('1' + i)))
		p.awaitText("h1", title)
	}
	p.openConsole(console + "/#/key/user-42")
	seen := map[string]bool{}
	for presses := 0; presses < 80 && !seen["Copy"]; presses++ { // "Copy" ends the page.
		p.press("Tab")
		seen[p.evaluate(`document.activeElement.getAttribute("aria-label") ?? document.activeElement.innerText.split("\n")[0]`)] = true
	}
	for _, want := range []string{"Skip to content", "Connections", "Watch or push", "Delete messages…", "Message ID", "Copy"} {
		if !seen[want] {
			t.Errorf("Tab does not reach %q; it reaches %v", want, seen)
		}
	}
}

// After a change, the console redraws the screen. A click still works if the mouse button was
// pressed before the redraw and is released after it.
func consoleClickDuringRefresh(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	n.Push("k", "1", "")
	p := b.openConsoleTab(t, n.AdminURL("/#/key/k"))
	p.evaluate(`{
		const send = fetch;
		var held = Promise.withResolvers(), sent = 0, answered = 0, hasActed = false;
		window.fetch = async (url, options) => {
			hasActed ||= options.method === "DELETE";
			if (options.method === "GET" && hasActed && !url.endsWith("/live")) {
				sent++;
				await held.promise;
				const response = await send(url, {...options, signal: null});
				const value = await response.text();
				answered++;
				return {ok: true, headers: response.headers, text: async () => value};
			}
			return send(url, options);
		};
	}; 0`)
	p.click("Disconnect…")
	p.awaitText("dialog", "0 connections will be closed")
	p.click("Disconnect")
	p.await(`sent > 0`)
	p.clickSlowly("Revoke tokens…", func() {
		p.evaluate(`held.resolve()`)
		p.await(`answered === sent`)
	})
	p.awaitText("dialog[open]", "stop working")
	p.awaitScreen()
}
