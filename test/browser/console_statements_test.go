package browser

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// The console says only what is true, and has no dead ends.
func TestConsoleStatements(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *browser){
		"restart":        consoleRestart,
		"large numbers":  consoleLargeNumbers,
		"search":         consoleSearch,
		"sign-in form":   consoleReturnsToSignIn,
		"try other keys": consoleTriesOtherKeys,
		"connection":     consoleConnectionDetails,
		"dialogs":        consoleDialogs,
		"keys of dots":   consoleKeysOfDots,
		"phone size":     consoleAtPhoneSize,
	} {
		t.Run(name, func(t *testing.T) { forEachBrowser(t, test) })
	}
}

func consoleRestart(t *testing.T, b *browser) {
	addr := testenv.FreeAddress(t)
	flags := []string{"--admin", addr, "--node", "n1"}
	n := testkit.StartNode(t, flags...)
	started := time.Now()
	p := b.openConsoleTab(t, "http://"+addr+"/")
	p.pushAndReceive()
	n.Kill()
	p.awaitText("h1", "Not known")
	testkit.Eventually(t, "a new second begins", func() bool { return time.Now().Unix() > started.Unix() })
	// The first status lists no nodes, as when the request arrives before the first health check.
	p.evaluate(`{
		const original = fetch;
		window.fetch = async (url, options) => {
			const response = await original(url, options);
			if (!url.endsWith("/v1/status")) return response;
			window.fetch = original;
			return Response.json({...await response.json(), nodes: []});
		};
		true;
	}`)
	testkit.StartNodeIn(t, n.Dir, flags...)
	p.awaitText("#restarts", "n1 has restarted at")
	p.click("Dismiss")
	p.await(`!document.querySelector("#restarts").offsetParent`)

	p.openConsole("http://" + addr + "/")
	p.awaitText("h1", "Working")
	p.awaitText(".verdict", "It started")
}

func consoleLargeNumbers(t *testing.T, b *browser) {
	const payload = `{"id":1234567890123456789,"price":1.50}`
	n := testkit.StartNode(t)
	p := b.openConsoleTab(t, n.AdminURL("/#/try?key=k"))
	p.awaitText(".inbox", "Listening")
	oldest := n.PushID("k", payload, "")
	p.awaitText(".inbox", payload)
	n.Push("k", "12345678901234567891", "")
	p.openConsole(n.AdminURL("/#/key/k"))
	p.awaitList(".messages .text", "12345678901234567891", "id: 1234567890123456789, price: 1.50")

	// A link shows the payload even if the message is not on the first page.
	n.PushBatch("k", 60)
	p.openConsole(n.AdminURL("/#/key/k?id=" + oldest))
	p.awaitText(".payload", payload)
	p.expectClean(n.AdminURL(""))
}

func consoleSearch(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	n.Push("feed::42", "1", "") // This key is also an IPv6 address.
	p := b.openConsoleTab(t, n.AdminURL("/#/audit"))
	for _, tt := range []struct{ text, command string }{
		{"feed:42", "gopush why feed:42"},
		{"10:30", "gopush why 10:30"},
		{"300.1.1.1", "gopush why 300.1.1.1"},
		{"feed::42", "gopush why feed::42"},
		{"2001:db8::7", "gopush connections --address 2001:db8::7"},
		{"[::1]:80", "gopush connections --address '[::1]:80'"},
		{"10.0.0.0/8", "gopush connections --address 10.0.0.0/8"},
	} {
		p.search(tt.text)
		p.awaitText("#foot", tt.command)
	}
	p.fill("main input", "feed:42")
	// In text that keeps its spaces, Firefox leaves the marks of direction out of innerText.
	p.await(`document.querySelector("tbody").textContent.includes("No client is connected for \u2068feed:42")`)
	p.openConsole(n.AdminURL("/#/constructor"))
	p.awaitText("main", "There is no such screen")
}

func consoleReturnsToSignIn(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--api-keys-on-loopback", "--api-keys", "ops:"+consoleSecret)
	p := b.openConsoleTab(t, n.AdminURL("/#/keys"))
	p.fill("#secret", "“"+consoleSecret+"”")
	p.press("Enter")
	p.awaitText("main", "No API key of this node has this secret")
	p.signIn()
	p.click("Audit")
	p.awaitText("h1", "Audit log")
	p.click("Sign out")
	p.awaitText("main", "This listener needs an API key")
	p.evaluate(`history.back()`)
	p.await(`location.hash === "#/keys"`)
	p.signIn()
	p.awaitText("h1", "Keys")
}

