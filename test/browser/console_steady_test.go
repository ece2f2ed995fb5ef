package browser

import (
	"fmt"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// What a user of the console is reading or pressing stays where it is, and its times are true.
func TestConsoleIsSteady(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *browser){
		"clock":        consoleKeepsNodesTime,
		"refresh":      consoleRefreshesLongLists,
		"scrolling":    consolePausesScrolledMessages,
		"commands":     consoleShowsCommandsThatWork,
		"audit":        consoleFindsAuditOfPastedText,
		"long user":    consoleWrapsLongUser,
		"action":       consoleKeepsFieldsAfterAction,
		"ends":         consoleCountsEndsPromptly,
		"shorter list": consoleLeavesPageThatIsGone,
	} {
		t.Run(name, func(t *testing.T) { forEachBrowser(t, test) })
	}
}

// distantConsole returns the URL of a node's console behind a slow link.
func distantConsole(t *testing.T, n *testkit.Node) string {
	link := testkit.NewFaultProxy(t, strings.TrimPrefix(n.AdminURL(""), "http://"))
	link.SetDelay(100 * time.Millisecond)
	return "http://" + link.Addr()
}

func consoleKeepsNodesTime(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	n.Push("k", "1", "")
	p := b.openHastyConsole(t, distantConsole(t, n)+"/#/key/k")
	const isRecent = `/last stored (just now|\d+ (s|min))/.test(document.querySelector(".title").innerText)`

	mistyped := fmt.Sprint(time.Now().UnixMilli()+100_000_000, "-0")
	p.fill(`input[name="id"]`, mistyped)
	p.press("Enter")
	p.awaitText(".payload", mistyped)
	p.awaitUpdate()
	p.expectValue(isRecent, "true")

	// The browser's clock jumps in both directions.
	for _, hours := range []string{"5", "-10"} {
		p.evaluate(`{ const now = Date.now; Date.now = () => now() + ` + hours + ` * 3600e3 }`)
		p.awaitUpdate()
		p.await(`(shown => Math.abs(new Date(new Date().toISOString().slice(0, 11) + shown + "Z") - new Date()) < 120e3)
			(document.querySelector(".title .as-of span").innerText.slice(-8))`)
	}
	p.await(isRecent)
}

func consoleRefreshesLongLists(t *testing.T, b *browser) {
	n := startRoomNode(t)
	n.PushBatch("room", 60)
	var clients []*testkit.RawConn
	for range 55 {
		clients = append(clients, subscribeWithoutHeartbeats(n, "room", signUser(t, "ada")))
	}
	console := distantConsole(t, n)

	p := b.openConsoleTab(t, console+"/#/key/room")
	p.click("More messages")
	p.awaitText(`[aria-label="Messages"] .pager`, "60 messages")
	n.DeleteMessages("room")
	n.Push("room", "the only one", "")
	p.pressOn(".title .as-of button")
	p.await(`document.querySelector(".messages").innerText.includes("the only one") && !document.querySelector(".pager .as-of")`)

	p.openConsole(console + "/#/user/ada")
	p.click("More connections")
	p.await(`document.querySelectorAll("tr.row").length === 55`)
	for _, client := range clients[1:] {
		client.Close()
	}
	p.awaitText(".title", "Online · 1 connection")
	p.pressOn(".title .as-of button")
	p.await(`document.querySelectorAll("tr.row").length === 1`)
}

func consolePausesScrolledMessages(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	n.PushBatch("k", 50)
	stored := 50
	for width, scroller := range map[int]string{1440: `document.querySelector(".messages")`, 360: "document.documentElement"} {
		p := b.openHastyConsole(t, distantConsole(t, n)+"/#/key/k")
		p.resize(width, 740)
		p.awaitText(".why", "Pushed")
		p.evaluate(`window.read = document.querySelector(".messages li:nth-child(30)"); read.scrollIntoView({block: "center"})`)

		n.PushBatch("k", 50)
		stored += 50
		p.awaitText(".title", fmt.Sprint(stored, " stored messages"))
		p.expectValue(`read === document.querySelector(".messages li:nth-child(30)")`, "true")
		p.awaitText(`[aria-label="Messages"] .pager`, "Paused")

		p.evaluate(scroller + `.scrollTop = 0`)
		p.await(`!read.isConnected && !document.querySelector(".pager .as-of")`)
		p.navigate("about:blank")
	}
}

