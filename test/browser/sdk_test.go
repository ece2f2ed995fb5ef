package browser

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestSDKInboxStaysRightInTwoTabsAndAfterReload(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		const key, script = "inbox:#ada", `watch("inbox", gopush.inbox("inbox:#ada", {pageSize: 2}))`
		s := startSDKSite(t)
		s.push(key, "a")
		idOfB := s.push(key, "b")
		s.push(key, "c")
		first := s.open(b.newTab(t), "ada", "device: true", script)
		second := s.open(first.newSibling(), "ada", "device: true", script)
		first.awaitState("inbox", "live [*c *b] unread=3 more")
		second.awaitState("inbox", "live [*c *b] unread=3 more")
		first.expectValue("inbox.state.messages[1].id", idOfB)
		device := first.evaluate("gopush.device")
		second.expectValue("gopush.device", device)

		first.evaluate("inbox.loadMore(); inbox.markRead(" + quoteJS(idOfB) + ")")
		first.awaitState("inbox", "live [*c b a] unread=1")
		second.awaitState("inbox", "live [*c b] unread=1 more")

		s.push(key, "d")
		s.open(second, "ada", "device: true", script)
		second.awaitState("inbox", "live [*d *c] unread=2 more")
		second.expectValue("gopush.device", device)
		second.expectValue("inbox.markRead(); states.inbox.at(-1)", "live [d c] unread=0 more") // before the node answers
		first.awaitState("inbox", "live [d c b a] unread=0")

		s.push(key, "e")
		first.awaitState("inbox", "live [*e d c b a] unread=1")
		s.ask("POST", "/v1/keys/inbox:%23ada/receipts?user=ada", "")
		first.awaitState("inbox", "live [e d c b a] unread=0")

		deleted := s.push(key, "f")
		first.await("inbox.state.unread === 1")
		s.ask("DELETE", "/v1/keys/inbox:%23ada/messages?id="+deleted, "")
		first.awaitState("inbox", "live [e d c b a] unread=0")
		first.expectNever("inbox", "[]")
		s.node.DeleteMessages("inbox:%23ada")
		first.awaitState("inbox", "live [] unread=0")

		s.push("news:149", "x", "y")
		first.expectValue(`gopush.unreadCounts(Array.from({length: 150}, (_, i) => "news:" + i))
			.then((counts) => [Object.keys(counts).length, counts["news:0"], counts["news:149"]].join())`, "150,0,2")
		first.expectNoErrors()
	})
}

func TestSDKSharesOneSubscriptionInRoom(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		ada := s.open(b.newTab(t), "ada", "", `stops = [listen("events", "room:1"), watch("feed", gopush.feed("room:1"))]`)
		ada.awaitState("feed", "live []")

		// Presence needs joins, so it replaces the subscription while messages arrive.
		s.network.Hold()
		s.push("room:1", "a")
		ada.evaluate(`stops.push(watch("room", gopush.presence("room:1")))`)
		s.push("room:1", "b")
		s.network.Release()
		ada.awaitState("room", "live users=ada members=1")

		ben := s.open(ada.newSibling(), "ben", "", `listen("events", "room:1"); firstClient = gopush`)
		ben.evaluate(`signIn(` + quoteJS(s.node.PublicURL("")) + `, "ben"); listen("events", "room:1"); 0`)
		ada.awaitState("room", "live users=ada,ben members=3")
		ben.evaluate(`gopush.publish("room:1", "c")`)
		ada.awaitState("feed", "live [a b c]")
		ada.awaitState("events", "live a b c")
		ada.expectValue("feed.state.messages[2].sender.user", "ben")
		ben.evaluate("firstClient.close()")
		ada.awaitState("room", "live users=ada,ben members=2")
		ada.expectNoErrors()

		ada.evaluate(`stops.push(gopush.subscribe("room:1", {onMessage() { throw new Error("a bug in the app") }}))`)
		s.push("room:1", "d", "e")
		ada.awaitState("events", "live a b c d e")

		ben.evaluate(`watch("room", gopush.presence("room:1")); 0`)
		ben.awaitState("room", "live users=ada,ben members=2")
		ada.evaluate("stops.forEach((stop) => stop())")
		ben.awaitState("room", "live users=ben members=1")
	})
}

