package browser

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// testRoom is a running example of the live room.
type testRoom struct {
	t          *testing.T
	cmd        *exec.Cmd
	url, admin string
	// network leads to the room over a link with a delay.
	network *exampleNetwork
}

func newTestRoom(t *testing.T, program string) *testRoom {
	addr, admin := testenv.FreeAddress(t), testenv.FreeAddress(t)
	r := &testRoom{t: t, cmd: exec.Command(program), url: "http://" + addr, admin: "http://" + admin}
	startRoom(t, r.cmd, addr, "GOPUSH_PUBLIC="+testenv.FreeAddress(t), "GOPUSH_ADMIN="+admin)
	r.network = newExampleNetwork(t, r.url, testkit.DoHTTP(t, "GET", r.url+"/config", "").Body)
	r.network.slowDown()
	return r
}

// post sends a form to the backend, and fails the test unless that succeeds.
func (r *testRoom) post(path, user, form string) {
	r.t.Helper()
	response := testkit.DoHTTP(r.t, "POST", r.url+path, form, "Authorization", user, "Content-Type", "application/x-www-form-urlencoded")
	if response.Status != http.StatusOK {
		r.t.Fatalf("POST %s with %s: %v", path, form, response)
	}
}

func (r *testRoom) bid(user string, amount int) {
	r.t.Helper()
	r.post("/bids", user, fmt.Sprint("amount=", amount))
}

// pushComments pushes the comments with the IDs from first to last. The backend does not store them.
func (r *testRoom) pushComments(first, last int) {
	r.t.Helper()
	for id := first; id <= last; id++ {
		mustSend(r.t, "POST", r.admin+"/v1/push/comments:1", fmt.Sprintf(`{"id":%d,"user":"Guest","text":"number %[1]d"}`, id))
	}
}

// The room never shows as current what may not be, and never loses typed text.
func TestRoomExampleTellsTheTruth(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	program := buildRoom(t)
	for name, test := range map[string]func(*testing.T, *browser, *testRoom){
		"slow clock":    roomShowsTrueAge(func(int32) time.Duration { return 1500 * time.Millisecond }),
		"paused clock":  roomShowsTrueAge(func(n int32) time.Duration { return map[int32]time.Duration{1: 6 * time.Second}[n] }),
		"dead node":     roomWithDeadNode,
		"comments":      roomAccountsForEachComment,
		"first request": roomRetriesFirstRequest,
		"bids":          roomKeepsFocusAndAmount,
		"reader":        roomLeavesReaderAlone,
		"gap":           roomReportsGap,
		"two clocks":    roomWithClocksThatDisagree,
	} {
		t.Run(name, func(t *testing.T) {
			forEachBrowser(t, func(t *testing.T, b *browser) { test(t, b, newTestRoom(t, program)) })
		})
	}
}

// roomShowsTrueAge returns a test in which the nth response with the backend's time is on its way
// for delay(n).
func roomShowsTrueAge(delay func(n int32) time.Duration) func(*testing.T, *browser, *testRoom) {
	return func(t *testing.T, b *browser, r *testRoom) {
		var responses atomic.Int32
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.network.backend.Addr()})
		proxy.ModifyResponse = func(response *http.Response) error {
			if response.Request.URL.Path == "/time" {
				time.Sleep(delay(responses.Add(1)))
			}
			return nil
		}
		p := b.enterRoom(t, serveHandler(t, proxy), "")
		p.awaitText("#age", "s old")

		// The page's price is from before the link stalls. Each drawing has begun after the last one.
		r.network.node.Hold()
		p.evaluate(fmt.Sprintf(`{
			const age = document.querySelector("#age");
			let before = +new Date();
			Object.assign(window, { drawings: 0, lies: [] });
			new MutationObserver(() => {
				const shown = 1000 * age.textContent.match(/[\d.]+(?= s)/), least = before - %d;
				if (shown + 50 < least) lies.push(shown + " ms after " + least + " ms");
				before = +new Date();
				drawings++;
			}).observe(age, { childList: true });
		}`, time.Now().UnixMilli()))
		for i, user := range []string{"Ada", "Ben", "Cleo"} {
			r.bid(user, 130+i)
		}

		for _, event := range []string{
			`0`,
			`{ const now = Date.now; Date.now = () => now() - 3600e3 }`,
			`{ const now = Date.now; Date.now = () => now() + 7200e3 }`,
		} {
			p.evaluate(event)
			p.await(`drawings > ` + p.evaluate(`drawings + 20`))
		}
		p.awaitList(".stale #price, .stale #leader", "€120", "Nobody had bid yet.")
		p.await(`document.querySelector("#notice").innerText`)
		p.expectValue(`lies.join()`, "")

		// Neither the slow response nor the jumps make the price look old for good.
		r.network.node.Release()
		p.awaitList(".current #price, #notice", "", "€132")
		p.expectNoErrors()
	}
}

