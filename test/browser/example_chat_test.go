package browser

import (
	"fmt"
	"strings"
	"testing"
)

// signInToChat opens the chat in a new tab, and signs in.
func (b *browser) signInToChat(t *testing.T, url, name string) *tab {
	t.Helper()
	p := b.newTab(t)
	p.resize(1180, 720)
	p.navigate(url)
	p.awaitText("#sign-in", "Your name")
	p.await(`document.activeElement.id === "name"`)
	p.fill("#name", name)
	p.click("Sign in")
	p.awaitText("#members", name)
	return p
}

// say sends a chat message, and waits until the tab shows it.
func (p *tab) say(text string) {
	p.t.Helper()
	p.fill("#text", text)
	p.press("Enter")
	p.awaitText("#messages li:last-child", text)
}

// awaitList waits until the elements that match a selector have exactly the given texts.
func (p *tab) awaitList(selector string, texts ...string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`[...document.querySelectorAll(%s)].map(e => e.textContent).join("|") === %s`, quoteJS(selector), quoteJS(strings.Join(texts, "|"))))
}

func TestChatExample(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		url := startExample(t, "chat", "GOPUSH_CLIENT_PUBLISH_RATE=0")
		ada, ben, cleo := b.signInToChat(t, url, "Ada"), b.signInToChat(t, url, "Ben"), b.signInToChat(t, url, "Cleo")
		ada.awaitList("#members .name", "Ada", "Ben", "Cleo")

		ada.say("Good morning! The new release is ready for a last look.")
		ben.say("Great. I tried it on the train, with a very bad connection.")
		ben.say("Every message was there when I came out of the tunnel.")
		cleo.say("And in the right order?")
		ben.say("In order, and none twice.")
		ada.say("Then let's ship it after lunch.")
		cleo.evaluate(`location.hash = "design"`)
		cleo.awaitText("#room-name", "design")
		cleo.say("The new icons are ready.")
		ada.awaitList("#rooms .badge", "1")
		ada.navigate(url)
		ada.awaitList("#rooms .badge", "1")
		ada.awaitList("#messages .name", "Ada", "Ben", "Cleo", "Ben", "Ada")
		ben.awaitTypingSeenBy(ada, "Ben is typing…")
		ada.saveScreenshot("examples/chat/screenshot.png")

		// A user who is offline leaves the list, and later gets the missed messages.
		ben.click("Go offline")
		ada.awaitList("#members .name", "Ada", "Cleo")
		ada.say("<b>one</b>")
		ada.say("two")
		ben.click("Go online")
		ben.awaitList("#messages li:nth-child(n+7) p", "<b>one</b>", "two")
		ada.awaitList("#members .name", "Ada", "Ben", "Cleo")

		// After a reload, the page shows the newest 30 messages and can load the others.
		ada.evaluate(`for (let i = 1; i <= 30; i++) {
			document.querySelector("#text").value = "number " + i;
			document.querySelector("#composer").requestSubmit();
		}`)
		ada.awaitText("#messages li:last-child", "number 30")
		ben.navigate(url)
		ben.awaitList("#messages li:first-child p", "number 1")
		ben.click("Show earlier messages")
		ben.await(`document.querySelectorAll("#messages li").length === 38 && document.querySelector("#earlier").hidden`)
		ben.awaitList("#messages li:first-child .name", "Ada")

		ben.awaitList("#members button")
		ada.click("Remove Ben")
		ben.awaitText("#sign-in-problem", "removed from the chat")
		ada.awaitList("#members .name", "Ada", "Cleo")
		ada.awaitText("#messages li:last-child", "Ada removed Ben.")
		ben.navigate(url)
		ben.awaitText("#sign-in", "Your name")
	})
}

// awaitTypingSeenBy types in the chat until another tab shows the given notice. It has to keep
// typing, because the notice disappears after a few seconds.
func (p *tab) awaitTypingSeenBy(other *tab, notice string) {
	p.t.Helper()
	if !pollBrowser(func() bool {
		p.fill("#text", "Sounds good")
		return other.text("#typing") == notice
	}) {
		p.t.Fatalf("the other user does not see %q", notice)
	}
}