func consoleTriesOtherKeys(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--namespace", `[{"prefix":"inbox:#","inbox":true},{"prefix":"typing:","expire":"0s"}]`)
	p := b.openConsoleTab(t, n.AdminURL("/#/try"))
	p.awaitText(".inbox", "Listening")
	for _, tt := range []struct{ key, lifetime, redis string }{
		{"inbox:#42", "stored for 90 days", "EXPIRE 7776000"},
		{"typing:1", "not stored", "PUBLISH"},
		{"other", "stored for 7 days", "EXPIRE 604800"},
	} {
		p.fill("#key", tt.key)
		p.awaitText(".inbox", "Not listening")
		p.await(`document.querySelector(".try option").textContent === ` + quoteJS("Default: "+tt.lifetime))
		if sample := p.codeSample("Push from your backend", "redis-cli"); !strings.Contains(sample, tt.redis) {
			t.Errorf("the sample for %s lacks %s: %s", tt.key, tt.redis, sample)
		}
	}

	// The push follows the new key so closely that the page does not know the key yet.
	p.evaluate(`{
		const key = document.querySelector("#key");
		key.value = "new";
		key.dispatchEvent(new Event("input"));
		document.querySelector(".try button.act").click();
	}`)
	p.awaitText("#toast", "It arrives when you listen again")
	p.click("Listen")
	p.awaitText(".inbox", `{"text":"Hello"}`)

	p.fill("#key", "x")
	p.evaluate(`document.execCommand("delete")`)
	p.click("Push")
	p.awaitText("#toast", "Enter a key")
	p.expectClean(n.AdminURL(""))
}

func consoleConnectionDetails(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	client := testkit.Dial(t, n.Public[0])
	client.Send(testkit.EncodeCommand("SUBSCRIBE", "a", "b", "c", "d", "e"))
	testkit.Eventually(t, "the client has subscribed", func() bool {
		return strings.Contains(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/e"), "").Body, `"subscribers":1`)
	})
	// A row is about the key that the operator has searched for.
	p := b.openConsoleTab(t, n.AdminURL("/#/connections?key=e"))
	p.click("Details of \u2068e\u2069 at " + client.LocalAddr().String())
	p.awaitList(".facts .all dd", "e, a, b, c, d")
	p.click("See which messages it missed")
	p.awaitList("h1", "e")

	p.openConsole(n.AdminURL("/#/connections?key=a"))
	p.awaitList("tbody td:nth-child(8)", "nothing")
	p.click("Details of \u2068a\u2069 at " + client.LocalAddr().String())
	p.awaitList(".facts .all dd", "a, b, c, d, e")

	p.click("Disconnect \u2068a\u2069 at " + client.LocalAddr().String())
	p.click("Disconnect")
	p.awaitText("tbody", "No client is connected")
	p.await(`document.querySelector("main").contains(document.activeElement)`)
	p.expectClean(n.AdminURL(""))
}

func consoleDialogs(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `[{"prefix":"room","subscribe":"users"}]`)
	n.Push("room", "1", "")
	subscribeWithoutHeartbeats(n, "room", signUser(t, "ada"))
	p := b.openConsoleTab(t, n.AdminURL("/#/keys"))
	p.click("room")
	p.click("Delete messages…")
	p.await(`document.querySelector("dialog").open`)
	p.evaluate(`history.back()`)
	p.await(`!document.querySelector("dialog").open`)

	p.click("room")
	p.click("Delete messages…")
	p.click("Delete 1 message")
	p.awaitText(".title", "0 stored messages")
	p.await(`document.activeElement.textContent === "Delete messages…"`)

	// Revoking the tokens of a key does not affect a JWT, so the dialog leads to the user.
	p.click("Revoke tokens…")
	p.awaitText("dialog", "A client that has a JWT")
	p.click("ada")
	p.awaitText("h1", "User ada")
	p.click("Revoke tokens…")
	p.click("Revoke")
	p.awaitText("#toast", "Revoked the tokens of user")
	p.click("Audit")
	p.awaitText("tbody", "Delete messages")
	p.fill(`input[aria-label="User ID or name"]`, "ada")
	p.awaitList("tbody a", "ada")
	p.awaitText("#foot", "gopush audit --user ada")
	p.expectClean(n.AdminURL(""))
}

func consoleKeysOfDots(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	p := b.newConsoleTab(t)
	for _, key := range []string{".", "..", "..."} {
		p.openConsole(n.AdminURL("/#/try?key=" + key))
		p.pushAndReceive()
		if got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+key), "").Body; !strings.Contains(got, `"stored":1`) {
			t.Errorf("after a push to %q, the node says %s", key, got)
		}
		p.search(key)
		p.awaitText(".title", "1 stored message")
		p.awaitList("h1", key)
	}
	p.expectClean(n.AdminURL(""))
}

func consoleAtPhoneSize(t *testing.T, b *browser) {
	const key = "inbox:acme-corporation#user-81f30eef-42"
	// An inline element cuts nothing off, although Firefox gives it a scrollWidth.
	const isUncut = `e => getComputedStyle(e).display === "inline" || e.scrollWidth <= e.clientWidth`
	n := testkit.StartNode(t, "--auth", "token")
	subscribeWithoutHeartbeats(n, key, n.RegisterToken(url.PathEscape(key), ""))
	p := b.newConsoleTab(t)
	p.resize(360, 740)
	for _, screen := range []string{"keys", "connections"} {
		p.openConsole(n.AdminURL("/#/" + screen))
		p.awaitText("tbody", key)
		p.await(`[...document.querySelectorAll(".cut:first-child, .cut:first-child a")].every(` + isUncut + `)`)
	}
	p.click("Overview")
	p.click("24 h")
	p.awaitText("main", "last 24 h")

	// On a tablet too, a long key must not push the buttons out of the table.
	p.resize(920, 740)
	p.click("Connections")
	p.awaitText("tbody", key)
	p.await(`[...document.querySelectorAll(".scroll, .fold a")].every(` + isUncut + `)`)
}