// The price comes from a process whose clock is ahead of the one that tells the time.
func roomWithClocksThatDisagree(t *testing.T, b *browser, r *testRoom) {
	p := b.enterRoom(t, r.network.url, "")
	mustSend(t, "POST", r.admin+"/v1/push/bids:1", fmt.Sprintf(`{"user":"Ben","amount":130,"time":%d}`, time.Now().Add(time.Hour).UnixMilli()))
	p.awaitList("#price", "€130")
	r.network.node.Hold()
	p.awaitList(".stale #leader", "Ben was leading.")
	p.await(`document.querySelector("#age").textContent.match(/[\d.]+(?= s)/) > 5`)
}

func roomWithDeadNode(t *testing.T, b *browser, r *testRoom) {
	const isGreen = `getComputedStyle(document.querySelector("#age"), "::before").color === getComputedStyle(document.querySelector("#send")).backgroundColor`
	r.post("/demo", "", "action=kill-node")
	p := b.browse(t, r.network.url)
	p.resize(320, 480)
	p.awaitText("#notice", "No connection")
	p.expectValue(isGreen, "false")

	r.bid("Ben", 130)
	r.post("/demo", "", "action=start-node")
	p.click("Ada")
	p.awaitList("#leader, #notice", "", "Ben is leading.")
	p.await(isGreen)

	r.post("/demo", "", "action=kill-node")
	p.awaitList("#leader", "Ben was leading.")
	p.expectValue(isGreen, "false")
	p.click("Bid €140")
	p.awaitList("#price, #leader, #bid-result.placed", "€140", "You were leading.", "Your bid of €140 is placed.")
	r.bid("Ben", 200)
	p.click("Bid €190")
	p.awaitList("#price, #leader, #bid-result.refused", "€200", "Ben was leading.", "Your bid of €190 is refused. The price had already reached that amount.")

	p.commentInRoom("one")
	p.fill("#text", "two")
	p.press("Enter")
	p.awaitList("#outbox li > *", "one", "Sending…", "two", "Sending…")
	p.expectValue(`((r) => scrollY > 0 && r.height > 0 && r.top >= 0 && r.right <= innerWidth)(document.querySelector("#notice").getBoundingClientRect())`, "true")

	r.post("/demo", "", "action=start-node")
	p.awaitList("#chat li, #notice", "", "Ada one", "Ada two")
	p.awaitList("#bids li", "Ben €200", "Ada €140", "Ben €130")
	p.expectNoErrors()
}

func roomAccountsForEachComment(t *testing.T, b *browser, r *testRoom) {
	p := b.enterRoom(t, r.network.url, "Ada")
	p.await(`document.body.matches(".current")`)

	// The user types on while two comments are refused.
	r.network.node.Hold()
	for _, text := range []string{"See https://shop.example", "\u200b\u3164"} {
		p.fill("#text", text)
		p.press("Enter")
	}
	p.insertText("Half a thought")
	r.network.node.Release()
	p.awaitList("#outbox .refused small", "Not sent. Links are not allowed.", "Not sent. Write 1 to 200 characters.")
	p.awaitField("#text", "Half a thought")
	p.pressOn("#outbox li:last-child button:last-child")
	p.click("Edit")
	p.awaitField("#text", "See https://shop.example Half a thought")
	p.expectValue("document.activeElement.id", "text")

	p.commentInRoom(strings.Repeat("Too long. ", 80))
	p.await(isShownIn("#outbox", "#outbox .refused small"))
	p.click("Discard")

	emoji := strings.Repeat("🔭", 200)
	p.commentInRoom(emoji)
	p.awaitList("#chat li", "Ada "+emoji)

	// The room's list skips the sender's own comment, because it already has that comment's ID.
	r.pushComments(2, 2)
	r.pushComments(100, 119)
	p.awaitText("#comments li:last-child", "number 119")
	p.commentInRoom("Skipped")
	p.awaitList("#outbox li > *", "Skipped", "Sent")

	// After a retry, a comment arrives behind many with higher IDs.
	p.commentInRoom("Late")
	p.awaitList("#comments li:last-child", "Ada Late")
	p.expectNoErrors()
}

