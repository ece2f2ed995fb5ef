package browser

import (
	"testing"

	"gopush/internal/testkit"
)

// The page of a user who has never connected shows the notifications, the mutes and the ban.
func consoleNotifications(t *testing.T, b *browser) {
	n := testkit.StartNode(t, "--namespace", `[{"prefix":"inbox:#","inbox":true,"wake_after":"30s"}]`)
	n.Push("inbox:%23ada", `{"title":"Your order has been shipped"}`, "?expire=3600")
	n.Push("inbox:%23ada", `{"title":"<b>Dentist</b>"}`, "?expire=3600&wake_after=0")
	n.Push("inbox:%23ada", "1", "?expire=3600&delay=3600&schedule=invoice")
	testkit.DoHTTP(t, "POST", n.AdminURL("/v1/keys/inbox:%23ada/inbox?user=ada"), `{"mute":true}`)
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/users/ada/tokens"), "")
	p := b.openConsoleTab(t, n.AdminURL("/#/user/ada"))
	p.awaitText(`[aria-label="Notifications"]`, "<b>Dentist</b>")
	p.awaitText(`[aria-label="Notifications"]`, `Not acknowledged by user "ada"`)
	p.awaitText(`[aria-label="Notifications"] .state`, "No wake-up")
	p.awaitText(`[aria-label="Scheduled and cancelled"]`, "invoice")
	p.awaitText(`[aria-label="Inboxes and mutes"]`, "muted without an end")
	p.awaitText(`[aria-label^="Banned"]`, "were revoked")
	p.awaitText(`[aria-label="Notifications"] tr:last-child .state.off`, "No wake-up")
	p.resize(360, 740)
	p.await(`[...document.querySelectorAll("main td")].every(cell => cell.getBoundingClientRect().right <= 360)`)
	p.expectClean(n.AdminURL(""))

	// The page of a key also lists a message that is no longer stored.
	id := n.PushID("inbox:%23ada", "1", "")
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/inbox:%23ada/messages?id="+id), "")
	p = b.openConsoleTab(t, n.AdminURL("/#/key/inbox:%23ada"))
	p.awaitText(`.messages li:first-child .out`, "not known")
	p.awaitText(`.why`, "It was deleted by")
}