func TestSDKFollowKeepsChangesDuringLoad(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		p := s.open(b.newTab(t), "ada", "", `loads = []; listen("events", "news:1"); watch("rows", gopush.follow("news:1", {
			load: () => new Promise((resolve, reject) => loads.push({resolve, reject})),
			reduce: (rows, {data}) => rows + data,
		}))`)
		p.await("loads.length === 1")
		p.evaluate(`loads[0].reject(new Error("the backend is down"))`)
		p.awaitState("rows", "loading load_failed")
		p.await("loads.length === 2")
		s.push("news:1", "b", "c")
		p.awaitState("events", "live b c")
		p.evaluate(`loads[1].resolve("a")`)
		p.awaitState("rows", `live "abc"`)

		// Missed messages that are still stored need no new load.
		s.network.Cut()
		p.awaitState("rows", `reconnecting offline "abc"`)
		s.push("news:1", "d")
		s.network.Release()
		p.awaitState("rows", `live "abcd"`)
		p.expectValue("loads.length", "2")
		p.expectNoErrors()
	})
}

func TestSDKStreamReportsHowItEnded(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		s.write("PUT", "answer:stopped", "Hello")
		s.write("PUT", "answer:abandoned", "Hi", "Stream-Writer-Timeout", "1")
		s.ask("PUT", "/v1/stream/answer:json", "", "Content-Type", "application/json")
		p := s.open(b.newTab(t), "ada", "", `for (const name of ["stopped", "abandoned", "json"]) watch(name, gopush.stream("answer:" + name))`)
		p.awaitState("stopped", `live "Hello"`)
		p.evaluate("stopped.stop()")
		p.awaitState("stopped", `ended "Hello" stopped`)
		p.awaitState("abandoned", `ended "Hi" abandoned`)

		// The end follows many appends closely, and must not overtake them.
		p.awaitState("json", `live ""`)
		s.network.Hold()
		for range 20 {
			s.ask("POST", "/v1/stream/answer:json", `"a"`, "Content-Type", "application/json")
		}
		s.ask("POST", "/v1/stream/answer:json", `[{"done":true},"z"]`, "Content-Type", "application/json", "Stream-Closed", "true")
		s.network.Release()
		want := `ended "` + strings.Repeat("a", 20) + `z" complete`
		p.awaitState("json", want)
		p.expectValue("json.state.chunks[20].done", "true")
		p.evaluate(`watch("late", gopush.stream("answer:json")); 0`)
		p.awaitState("late", want)
		p.expectNever("json", "reconnecting")
		p.expectNoErrors()
	})
}

// The test replaces the functions with which the browser would ask the user and contact its real
// push service.
func TestSDKEnablesWebPush(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		service := testkit.StartPushService(t, nil)
		s, subscription := startSDKSite(t, service.Flags()...), service.NewBrowser()
		p := s.open(b.newTab(t), "ada", "", fmt.Sprintf(`
			Notification.requestPermission = async () => "denied";
			PushManager.prototype.subscribe = PushManager.prototype.getSubscription = async () => (%s)`, subscription.JSON()))
		p.expectValue(`outcome(gopush.enablePush("inbox:#ada"))`, "push_denied")
		p.evaluate(`Notification.requestPermission = async () => "granted"; 0`)
		p.expectValue(`outcome(gopush.enablePush("inbox:#ada", {serviceWorker: "/missing/worker.js"}))`, "push_failed")
		p.expectValue(`outcome(gopush.enablePush("inbox:#ben"))`, "forbidden")
		p.expectValue(`outcome(gopush.enablePush("inbox:#ada"))`, "ok")
		p.expectValue(`navigator.serviceWorker.getRegistration("/").then(String)`, "undefined")

		s.node.PushID("inbox:%23ada", `{"title":"Ann","text":"Hello"}`, "?wake_after=1")
		p.expectValue(fmt.Sprintf(`new Promise(async (resolve) => {
			navigator.serviceWorker.onmessage = (event) => resolve(event.data);
			(await navigator.serviceWorker.getRegistrations())[0].active.postMessage(%s);
		})`, quoteJS(subscription.Await(1)[0].Text)), "Ann|Hello|inbox:#ada")

		isListed := func() bool { return strings.Contains(s.ask("GET", "/v1/keys/inbox:%23ada/webpush", ""), `"ada"`) }
		wasListed := isListed()
		p.expectValue(`outcome(gopush.disablePush("inbox:#ada"))`, "ok")
		if !wasListed || isListed() {
			t.Errorf("the subscription is listed before disablePush: %v, and after it: %v", wasListed, isListed())
		}

		hasBrowser := func() bool { return strings.Contains(s.ask("GET", "/v1/users/ada/phones", ""), `"webpush"`) }
		p.expectValue(`outcome(gopush.enablePush())`, "ok")
		if !hasBrowser() {
			t.Error("enablePush without a key has not registered the browser for the user")
		}
		s.open(p, "ada", "", "gopush.disablePush()")
		testkit.Eventually(t, "the next page removes the browser", func() bool { return !hasBrowser() })
	})
}