// The footer's command is for the key on the screen, even if that key looks like a flag.
func consoleShowsCommandsThatWork(t *testing.T, b *browser) {
	const key = "-a -- b"
	n := testkit.StartNode(t)
	n.Push(url.PathEscape(key), "hello", "")
	mustSend(t, "DELETE", n.AdminURL("/v1/keys/"+url.PathEscape(key)+"/connections"), "")
	p := b.openConsoleTab(t, n.AdminURL("/#/try"))
	footersCommand := func() *exec.Cmd {
		cmd := exec.Command(testenv.Program(t, "sh"), "-c", `exec "$0" `+strings.TrimPrefix(p.text("#foot code"), "gopush "), testkit.BinaryPath())
		cmd.Dir = t.TempDir()
		testkit.SetProcessGroup(cmd)
		return cmd
	}

	p.fill("#key", key)
	p.awaitText("#foot code", key)
	testkit.StartProcess(t, footersCommand())
	testkit.Eventually(t, "the command has subscribed to the key", func() bool {
		return len(listFromAPI(n, consoleList{path: "/v1/connections?key=" + url.QueryEscape(key), items: "connections", field: "id"})) == 1
	})

	for screen, want := range map[string]string{
		"key/" + url.PathEscape(key) + "?user=-u": `User "-u" has not subscribed`,
		"keys?prefix=-a":                    key,
		"audit?key=" + url.QueryEscape(key): key,
	} {
		p.openConsole(n.AdminURL("/#/" + screen))
		// The command "why" also fails if the message has not arrived.
		if output, err := footersCommand().Output(); !strings.Contains(string(output), want) {
			t.Errorf("%s printed %q (error: %v), want %q", p.text("#foot code"), output, err, want)
		}
	}
}

func consoleFindsAuditOfPastedText(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `[{"prefix":"room","subscribe":"users","publish":"users"}]`)
	for _, path := range []string{"users/41", "users/42", "keys/orders"} {
		mustSend(t, "DELETE", n.AdminURL("/v1/"+path+"/connections?reason=about+"+path), "")
	}
	joinWithName(t, n, "41", "Ada Byron")
	joinWithName(t, n, "42", "Ada Lovelace")
	console := distantConsole(t, n)

	p := b.newConsoleTab(t)
	for _, c := range []struct{ field, text, reason, command string }{
		{"User", "lovelace ", "users/42", "--user 42"},
		{"User", " 41", "users/41", "--user 41"},
		{"Key", "orders ", "keys/orders", "audit orders"},
	} {
		p.openConsole(console + "/#/audit")
		p.fill(`input[aria-label^="`+c.field+`"]`, c.text)
		p.awaitList("tbody p", "“about "+c.reason+"”")
		p.awaitText("#foot code", c.command)
	}

	p.openConsole(console + "/#/audit?user=Ada")
	p.awaitText("tbody", "Several users")
	p.pressOn(`tbody a[href$="=41"]`)
	p.awaitList("tbody p", "“about users/41”")
}

func consoleWrapsLongUser(t *testing.T, b *browser) {
	user := strings.Repeat("0123456789abcdef", 6)
	n := startRoomNode(t)
	subscribeWithoutHeartbeats(n, "room", signUser(t, user))
	n.Push("room", "1", "")
	p := b.newConsoleTab(t)
	p.resize(320, 740)
	for screen, part := range map[string]string{
		"key/room?user=": ".why", "key/room?user=other": ".why", "audit?user=": "tbody", "connections?user=other": "tbody",
	} {
		p.openConsole(n.AdminURL("/#/" + screen + user))
		p.awaitText(part, user)
		p.expectValue(`[document.documentElement, ...document.querySelectorAll(".why, .scroll:has(.empty)")].every(e => e.scrollWidth <= e.clientWidth)`, "true")
	}
}

func consoleKeepsFieldsAfterAction(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	n.Push("k", "1", "")
	p := b.openConsoleTab(t, distantConsole(t, n)+"/#/key/k")
	p.fill(`input[name="id"]`, "17979")
	p.click("Delete messages…")
	p.click("Delete 1 message")
	p.awaitText(".title", "0 stored messages")
	p.expectValue(`document.querySelector('input[name="id"]').value`, "17979")
	p.expectValue(`document.activeElement.innerText`, "Delete messages…")
}

func consoleCountsEndsPromptly(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	n.Push("k", "1", "")
	subscribeWithoutHeartbeats(n, "k")
	p := b.openHastyConsole(t, n.AdminURL("/#/"))

	// The next update of the page must show what the node knows.
	p.evaluate(`{
		const send = fetch;
		window.reads = {status: 0, stats: 0};
		window.fetch = (url, options) => (reads[new URL(url).pathname.slice(4)]++, send(url, options));
	}`)
	p.await(`reads.status >= 4`)
	p.expectValue(`reads.stats >= 2`, "true")
	mustSend(t, "DELETE", n.AdminURL("/v1/keys/k/connections"), "")
	p.await(`document.querySelector('[aria-label="Why connections ended"] li')`)
}

func consoleLeavesPageThatIsGone(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	var clients []*testkit.RawConn
	for range 105 {
		clients = append(clients, subscribeWithoutHeartbeats(n, "k"))
	}
	p := b.openConsoleTab(t, distantConsole(t, n)+"/#/connections?key=k&sort=connected")
	for _, rows := range []string{"51 to 100", "101 to 105"} {
		p.click("Next")
		p.awaitText(".pager", rows)
	}

	list := consoleList{path: "/v1/connections?key=k&sort=connected", items: "connections", field: "address"}
	firstTen := listFromAPI(n, list)[:10]
	for _, client := range clients {
		if !slices.Contains(firstTen, client.LocalAddr().String()) {
			client.Close()
		}
	}
	testkit.Eventually(t, "the node has noticed", func() bool { return len(listFromAPI(n, list)) == 10 })
	p.click("Refresh")
	p.awaitList(".pager > span:first-child", "1 to 10")
	p.expectValue(`document.querySelectorAll("tr.row").length`, "10")
}
