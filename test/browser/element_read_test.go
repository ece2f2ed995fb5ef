package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

const (
	readingBell = `<gopush-inbox token-url="/token" auto-read></gopush-inbox>`

	// recordReading records the highest number on the badge, and counts refreshes. The promise "gate"
	// holds back their responses. The page's clock is wrong by an hour, and "skew" can advance it.
	recordReading = `<script>
		highest = 0; requests = 0; refreshes = 0; gate = null; skew = Number(sessionStorage.skew ?? -3600e3);
		{
			const {now} = Date, {fetch} = window, {attachShadow} = Element.prototype;
			Date.now = () => now() + skew;
			window.fetch = async (url, options) => {
				if (options?.headers?.["Gopush-Refresh"]) requests++, await gate;
				return fetch(url, options);
			};
			Element.prototype.attachShadow = function (options) {
				const root = attachShadow.call(this, options);
				new MutationObserver(() => (highest = Math.max(highest, root.querySelector(".gopush-badge")?.textContent ?? 0)))
					.observe(root, {subtree: true, childList: true, characterData: true});
				return root;
			};
		}
		addEventListener("gopush-refresh", () => refreshes++);
		</script>`
)

// serveReadingPages is like serveElementPages, with the node's own scripts. Ada's inbox has no
// unread message.
func (s *sdkSite) serveReadingPages(scripts string, headers map[string]string) string {
	site := s.servePagesWithPolicy("", recordReading+moduleTag("NODE/gopush.js")+moduleTag("NODE/live.js")+scripts, headers)
	s.ask("POST", "/v1/keys/inbox:%23ada/receipts?user=ada", "")
	return site
}

// openLiveBoard opens a page with a bell, and with a live region for the key news:1.
func (s *sdkSite) openLiveBoard(b *browser) *tab {
	s.t.Helper()
	now := time.Now().Unix()
	claims := jwt.MapClaims{"sub": "ada", "channels": []string{"news:1"}, "iat": now, "exp": now + 3600}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(sdkSecret))
	if err != nil {
		s.t.Fatal(err)
	}
	region := `<gopush-live id="board" token="` + token + `"><p>Board</p></gopush-live>`
	p := b.browseAsAda(s.t, s.serveReadingPages("", map[string]string{"/": readingBell + region, "/other": readingBell}))
	p.await(element + `.client.connection.state.status === "live"`)
	return p
}

// notifyAbout gives Ada a notification for each URL, with that URL as its title.
func (s *sdkSite) notifyAbout(urls ...string) {
	s.t.Helper()
	for _, url := range urls {
		s.node.PushID("inbox:%23ada", fmt.Sprintf(`{"title":%q,"url":%[1]q}`, url), "")
	}
}

// awaitUnread waits until Ada's unread notifications on the node have these URLs, oldest first.
func (s *sdkSite) awaitUnread(want ...string) {
	s.t.Helper()
	type inbox struct {
		Messages []struct{ Payload struct{ URL string } }
	}
	var got []string
	if !pollBrowser(func() bool {
		got = nil
		response := testkit.DoHTTP(s.t, "GET", s.node.AdminURL("/v1/keys/inbox:%23ada/inbox?user=ada&view=unread&limit=100"), "")
		for _, m := range slices.Backward(testkit.ParseJSON[inbox](s.t, response).Messages) {
			got = append(got, m.Payload.URL)
		}
		return slices.Equal(got, want)
	}) {
		s.t.Fatalf("the unread notifications are %q, want %q", got, want)
	}
}

func TestAutoReadKnowsThisPage(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		site := s.serveReadingPages("", map[string]string{"/post": readingBell, "/plain": plainElement})
		others := []string{"/post?id=8&tab=a", "/post", "/post?id=7&tab=a#/edit", "https://other.example/post?id=7&tab=a", "#", "/plain"}
		s.notifyAbout("/post?id=7&tab=a#comment-5", site+"/post/?tab=a&id=7&fbclid=1")
		s.notifyAbout(others...)

		p := b.browseAsAda(t, site)
		p.navigate(site + "/plain")
		p.awaitInElement(".gopush-badge", "8")
		p.navigate(site + "/post?id=7&utm_source=mail&tab=a#top")
		s.awaitUnread(others...)
		p.expectValue("highest", "6")

		// This page has no live region, so it cannot show the subject of a later notification.
		s.notifyAbout("/post?id=7&tab=a")
		p.awaitInElement(".gopush-badge", "7")

		// A page can reload itself, so it needs a sign of its user. By then, the notification is not
		// among those that the list has loaded.
		newer := slices.Repeat([]string{"/newer"}, 20)
		s.notifyAbout(newer...)
		p.evaluate("sessionStorage.skew = skew += 61e3")
		p.call("browsingContext.reload", jsonObject{"wait": "complete"}, nil)
		p.awaitInElement(".gopush-badge", "27")
		p.press("a")
		s.awaitUnread(append(others, newer...)...)
		p.awaitInElement(".gopush-badge", "26")

		// That input still counts when the page loads again, as it does after a form.
		s.notifyAbout("/post?id=7&tab=a")
		p.awaitInElement(".gopush-badge", "27")
		p.call("browsingContext.reload", jsonObject{"wait": "complete"}, nil)
		s.awaitUnread(append(others, newer...)...)
		p.expectNoErrors()
	})
}

