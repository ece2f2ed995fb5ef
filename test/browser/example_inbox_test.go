package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// awaitInbox waits until the frame of a device shows the given badge and newest notification.
func (p *tab) awaitInbox(device, badge, newest string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`(d => (d.querySelector(".gopush-badge")?.textContent ?? "0") === %s && d.querySelector(".gopush-text").textContent === %s)(%s)`,
		quoteJS(badge), quoteJS(newest), inboxFrame(device)))
}

// inboxFrame returns an expression for the document of a device's frame.
func inboxFrame(device string) string {
	return `document.querySelector("[data-device=` + device + `] iframe").contentDocument`
}

func (p *tab) notify(text string) {
	p.t.Helper()
	p.fill("#text", text)
	p.click("Send")
}

// freeze stops the scripts of the tab until the returned function is called. Its connections stay
// open. A synchronous request does that without using the processor.
func (p *tab) freeze() (thaw func()) {
	p.t.Helper()
	frozen, thawed := make(chan struct{}, 1), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		frozen <- struct{}{}
		<-thawed
		w.Header().Set("Access-Control-Allow-Origin", "*")
	}))
	answer := sync.OnceFunc(func() { close(thawed) })
	p.t.Cleanup(server.Close)
	p.t.Cleanup(answer)
	var sending sync.WaitGroup
	sending.Go(func() {
		// If the script fails, the request does not arrive, and the wait below fails.
		_, _ = p.tryEvaluate(`{ const r = new XMLHttpRequest(); r.open("GET", ` + quoteJS(server.URL) + `, false); r.send(); }`)
	})
	testkit.Eventually(p.t, "the tab is frozen", func() bool { return len(frozen) > 0 })
	return func() {
		answer()
		sending.Wait()
	}
}

func TestInboxExample(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		url := startExample(t, "inbox")
		p := b.newTab(t)
		p.resize(1280, 690)
		if *screenshots {
			p.call("browsingContext.setViewport", jsonObject{"devicePixelRatio": 2}, nil)
		}
		p.navigate(url)

		p.notify("Your order has been confirmed")
		p.awaitInbox("laptop", "1", "Your order has been confirmed")
		p.awaitInbox("phone", "1", "Your order has been confirmed")
		p.evaluate(inboxFrame("laptop") + `.querySelector("[aria-label='Mark all as read']").click()`)
		p.awaitInbox("phone", "0", "Your order has been confirmed")
		p.awaitList("#receipts small", "has read everything", "has everything", "has everything")

		p.click("Close app on the laptop")
		p.click("Close app on the phone")
		p.notify("Your parcel is on its way")
		p.awaitText("#fallbacks", "Your parcel is on its way")
		p.click("Open app on the laptop")
		p.awaitInbox("laptop", "1", "Your parcel is on its way")
		p.awaitList("#receipts small", "has not read 1", "has everything", "has not received 1")
		p.click("Open app on the phone")
		p.notify("Your parcel arrives today")
		p.awaitInbox("laptop", "2", "Your parcel arrives today")
		p.awaitInbox("phone", "2", "Your parcel arrives today")
		p.awaitList("#receipts small", "has not read 2", "has everything", "has everything")

		const review = "“The best kettle I have owned.”"
		p.click("Remind her in 3 s")
		p.awaitInbox("phone", "3", "Join us at the counter.")
		for _, want := range []string{"Cleo likes", "2 people", "3 people"} {
			p.click("Like her review")
			p.await(inboxFrame("phone") + ".body.innerText.includes(" + quoteJS(want) + ")")
		}
		p.click("Correct a comment")
		p.await(inboxFrame("phone") + `.querySelector("li:last-child").innerText.includes("3 cups")`)
		p.awaitInbox("laptop", "4", review)
		p.evaluate(`[...` + inboxFrame("laptop") + `.querySelectorAll("[aria-label=Archive]")].slice(3, 5).forEach((button) => button.click())`)
		p.await(inboxFrame("phone") + `.querySelectorAll("li").length === 4`)
		p.awaitInbox("phone", "3", review)
		p.awaitList("#receipts small", "has not read 2", "has everything", "has everything")

		const news = "Shipping is free until Sunday."
		p.click("Announce to all")
		for _, device := range []string{"laptop", "phone"} {
			p.awaitInbox(device, "4", news)
			p.evaluate(inboxFrame(device) + `.querySelector("[aria-label=Settings]").click()`)
		}
		p.await(inboxFrame("laptop") + `.querySelectorAll("[role=switch]")[1].click(), true`)
		p.await(inboxFrame("phone") + `.querySelector("[role=switch][aria-checked=false]").textContent === "Likes"`)
		p.evaluate(inboxFrame("laptop") + `.querySelector("[aria-label=Settings]").click()`)
		p.await(`[...` + inboxFrame("laptop") + `.images].filter((image) => image.naturalWidth).length >= 3`)
		p.saveScreenshot("examples/inbox/screenshot.png")

		p.evaluate(inboxFrame("laptop") + `.querySelector("#login").click()`)
		p.await("!" + inboxFrame("phone") + `.querySelector("li")`)
		p.await(`fetch("/api/session").then((response) => response.json()).then(({user}) => window.user = user) && window.user === null`)
		p.evaluate(inboxFrame("phone") + `.querySelector("#login").click()`)
		p.awaitInbox("laptop", "3", news) // The badge leaves out the likes.

		if b.name != "chromium" {
			return // Firefox keeps running some scripts during a synchronous request.
		}
		p.click("Close app on the laptop")
		p.click("Close app on the phone")
		phone := b.browse(t, url+"/device.html?device=phone")
		phone.awaitText(".gopush-badge", "3")
		thaw := phone.freeze()
		p.notify("Your parcel has been delivered")
		p.awaitText("#fallbacks", "Your parcel has been delivered")
		thaw()
		phone.awaitText(".gopush-list", "Your parcel has been delivered")
		p.awaitList("#receipts small", "has not read 3", "has not received 1", "has everything")
	})
}

