package browser

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
)

// One gesture acts once in the console, whose actions reach real users.
func TestConsoleActsOncePerGesture(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *browser){
		"try it": consolePushesOnce,
		"phones": consoleTestsPhonesOnce,
		"dialog": consoleNeedsOwnConfirmation,
	} {
		t.Run(name, func(t *testing.T) { inFirstBrowser(t, test) })
	}
}

// countActions lets the page's variable "actions" count the requests that change something.
const countActions = `{
	const send = fetch;
	window.actions = 0;
	window.fetch = (url, init) => (actions += ["POST", "DELETE"].includes(init?.method), send(url, init));
}`

// spotOfButton returns the place of the button with the given text, which may be in an open dialog.
func (p *tab) spotOfButton(text string) spot {
	p.t.Helper()
	return p.spotOf(fmt.Sprintf(`[...(document.querySelector("dialog[open]") ?? document).querySelectorAll("button")]
		.find(e => e.innerText === %s)`, quoteJS(text)))
}

func consolePushesOnce(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	p := b.openConsoleTab(t, n.AdminURL("/#/try"))
	p.awaitText(".inbox", "Listening")
	p.evaluate(countActions)

	p.spotOfButton("Push").doubleClick()
	p.expectValue(`actions`, "1")

	p.evaluate(`for (const repeat of [false, true, true]) {
		document.querySelector("#payload").dispatchEvent(new KeyboardEvent("keydown", {key: "Enter", ctrlKey: true, repeat}));
	}`)
	p.expectValue(`actions`, "2")

	push := p.spotOfButton("Push")
	p.evaluate(`document.querySelector(".try .act").focus()`)
	for _, repeat := range []bool{false, true, true} {
		push.send("Input.dispatchKeyEvent", jsonObject{"type": "keyDown", "key": "Enter", "text": "\r", "windowsVirtualKeyCode": 13, "autoRepeat": repeat})
	}
	p.expectValue(`actions`, "3")

	p.spotOfButton("Stop").doubleClick()
	p.expectValue(`document.querySelector(".try .state").innerText`, "not listening")
}

func consoleTestsPhonesOnce(t *testing.T, b *browser) {
	n := startRoomNode(t, testkit.StartPhoneServices(t).Flags()...)
	registerPhone(n, "ios")
	p := b.openConsoleTab(t, n.AdminURL("/#/user/42"))
	p.evaluate(countActions)
	p.moveTo("Send a test notification")
	button := p.spotOfButton("Send a test notification")

	button.click(1)
	p.awaitText(phonesPanel, "accepted")
	button.click(2)
	p.expectValue(`actions`, "1")
}

// On a phone, a dialog's button can appear under the finger that has opened the dialog.
func consoleNeedsOwnConfirmation(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	n.Push("k", "1", "")
	p := b.openConsoleTab(t, n.AdminURL("/#/key/k"))
	p.evaluate(countActions)
	p.click("Delete messages…")
	confirm := p.spotOfButton("Delete 1 message")

	confirm.click(2)
	p.expectValue(`actions`, "0")
	confirm.click(1)
	p.awaitText(".title", "0 stored messages")
}

// The list of keys fits a small phone also if it has the longest form of an age.
func TestConsoleKeysFitSmallPhone(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		n := testkit.StartNode(t)
		n.Push("inbox:acme-corporation-81f30eef-42", "1", "")
		p := b.newConsoleTab(t)
		p.resize(360, 740)
		p.openConsole(n.AdminURL("/#/keys"))
		p.awaitText("tbody", "acme")
		p.expectValue(`(document.querySelector("tbody td:last-child").textContent = "9 min 59 s ago",
			(e => e.scrollWidth - e.clientWidth)(document.querySelector(".scroll")))`, "0")
	})
}
