package browser

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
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
	p.awaitList("#outbox li")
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
		ada.flood(30)
		ben.navigate(url)
		ben.awaitList("#messages li:first-child p", "number 1")
		ben.click("Show earlier messages")
		ben.await(`document.querySelectorAll("#messages li").length === 38 && document.querySelector("#earlier").hidden`)
		ben.awaitList("#messages li:first-child .name", "Ada")

		ben.awaitList("#members button")
		ada.expectSecondClickIgnored(`[aria-label="Remove Cleo"]`)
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

func TestChatExampleSendsEachMessageOnce(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		url := startExample(t, "chat")
		network := newExampleNetwork(t, url, testkit.DoHTTP(t, "GET", url+"/api/session", "").Body)
		ada, ben := b.signInToChat(t, network.url, "Ada"), b.signInToChat(t, url, "Ben")
		ben.evaluate(`location.hash = "design"`)
		ada.say("zero")
		send := func(text string) {
			ada.fill("#text", text)
			ada.press("Enter")
		}

		// The node stores the message, but its reply is lost.
		network.node.Hold()
		send("one")
		ben.awaitList("#rooms .badge", "2")
		network.node.Drop()
		ada.awaitList("#messages p", "zero", "one")
		ada.awaitList("#outbox li")
		ada.awaitField("#text", "")

		// The node gets neither message.
		network.node.HoldRequests("") // Frames are compressed and masked, so they have no marker.
		send("two")
		send("three")
		testkit.Eventually(t, "the message is on its way", func() bool { return network.node.HeldRequests.Load() > 0 })
		ada.awaitList("#outbox li", "two", "three")
		network.node.Drop()
		ada.awaitList("#messages p", "zero", "one", "two", "three")

		ada.click("Go offline")
		send("four")
		ada.click("Go online")
		ada.awaitList("#messages p", "zero", "one", "two", "three", "four")
		ada.awaitList("#outbox li, #problem", "")
		ben.awaitList("#rooms .badge", "5")
	})
}

// flood sends the chat messages "number 1", "number 2" and so on, and waits for the last one.
func (p *tab) flood(count int) {
	p.t.Helper()
	p.evaluate(fmt.Sprintf(`for (let i = 1; i <= %d; i++) {
		document.querySelector("#text").value = "number " + i;
		document.querySelector("#composer").requestSubmit();
	}`, count))
	p.awaitText("#messages li:last-child", fmt.Sprint("number ", count))
}

func TestChatExampleFindsItsMessageBehindManyOthers(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		url := startExample(t, "chat", "GOPUSH_CLIENT_PUBLISH_RATE=0")
		network := newExampleNetwork(t, url, testkit.DoHTTP(t, "GET", url+"/api/session", "").Body)
		ada, ben := b.signInToChat(t, network.url, "Ada"), b.signInToChat(t, url, "Ben")

		// The room is empty at first. A user who goes offline has no list to continue.
		for text, c := range map[string]struct{ leave, comeBack func() }{
			"lost link": {network.node.Cut, network.node.Release},
			"offline":   {func() { ada.click("Go offline") }, func() { network.node.Release(); ada.click("Go online") }},
		} {
			ada.await(`document.querySelectorAll("#members li").length === 2`)
			network.node.Hold()
			ada.fill("#text", text)
			ada.press("Enter")
			ben.awaitText("#messages li:last-child", text)
			c.leave()
			ben.flood(70)
			c.comeBack()

			ada.say("after " + text)
			ben.awaitText("#messages li:last-child", "after "+text)
			ben.expectValue(`[...document.querySelectorAll("#messages p")].filter((p) => p.textContent === `+quoteJS(text)+`).length`, "1")
		}
	})
}

