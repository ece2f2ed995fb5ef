package browser

import (
	"net/url"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// The search finds users, and the ID of a user is shown as text wherever it appears.
func consoleSimulatedUsers(t *testing.T, b *browser) {
	console := serveTroubledConsole(t, testkit.StartNode(t))
	p := b.openConsoleTab(t, console+"/")
	for user, state := range map[string]string{"alice": "Online · 2 connections", "carol": "last seen 3 h ago", markupKey: "Online · 1 connection"} {
		p.press("/")
		p.insertText(user)
		p.press("Enter")
		p.await(`document.querySelector("h1 bdi").textContent === ` + quoteJS(user))
		p.awaitText(".title", state)
	}
	p.openConsole(console + "/#/connections")
	p.fill(`input[aria-label="User"]`, "bob")
	p.await(`document.querySelectorAll("tbody tr").length === 1`)
	p.awaitText("#foot", "gopush connections --user bob")
	p.openConsole(console + "/#/key/user-42")
	p.awaitText(`[aria-label="Presence"]`, "15,102 users, 18,240 connections")
	p.await(`document.querySelector('[aria-label="Presence"] a[href^="#/user/%3Cimg"]').textContent === ` + quoteJS(markupKey))
	p.expectClean(console)
}

// A support worker goes from a message to its sender, and removes that user.
func consoleUsers(t *testing.T, b *browser) {
	const namespaces = `[{"prefix":"chat:", "subscribe":"users", "publish":"users", "presence":"users"}]`
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", namespaces)
	c := testkit.CentrifugeSDKNamed("go-json").Connect(t, testkit.CentrifugeRequest{URL: n.Public[0], Token: testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)})
	c.Subscribe("chat:a")
	c.Ask(testkit.CentrifugeRequest{Do: "publish", Channel: "chat:a", Data: `{"text":"Hello"}`})

	p := b.openConsoleTab(t, n.AdminURL("/#/key/"+url.PathEscape("chat:a")))
	p.awaitText(".messages", "42 text: Hello")
	p.awaitText(".payload", "Sender")
	p.awaitText(`[aria-label="Presence"]`, "1 user, 1 connection")
	p.fill(`input[name="user"]`, "7")
	p.press("Enter")
	p.awaitText(".why", `User "7" has not subscribed`)
	p.click("42")
	p.awaitText(".title", "Online · 1 connection")
	p.click("Disconnect…")
	p.click("Disconnect")
	p.awaitText("#toast", "1 connection closed")
	p.awaitText(".title", "Offline")
	p.click("Revoke tokens…")
	p.click("Revoke")
	p.awaitText("#toast", "Revoked the tokens of user")
	p.click("Audit log")
	p.awaitText("tbody", "user 42")
	p.expectClean(n.AdminURL(""))
}