func roomRetriesFirstRequest(t *testing.T, b *browser, r *testRoom) {
	proxyURL, mend := failFirstRequest(t, r.network.url, "/config")
	p := b.browse(t, proxyURL)
	p.awaitText("#notice", "Trying again")
	p.fill("#text", "Hello")
	p.press("Enter")

	mend()
	p.awaitList(".current #price, #notice", "", "€120")
	p.awaitField("#text", "Hello")
}

func roomKeepsFocusAndAmount(t *testing.T, b *browser, r *testRoom) {
	p := b.enterRoom(t, r.network.url, "Ada")
	p.focusPage()
	r.network.backend.Hold()
	p.pressOn("#raises button")
	p.awaitList("#bid-result.pending", "Your bid of €130 is being sent…")
	r.network.backend.Release()
	p.awaitList("#leader, #bid-result", "You are leading.", "Your bid of €130 is placed.")

	r.bid("Ben", 140)
	p.awaitList("#leader, #outbid-text, #bid-result", "Ben is leading.", "Ben has outbid you with €140.", "")
	p.expectValue("document.activeElement.textContent", "Bid €150")
	p.focusPage()
	p.pressOn("#dismiss")
	p.await(`document.querySelector("#outbid").hidden`)
	p.expectFocusInside("#lot")

	// The user bids the amount that the button had when it was pressed.
	p.clickSlowly("Bid €150", func() {
		r.bid("Cleo", 1000)
		p.awaitList("#price", "€1,000")
	})
	p.awaitText("#bid-result.refused", "Your bid of €150 is refused.")
	p.expectValue(`getComputedStyle(document.querySelector("#bid-result")).color === getComputedStyle(document.body).color`, "false")

	// The price settles a bid whose request has failed.
	r.network.backend.Cut()
	p.click("Bid €1,010")
	p.awaitText("#bid-result", "is not confirmed")
	r.network.backend.Release()
	r.bid("Ben", 1020)
	p.awaitList("#bid-result", "Your bid of €1,010 is not the highest.")

	for i := range 20 {
		r.bid([]string{"Cleo", "Ben"}[i%2], 2000+1000*i)
	}
	p.resize(320, 640)
	p.awaitList("#price", "€21,000")
	p.expectNoOverflow("#lot, #lot .row, #raises button")
	p.expectNoErrors()
}

func roomReportsGap(t *testing.T, b *browser, r *testRoom) {
	r.bid("Ben", 130)
	p := b.enterRoom(t, r.network.url, "")
	p.awaitList("#bids li, #gap:not([hidden])", "Ben €130")

	r.network.node.Cut()
	p.awaitText("#notice", "No connection")
	mustSend(t, "POST", r.admin+"/v1/push/bids:1", `{"user":"Cleo","amount":135,"time":1}`)
	mustSend(t, "DELETE", r.admin+"/v1/keys/bids:1/messages", "")
	r.bid("Ada", 140)
	r.network.node.Release()
	p.awaitList("#price, #bids li, #gap:not([hidden])", "€140", "Ada €140", "Some earlier bids are no longer stored.")
}

// isShownIn returns an expression that is true if a scroller shows the top of an element.
func isShownIn(scroller, element string) string {
	return fmt.Sprintf(`((s, e) => e.top >= s.top - 1 && e.top < s.bottom - 10)
		(...[%q, %q].map((selector) => document.querySelector(selector).getBoundingClientRect()))`, scroller, element)
}

func roomLeavesReaderAlone(t *testing.T, b *browser, r *testRoom) {
	p := b.enterRoom(t, r.network.url, "Ada")
	p.commentInRoom("Copy this: Z" + strings.Repeat("\u0301", 150))
	p.awaitText("#comments", "Copy this")
	p.expectValue(`getComputedStyle(document.querySelector("#comments li")).overflowY`, "clip")

	selected := p.selectText("#comments bdi", 4)
	r.pushComments(2, 40)
	p.awaitText("#comments li:last-child", "number 40")
	p.expectValue("String(getSelection())", selected)
	p.expectValue(isShownIn("#scroller", "#comments bdi"), "true")

	const top = `Math.round(read.getBoundingClientRect().top)`
	p.evaluate(`getSelection().removeAllRanges(); window.read = document.querySelector("#comments li:nth-child(10)"); read.scrollIntoView()`)
	before := p.evaluate(top)
	r.pushComments(41, 70)
	p.awaitText("#comments li:last-child", "number 70")
	p.expectValue("Math.abs("+top+" - "+before+") <= 2", "true")

	// A repeated comment keeps its place.
	p.click("Show the newest")
	r.pushComments(2, 2)
	r.pushComments(70, 71)
	p.awaitList("#comments li:is(:first-child, :last-child)", "Guest number 52", "Guest number 71")
}
