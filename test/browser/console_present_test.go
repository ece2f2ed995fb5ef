package browser

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// No page of the console shows old state as current.
func TestConsoleShowsThePresent(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *browser){
		"user":           consoleFollowsUser,
		"key":            consoleFollowsKey,
		"reader":         consoleLeavesReaderAlone,
		"lists":          consoleDatesLists,
		"hidden":         consoleRestsWhileHidden,
		"pauses":         consolePausesInProportion,
		"blanks":         consoleKeepsBlanks,
		"causes":         consoleNamesCauseOfRemoval,
		"gap":            consoleShowsGap,
		"years":          consoleShowsYears,
		"phone":          consoleCoversNothing,
		"removed key":    consoleAfterRemovedAPIKey,
		"stopped node":   consoleWithStoppedNode,
		"first problems": consoleKeepsFirstMessage,
	} {
		t.Run(name, func(t *testing.T) { forEachBrowser(t, test) })
	}
}

// openHastyConsole is like openConsoleTab, but the page updates itself several times a second. Its
// variable "pauses" has the pauses that it has asked for, in milliseconds.
func (b *browser) openHastyConsole(t *testing.T, url string) *tab {
	t.Helper()
	p := b.newConsoleTab(t)
	p.must(b.call("script.addPreloadScript", jsonObject{
		"contexts": []string{p.context},
		"functionDeclaration": `() => {
			const original = setTimeout;
			window.pauses = [];
			window.setTimeout = (f, ms, ...rest) => original(f, f.name === "update" && pauses.push(ms) ? 400 : ms, ...rest);
		}`,
	}, nil))
	p.navigate(url)
	p.awaitScreen()
	return p
}

// awaitUpdate waits until a hasty console has begun and finished an update.
func (p *tab) awaitUpdate() {
	p.t.Helper()
	p.await(`pauses.length >= ` + p.evaluate(`pauses.length + 2`))
}

// startRoomNode starts a node on which users may join the keys that begin with "room".
func startRoomNode(t *testing.T, flags ...string) *testkit.Node {
	t.Helper()
	return testkit.StartNode(t, append(flags, roomFlags()...)...)
}