func TestChatExampleLeavesItsReaderAlone(t *testing.T) {
	testenv.Slow(t)
	forEachBrowser(t, func(t *testing.T, b *browser) {
		url := startExample(t, "chat", "GOPUSH_CLIENT_PUBLISH_RATE=0")
		longName := strings.Repeat("W", 30)
		slowURL := behindSlowLink(t, url)
		ada, other := b.signInToChat(t, slowURL, "Ada"), b.signInToChat(t, url, longName)

		other.say("Copy this.")
		selected := ada.selectText("#messages p", 4)
		other.flood(31)
		ada.awaitText("#messages", "number 31")
		ada.expectValue("String(getSelection())", selected)

		// A badge appears while its link is pressed.
		other.evaluate(`location.hash = "design"`)
		other.awaitText("#room-name", "design")
		ada.clickSlowly("#\ndesign", func() {
			other.flood(11)
			ada.awaitList("#rooms .badge", "11")
		})
		ada.awaitText("#room-name", "design")

		ada.navigate("about:blank")
		for _, room := range []string{"design", "random"} {
			other.evaluate(`location.hash = "` + room + `"`)
			other.awaitText("#room-name", room)
			other.flood(10)
		}
		other.evaluate(`location.hash = "general"`)
		ada.navigate(slowURL)
		ada.resize(360, 640)
		ada.awaitList("#rooms .badge", "10", "10")
		ada.focusPage()
		ada.pressOn("#earlier:not([hidden])")
		ada.awaitText("#messages", "Copy this.")
		ada.expectFocusInside("#scroller")
		other.awaitTypingSeenBy(ada, longName+" is typing…")
		ada.expectNoOverflow("nav, #chat main, #scroller")

		ada.focusPage()
		ada.pressOn("#members button")
		ada.awaitList("#members .name", "Ada")
		ada.expectFocusInside("#members")
	})
}

func TestChatExampleFollowsItsUser(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		url := startExample(t, "chat")
		ada, ben := b.signInToChat(t, url, "Ada"), b.signInToChat(t, url, "Ben")

		t.Run("hidden tab", func(t *testing.T) {
			ada, ben := ada.on(t), ben.on(t)
			const report = `; document.dispatchEvent(new Event("visibilitychange"))`
			ada.evaluate(`Object.defineProperty(document, "hidden", {value: true, configurable: true})` + report)
			ben.say("Anybody there?")
			ben.say("Hello?")
			ada.awaitList("#rooms .badge", "2")
			ada.evaluate(`delete document.hidden` + report)
			ada.awaitList("#rooms .badge")
		})

		t.Run("draft and focus", func(t *testing.T) {
			ada := ada.on(t)
			ada.fill("#text", "For everybody")
			ada.pressOn(`[href="#design"]`)
			ada.awaitText("#room-name", "design")
			ada.expectValue("document.activeElement.hash", "#design")
			ada.awaitField("#text", "")
			ada.awaitList("#rooms .badge")
			ada.pressOn(`[href="#general"]`)
			ada.awaitField("#text", "For everybody")
			ada.doubleClick("Send")
			ada.expectValue("document.activeElement.id", "text")
			ada.say("Done")
			ada.awaitList("#messages p", "Anybody there?", "Hello?", "For everybody", "Done")
		})

		t.Run("scrolling", func(t *testing.T) {
			ada, ben := ada.on(t), ben.on(t)
			ben.say(strings.Repeat("A long text. ", 150) + "The end.")
			ada.awaitText("#messages", "The end.")
			ada.resize(360, 400)
			ben.say("Still there?")
			ada.awaitText("#messages", "Still there?")
			ada.awaitEndOf("#scroller", "#messages")

			const top = `Math.round(document.querySelector("#messages").getBoundingClientRect().top)`
			ada.evaluate(`document.querySelector("#scroller").scrollTop -= 200`)
			before := ada.evaluate(top)
			ben.say("You are reading above.")
			ada.awaitText("#messages", "You are reading above.")
			ada.await("Math.abs(" + top + " - " + before + ") <= 1")
		})
	})
}

func TestChatExampleLetsAUserReturn(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		url := startExample(t, "chat")
		closed, ben := b.signInToChat(t, url, "Ada"), b.signInToChat(t, url, "Ben")
		first := b.browse(t, url)
		second := first.newSibling()
		second.navigate(url)
		second.awaitText("#sign-in", "Your name")
		first.await(`document.activeElement.id === "name"`)
		first.fill("#name", "ada")
		first.press("Enter")
		first.awaitText("#sign-in-problem", "is online")

		closed.call("browsingContext.close", nil, nil)
		ben.awaitList("#members .name", "Ben")
		first.press("Enter")
		for _, p := range []*tab{first, second} {
			p.awaitList("#me :is(.name, small)", "Ada", "Moderator")
		}
		ben.awaitList("#members .name", "Ada", "Ben")
	})
}