func TestInboxExampleSendsOnceForADoubleClick(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		p := b.browse(t, startExample(t, "inbox"))
		p.awaitInbox("phone", "0", "“The teapot holds 2 cups.”")
		p.doubleClick("Send")
		p.awaitText("#receipts", "has not read")
		p.fill("#text", "The last one")
		p.press("Enter")
		p.awaitInbox("phone", "2", "The last one")

		p.spotOf(`document.querySelector("#announce")`).doubleClick()
		p.awaitInbox("phone", "3", "Shipping is free until Sunday.")
		p.notify("After the news")
		p.awaitInbox("phone", "4", "After the news")
	})
}

func TestInboxExampleCountsEachLike(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		p := b.browse(t, behindSlowLink(t, startExample(t, "inbox")))
		p.awaitInbox("phone", "0", "“The teapot holds 2 cups.”")

		// The list of receipts is read twice a second.
		const reads = `performance.getEntriesByName(location.origin + "/api/report").length`
		p.awaitList("#receipts small", "has read everything", "has everything", "has everything")
		selected := p.selectText("#receipts li:last-child span", 3)
		p.await(reads + " >= 2 + " + p.evaluate(reads))
		p.expectValue("String(getSelection())", selected)

		p.moveTo("Like her review")
		like := p.spotOf(`document.querySelector("#like")`)
		for n := range 5 {
			like.click(n + 1)
		}
		p.await(inboxFrame("phone") + `.body.innerText.includes("5 people like")`)
	})
}

func TestInboxExampleSignsInAllTabs(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		url := startExample(t, "inbox")
		first := b.browse(t, url+"/device.html?device=laptop")
		second := first.newSibling()
		second.navigate(url + "/device.html?device=phone")
		for _, p := range []*tab{first, second} {
			p.awaitText(".gopush-list", "teapot")
		}

		first.evaluate(`document.querySelector("#login").click()`)
		second.awaitList("#login, li", "Sign in")
		first.await(`fetch("/api/session").then((response) => response.json()).then(({user}) => window.user = user) && window.user === null`)
		first.evaluate(`document.querySelector("#login").click()`)
		for _, p := range []*tab{first, second} {
			p.awaitText(".gopush-list", "teapot")
		}
	})
}

func TestInboxExampleReportsALostConnectionOnlyWhileItLasts(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		network := testkit.NewFaultProxy(t, strings.TrimPrefix(startExample(t, "inbox"), "http://"))
		p := b.browse(t, "http://"+network.Addr())
		p.awaitText("#receipts", "has read everything")
		network.Cut()
		p.awaitText("main", "There is no connection.")
		network.Release()
		p.await(`!document.body.innerText.includes("There is no connection.")`)
	})
}

// React's development build needs several times the processor time for a burst of notifications.
func TestInboxExampleHasReactsProductionBuild(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	script := testkit.DoHTTP(t, "GET", startExample(t, "inbox")+"/device.jsx", "").Body
	if !strings.Contains(script, "react-dom-client.production") {
		t.Error("the script of the app lacks React's production build")
	}
}