func roomFlags() []string {
	return []string{"--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `[{"prefix":"room","subscribe":"users","presence":"users"},{"prefix":"inbox:#","inbox":true}]`}
}

func consoleFollowsUser(t *testing.T, b *browser) {
	n := startRoomNode(t, testkit.StartPhoneServices(t).Flags()...)
	client := subscribeWithoutHeartbeats(n, "room", signUser(t, "42"))
	p := b.openConsoleTab(t, n.AdminURL("/#/user/42"))
	p.awaitText(".title", "Online · 1 connection")
	p.click("Details of \u2068room\u2069 at " + client.LocalAddr().String())

	n.Push("inbox:%2342", `{"title":"Welcome"}`, "")
	registerPhone(n, "ios")
	p.awaitText(`[aria-label="Notifications"]`, "Welcome")
	p.awaitText(phonesPanel, "APNs")
	p.awaitText(".facts", "Resumed after")

	client.Close()
	p.awaitText(".title", "Offline")
	p.awaitText("main", "No open connections")

	// A search for the open page shows it anew.
	p.evaluate(`document.querySelector("h1").id = "old"`)
	p.search("42")
	p.await(`!document.querySelector("#old") && document.activeElement.id === "main"`)
	p.expectClean(n.AdminURL(""))
}

func consoleFollowsKey(t *testing.T, b *browser) {
	n := startRoomNode(t)
	p := b.openHastyConsole(t, n.AdminURL("/#/key/room"))
	p.awaitText(".title", "No client is connected")

	n.Push("room", "first", "")
	p.awaitText(".why", "No client has subscribed")
	client := subscribeWithoutHeartbeats(n, "room", signUser(t, "ada"), "1", "0")
	n.Push("room", "second", "")
	n.AskRedis("XGROUP", "CREATE", "room", "mailer", "0")
	mustSend(t, "POST", n.AdminURL("/v1/push/room?delay=3600&schedule=reminder"), "1")
	p.awaitList(".messages .text", "second", "first")
	for part, text := range map[string]string{
		".title": "1 connection · 2 stored messages", ".why h2": "Delivered", ".payload": "first", `[aria-label="Presence"]`: "ada",
		`[aria-label="Consumer groups"]`: "mailer", `[aria-label="Scheduled pushes"]`: "reminder",
	} {
		p.awaitText(part, text)
	}

	client.Close()
	n.DeleteMessages("room")
	p.awaitText(".title", "No client is connected · 0 stored messages")
	p.awaitText(`[aria-label="Presence"]`, "Nobody is present")
	p.awaitText(`[aria-label="Connections of this key"]`, "The ")
	p.await(`!document.querySelector(".payload").innerText.includes("Stored until")`)
	p.expectValue(`Math.max(...pauses)`, "5000")
	p.expectClean(n.AdminURL(""))
}

// An update takes no focus, typed text, selection or row from the user.
func consoleLeavesReaderAlone(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	n.PushBatch("k", 40)
	p := b.openHastyConsole(t, n.AdminURL("/#/key/k"))
	pushed := 40
	push := func(count int) {
		n.PushBatch("k", count)
		pushed += count
	}
	awaitPushes := func() { p.awaitText(".title", fmt.Sprint(pushed, " stored messages")) }

	p.fill(`input[name="id"]`, "17979")
	push(1)
	awaitPushes()
	p.insertText("64")
	p.awaitField(`input[name="id"]`, "1797964")

	p.pressOn(".messages li:nth-child(30) button")
	p.await(`document.querySelector(".payload").innerText.includes(document.activeElement.parentNode.dataset.id)`)
	p.evaluate(`window.read = document.activeElement; window.y = read.getBoundingClientRect().y`)
	push(3)
	awaitPushes()
	p.expectValue(`document.activeElement === read && Math.abs(read.getBoundingClientRect().y - y) < 2`, "true")

	p.evaluate(`getSelection().selectAllChildren(document.querySelector(".title p")); window.selected = String(getSelection())`)
	push(1)
	p.awaitText("#behind", "because text is selected")
	p.expectValue(`String(getSelection()) === selected`, "true")
	p.evaluate(`getSelection().removeAllRanges(); read.focus()`)
	awaitPushes()
	p.awaitList("#behind", "")

	// A user who asks for new data gives up the selection.
	p.evaluate(`getSelection().selectAllChildren(document.querySelector("h1"))`)
	push(1)
	p.awaitText("#behind", "because text is selected")
	p.evaluate(`document.querySelector(".title .as-of button").click()`)
	awaitPushes()
	p.evaluate(`read.focus()`)

	// The first page no longer has the row, so the list stays as it is, and says so.
	push(50)
	awaitPushes()
	p.awaitText(`[aria-label="Messages"] .pager`, "as of")
	p.expectValue(`document.activeElement === read`, "true")
	p.pressOn(`[aria-label="Messages"] .as-of button`)
	p.await(`!read.isConnected`)
	p.click("More messages")
	p.awaitText(`[aria-label="Messages"] .pager`, "96 messages")
	p.awaitUpdate()
	p.expectValue(`document.querySelectorAll(".messages li").length`, "96")
	p.expectClean(n.AdminURL(""))
}

// A list that does not follow changes has the time of its data, also on a phone.
func consoleDatesLists(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	client := subscribeWithoutHeartbeats(n, "old")
	p := b.newConsoleTab(t)
	p.resize(360, 740)
	for _, screen := range []string{"keys", "audit", "connections"} {
		p.openConsole(n.AdminURL("/#/" + screen))
		p.awaitText(".as-of", "as of")
		before := p.text(".as-of")
		subscribeWithoutHeartbeats(n, "new-"+screen)
		n.DeleteMessages("new-" + screen)
		p.await(`Date.now() > ` + p.evaluate(`Date.now() + 1100`))
		if screen == "connections" {
			p.click("Details of \u2068old\u2069 at " + client.LocalAddr().String())
			p.awaitText(".facts", "Resumed after")
		}
		p.expectValue(`document.querySelector(".as-of").innerText`, before)

		p.click("Refresh")
		p.awaitText("tbody", "new-"+screen)
		p.expectValue(`document.querySelector(".as-of").innerText === `+quoteJS(before), "false")
	}
	p.expectClean(n.AdminURL(""))
}

// A hidden page sends no requests, and the page of a crowded key waits in proportion to its cost.
func consoleRestsWhileHidden(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	for range 101 {
		subscribeWithoutHeartbeats(n, "crowd")
	}
	const setHidden = `Object.defineProperty(document, "hidden", {value: %t, configurable: true}); document.dispatchEvent(new Event("visibilitychange"))`
	for _, screen := range []string{"", "user/ada", "key/crowd"} {
		p := b.openHastyConsole(t, n.AdminURL("/#/"+screen))
		p.awaitUpdate()
		// The page is hidden between two updates.
		p.evaluate(`new Promise(done => pauses.push = function (ms) {
			delete this.push;
			` + fmt.Sprintf(setHidden, true) + `;
			const send = fetch;
			window.sent = 0;
			window.fetch = (...request) => (sent++, send(...request));
			done();
			return this.push(ms);
		})`)
		p.await(`Date.now() > ` + p.evaluate(`Date.now() + 1500`))
		p.expectValue(`sent`, "0")

		p.evaluate(`{
			const send = fetch;
			window.fetch = (...request) => new Promise(done => setTimeout(done, 100)).then(() => send(...request));
		}` + fmt.Sprintf(setHidden, false))
		p.awaitUpdate()
		p.expectValue(`pauses.at(-1) >= 9000`, strconv.FormatBool(screen == "key/crowd"))
		p.navigate("about:blank")
	}
}

// The page of a work queue spares the store, which counts the backlog for each update. But a slow
// update, which may only have waited for a missing node, does not stop a page for minutes.
func consolePausesInProportion(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	n.AskRedis("XGROUP", "CREATE", "jobs", "workers", "0", "MKSTREAM")
	n.PushBatch("jobs", 1000)
	n.PushBatch("jobs", 1)
	p := b.openHastyConsole(t, n.AdminURL("/#/key/jobs"))

	// Each reading of the clock advances it, so that an update seems to take five seconds.
	p.evaluate(`{ let clock = 0; performance.now = () => clock += 5000 }`)
	p.awaitUpdate()
	p.expectValue(`pauses.at(-1)`, "60000")
}

// Keys and users that differ only in blanks look different, and the console never confuses them.
func consoleKeepsBlanks(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	keys := []string{"trail", "trail ", " trail", "tr ail", "tr  ail", "trail\u00a0"}
	for _, key := range keys {
		n.Push(url.PathEscape(key), "1", "")
	}
	p := b.openConsoleTab(t, n.AdminURL("/#/keys"))
	p.await(`document.querySelectorAll("tbody a").length === 6`)
	p.expectValue(`new Set([...document.querySelectorAll("tbody a")].map(a => a.innerText + a.querySelectorAll(".blank").length)).size`, "6")
	p.expectValue(`[...document.querySelectorAll(".blank")].map(e => e.offsetWidth > 4).join()`, "true,true,true,true,true")

	p.search("tr ail ") // There is no such key, so the blank has come along with the copied text.
	p.awaitList("h1", "tr ail")
	p.search("trail ")
	p.awaitList("h1", "trail ")
	p.click("Watch or push")
	p.awaitText(".try", "Spaces are part of the key")
	p.pushAndReceive()
	n.ExpectInfo("trail", 1, 0)
	n.ExpectInfo("trail ", 2, 1)

	n.DeleteMessages("trail")
	p.click("Audit")
	p.awaitText("tbody", "Delete messages")
	p.fill(`input[aria-label="Key"]`, "trail ")
	p.awaitList("tbody a", "trail ")
	p.expectClean(n.AdminURL(""))
}

// The oldest of several removed messages gets the same cause as the newest.
func consoleNamesCauseOfRemoval(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--namespace", `[{"prefix":"short","max_stored":1}]`)
	oldest := map[string]string{}
	for key, query := range map[string]string{"deleted": "", "expired": "?expire=1", "short": ""} {
		oldest[key] = n.PushID(key, "1", query)
		n.Push(key, "2", query)
		n.Push(key, "3", query)
	}
	n.DeleteMessages("deleted")

	p := b.newConsoleTab(t)
	for key, cause := range map[string]string{"deleted": "It was deleted by", "expired": "It has expired", "short": "removed to make room"} {
		p.openConsole(n.AdminURL("/#/key/" + key + "?id=" + oldest[key]))
		p.awaitText(".why", cause)
	}
}

func consoleShowsGap(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	p := b.openConsoleTab(t, n.AdminURL("/#/try"))
	p.pushAndReceive()
	pushWhileStopped := func(text string, before func()) {
		p.click("Stop")
		before()
		p.fill("#payload", text)
		p.evaluate(`document.querySelector("#toast").replaceChildren()`)
		p.click("Push")
		p.awaitText("#toast", "It arrives when you listen again")
		p.click("Listen")
		p.awaitText(".inbox li", text)
	}
	const isTicked = `document.querySelector(".goals li:last-child").className === "done"`

	pushWhileStopped("after the gap", func() {
		n.Push("demo", "lost", "")
		n.DeleteMessages("demo")
	})
	p.awaitText(".inbox li:nth-child(2)", "Gap")
	p.expectValue(isTicked, "false")

	pushWhileStopped("without a gap", func() {})
	p.await(isTicked)

	pushWhileStopped("after a dropped one", func() {
		p.evaluate(`document.querySelector(".try select").value = "0"`)
		p.click("Push")
		p.awaitText("#toast", "dropped")
		p.evaluate(`document.querySelector(".try select").value = ""`)
	})
	p.expectValue(isTicked, "false")
	p.expectClean(n.AdminURL(""))
}

func consoleShowsYears(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	now := time.Now().UTC()
	expiry := now.AddDate(1, 0, 0)
	n.Push("k", "1", fmt.Sprintf("?expire=%.0f", expiry.Sub(now).Seconds()))
	p := b.openConsoleTab(t, n.AdminURL("/#/key/k"))
	p.await(`/Stored until\s+\d+ \w+ \d{4}, /.test(document.querySelector(".payload").innerText)`)
}

// On a phone, the header covers nothing that the page has scrolled to, and tables have all columns.
func consoleCoversNothing(t *testing.T, b *browser) {
	const key = "inbox:acme-corporation-81f30eef-42"
	n := testkit.StartNode(t)
	pushToKeys(n, 150)
	n.PushBatch(key, 30)
	mustSend(t, "DELETE", n.AdminURL("/v1/keys/"+key+"/connections?reason=asked+by+the+customer"), "")
	isBelowHeader := func(element string) string {
		return `(r => r.top >= document.querySelector(".bar").offsetHeight && r.top < innerHeight)(` + element + `.getBoundingClientRect())`
	}
	p := b.newConsoleTab(t)
	p.resize(360, 740)

	p.openConsole(n.AdminURL("/#/key/" + key))
	p.pressOn(".messages li:last-child button")
	p.await(`document.querySelector(".payload").innerText.includes(document.activeElement.parentNode.dataset.id)`)
	p.expectValue(isBelowHeader(`document.querySelector(".why h2")`), "true")

	for _, screen := range []string{"audit", "keys"} {
		p.openConsole(n.AdminURL("/#/" + screen))
		p.awaitText("tbody", key)
		p.expectValue(`(e => e.scrollWidth - e.clientWidth)(document.querySelector(".scroll"))`, "0")
	}

	shown := p.evaluate(`document.querySelectorAll("tbody tr").length`)
	p.pressOn(".pager button")
	p.await(`document.activeElement === document.querySelectorAll("tbody a")[` + shown + `]`)
	shift, tab := "\ue008", "\ue004"
	for range 25 {
		p.perform("key", jsonObject{"type": "keyDown", "value": shift}, jsonObject{"type": "keyDown", "value": tab},
			jsonObject{"type": "keyUp", "value": tab}, jsonObject{"type": "keyUp", "value": shift})
		p.expectValue(isBelowHeader("document.activeElement"), "true")
	}

	before := p.evaluate(`scrollY`)
	p.press("/")
	p.insertText("k")
	p.expectValue(`scrollY`, before)
}

func consoleAfterRemovedAPIKey(t *testing.T, b *browser) {
	keys := filepath.Join(t.TempDir(), "keys")
	testkit.WriteFile(t, keys, []byte("ops:"+consoleSecret+"\n"))
	n := testkit.StartNode(t, "--api-keys-on-loopback", "--api-keys-file", keys)
	p := b.openConsoleTab(t, n.AdminURL("/#/keys"))
	p.signIn()
	testkit.WriteFile(t, keys, []byte("other:another-secret\n"))
	n.Reload(`msg="configuration reloaded"`)
	p.awaitText("main", "Your API key has been removed")

	// After five such ticks without an answer, a signed-in page would blame the node.
	p.evaluate(`window.ticks = 0; setInterval(() => ticks++, 1000)`)
	p.await(`ticks > 5`)
	p.awaitList("#link", "")
}

func consoleWithStoppedNode(t *testing.T, b *browser) {
	addr := testenv.FreeAddress(t)
	n := startRoomNode(t, "--admin", addr)
	subscribeWithoutHeartbeats(n, "room", signUser(t, "ada"))
	p := b.openHastyConsole(t, "http://"+addr+"/#/user/ada")
	p.awaitText(".title", "Online")

	n.Kill()
	p.awaitText("#behind", "because the node does not respond")
	p.search("ben")
	p.awaitText("#toast", "The search has failed: the node does not respond")
	p.expectValue(`location.hash + " " + document.querySelector("#q").value`, "#/user/ada ben")

	testkit.StartNodeIn(t, n.Dir, append(roomFlags(), "--admin", addr)...)
	p.awaitText(".title", "Offline")
	p.awaitList("#behind", "")
}

// A problem does not replace the first screen while the user writes a message there.
func consoleKeepsFirstMessage(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--drain-delay", "1h")
	p := b.openConsoleTab(t, n.AdminURL("/"))
	p.click("Stop")
	p.fill("#payload", "half a thought")
	mustSend(t, "POST", n.AdminURL("/v1/drain"), "")
	p.awaitText("h1", "to look at")
	p.awaitField("#payload", "half a thought")
	p.click("See the overview")
	p.awaitText(".problems", "No node is ready for clients")
}
