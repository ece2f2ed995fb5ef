package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// The page of a key lists receipts and Web Push subscriptions, and shows their names as text.
func consoleSimulatedReceipts(t *testing.T, b *browser) {
	console := serveTroubledConsole(t, testkit.StartNode(t))
	p := b.openConsoleTab(t, console+"/#/key/user-42")
	for _, want := range []string{"read marker", "nothing yet", "10,000+", "token 9f86d081884c7d65", "More receipts"} {
		p.awaitText(`[aria-label="Receipts"]`, want)
	}
	p.awaitText(`[aria-label="Web Push subscriptions"]`, "fcm.googleapis.com")
	p.awaitText(".states", "sent, not acknowledged")
	p.awaitText(".steps", "the webhook answered with status 503")
	for _, part := range []string{`[aria-label="Receipts"]`, `[aria-label="Web Push subscriptions"]`, ".states"} {
		p.await(`[...document.querySelectorAll(` + quoteJS(part+" bdi") + `)].some(name => name.textContent === ` + quoteJS(markupKey) + `)`)
	}
	p.await(`!document.querySelector("main img")`)
	p.expectClean(console)
}

// A support worker follows a message until it is read.
func consoleReceipts(t *testing.T, b *browser) {
	const key = "inbox:42"
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `[{"prefix":"inbox:", "subscribe":"users", "history":"users"}]`)
	id, page := n.PushID(key, "1", ""), n.AdminURL("/#/key/"+url.PathEscape(key))
	p := b.openConsoleTab(t, page)
	p.awaitText(".why", "No client has subscribed")
	p.await(`!document.querySelector('.states, [aria-label="Receipts"], [aria-label="Web Push subscriptions"]')`)

	ack := "http://" + n.Public[0] + "/v1/ack/" + key + "?id=" + id + "&token=" + testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)
	for _, step := range []struct{ query, state, title string }{{"&device=phone", "acknowledged", `Acknowledged by user "42"`}, {"", "read", `Read by user "42"`}} {
		if a := testkit.DoHTTP(t, "POST", ack+step.query, ""); a.Status != http.StatusOK {
			t.Fatalf("acknowledging answers %d %s", a.Status, a.Body)
		}
		p.openConsole(page)
		p.awaitText(".why h2", step.title)
		p.awaitText(".messages .out", step.state)
		p.awaitText(`[aria-label="Receipts"]`, "phone")
	}
	p.expectClean(n.AdminURL(""))
}

// The page of a group is short, and has one row for each device, beginning with those that lack the
// command.
func consoleFleet(t *testing.T, b *browser) {
	const key, size = "north", 60
	n := testkit.StartNode(t, "--auth", "token", "--personal-key-prefix", "inbox:#")
	id := n.PushID(key, "shut", "")
	for i := range size {
		token, handled := n.RegisterToken(key, fmt.Sprintf(`{"user":"pump-%02d"}`, i)), "0"
		if i < size-1 {
			n.Subscribe(key, token, "1", "0").Next()
			handled = id
		}
		if a := testkit.DoHTTP(t, "POST", n.PublicURL("/v1/ack/"+key+"?device=main&id="+handled+"&token="+token), ""); a.Status != http.StatusOK {
			t.Fatalf("acknowledging answers %d %s", a.Status, a.Body)
		}
	}

	p := b.openConsoleTab(t, n.AdminURL("/#/key/"+key))
	p.resize(1440, 900)
	p.awaitText(".why h2", "Received by 59 of 60 users")
	p.awaitText(".states tbody tr:first-child", "pump-59")
	p.await(`!/as read|unread/i.test(document.querySelector("main").innerText)`)
	p.await(`document.documentElement.scrollHeight < 3000`)

	p.click("Show 40 more")
	p.await(`document.querySelectorAll(".states tbody tr").length === 50`)
	p.await(`new Set([...document.querySelectorAll(".states tbody a")].map(a => a.innerText)).size === 50`)

	p.openConsole(n.AdminURL("/#/user/pump-00"))
	p.awaitText(`[aria-label="Notifications"]`, "inboxes are empty")
	p.expectClean(n.AdminURL(""))
}