func TestAutoReadSkipsWhatArrivesBeforeTheBellHasLoaded(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		site := s.serveReadingPages("", map[string]string{"/": `<gopush-inbox></gopush-inbox>`})
		s.notifyAbout("/#before")
		p := b.browseAsAda(t, site)
		p.await("performance.now() > 1000") // The bell knows the node's clock only within a request's time.
		s.notifyAbout("/#after")
		p.evaluate(`Object.assign(` + element + `, {autoRead: true, tokenUrl: "/token"}); 0`)
		s.awaitUnread("/#after")
		p.awaitInElement(".gopush-badge", "1")
	})
}

func TestAutoReadWaitsForLiveRegion(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		p := s.openLiveBoard(b)
		otherDevice := b.browseAsAda(t, p.evaluate("origin"))
		otherDevice.navigate(p.evaluate("origin") + "/other")

		// The signal comes first, and its refresh has ended before the notification arrives.
		s.push("news:1", "changed")
		p.await("refreshes > 0")
		id := s.node.PushID("inbox:%23ada", `{"title":"first","url":"/#1"}`, "")
		s.awaitUnread()
		if why := s.ask("GET", "/v1/why?key=inbox:%23ada&id="+id, ""); !strings.Contains(why, "Read by user") {
			t.Errorf("why does not say that the notification was read: %s", why)
		}

		// The notification comes first, and stays unread until the backend has responded.
		p.evaluate(`gate = new Promise((resolve) => (window.respond = resolve)); 0`)
		s.notifyAbout("/#2")
		p.await("requests > refreshes")
		s.push("news:1", "changed")
		otherDevice.awaitInElement(".gopush-badge", "1")
		s.awaitUnread("/#2")
		p.evaluate("respond()")
		otherDevice.awaitInElement(".gopush-badge")
		p.expectValue("highest", "0")

		// A backend that hangs must not hide a notification.
		p.evaluate(`gate = new Promise((resolve) => (window.respond = resolve)); 0`)
		s.notifyAbout("/#3")
		p.await(`skew += 500, highest === 1`)
		p.evaluate("respond()")
		p.press("a")
		s.awaitUnread()

		// The list keeps the notifications, and the user has the last word.
		p.clickInElement(".gopush-bell")
		p.awaitInElement("li:not([data-unread]) .gopush-title", "/#3", "/#2", "first", "for ada")
		p.clickInElement(`[aria-label="Mark as unread"]`)
		s.notifyAbout("/#4")
		s.awaitUnread("/#3")
		p.call("browsingContext.reload", jsonObject{"wait": "complete"}, nil)
		s.notifyAbout("/#5")
		s.awaitUnread("/#3")
		p.expectNoErrors()
	})
}

func TestAutoReadNeedsItsUser(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		p := s.openLiveBoard(b)

		// The clock must not jump before the bell has noted when the page was opened.
		s.notifyAbout("/#attended")
		s.awaitUnread()

		p.evaluate(`skew += 61e3; refreshes = 0; document.body.click()`)
		s.notifyAbout("/#unattended")
		p.awaitInElement(".gopush-badge", "1")
		s.push("news:1", "changed")
		p.await("refreshes > 0")
		s.notifyAbout("/other")
		p.awaitInElement(".gopush-badge", "2")
		p.press("a")
		s.awaitUnread("/other")

		// A headless browser hides no window. The address changes, so that no refresh is needed.
		p.evaluate(`Object.defineProperty(document, "hidden", {value: true, configurable: true});
			skew += 11e3; history.pushState(null, "", "/other")`)
		s.notifyAbout("/third")
		p.awaitInElement(".gopush-badge", "2")
		p.evaluate("delete document.hidden")
		s.awaitUnread("/third")
	})
}

func TestAutoReadFollowsNavigation(t *testing.T) {
	const router = `<script>addEventListener("click", (event) => {
		event.preventDefault();
		history.pushState({}, "", event.target.href);
	}); history.replaceState({}, "")</script>`
	t.Parallel()
	for name, script := range map[string]string{
		"Turbo":  moduleTag("/element-turbo.js"),
		"htmx 2": moduleTag("/element-htmx.js"),
		"htmx 4": moduleTag("/element-htmx4.js"),
		"router": router,
	} {
		t.Run(name, func(t *testing.T) {
			forEachBrowser(t, func(t *testing.T, b *browser) {
				s := startSDKSite(t)
				header := readingBell + `<a href="/next" hx-boost="true">Next</a>`
				p := b.browseAsAda(t, s.serveReadingPages(script, map[string]string{"/": header, "/next": header}))
				s.notifyAbout("/next", "/other")
				p.awaitInElement(".gopush-badge", "2")
				p.click("Next")
				s.awaitUnread("/other")
				p.expectValue("highest", "2") // The window has loaded no new document.

				p.evaluate("entries = history.length") // htmx adds an entry for the same address.
				if name != "router" {
					s.notifyAbout("/next")
					p.awaitInElement(".gopush-badge", "2")
					p.click("Next")
					s.awaitUnread("/other")
				}

				// The Back button may show an old copy of the page.
				s.notifyAbout("/")
				p.awaitInElement(".gopush-badge", "2")
				p.evaluate("skew += 11e3; history.go(entries - history.length - 1)")
				p.await(`location.pathname === "/"`)
				s.notifyAbout("/third")
				p.awaitInElement(".gopush-badge", "3")
				p.expectNoErrors()
			})
		})
	}
}

func TestAutoReadInReact(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		s.notifyAbout("/", "/#/orders/7", "/#/orders/8")
		p := s.open(b.newTab(t), "ada", "", "renderInbox({autoRead: true})")
		s.awaitUnread("/#/orders/7", "/#/orders/8")
		p.evaluate(`document.body.click(); location.hash = "/orders/7"`)
		s.awaitUnread("/#/orders/8")
		p.awaitText(".gopush-badge", "1")
		p.expectNoErrors()
	})
}
