package browser

import (
	"net/http"
	"testing"
)

// permanentList does not name its user, so only the token tells of a change.
const permanentList = `<gopush-inbox inline id="list" data-turbo-permanent url="NODE" token-url="/token"></gopush-inbox>`

// holdTokens makes the page's requests for tokens wait for the promise "held".
const holdTokens = `const send = fetch;
	fetch = async (url, options) => { if (url === "/token") await window.held; return send(url, options) }; 0`

func TestPermanentElementHidesItsListUntilTheUserIsConfirmed(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		scripts := `<meta name="turbo-refresh-method" content="morph">` + moduleTag("/element-turbo.js") + moduleTag("/gopush.js")
		p := b.browseAsAda(t, s.serveElementPages(scripts, map[string]string{"/": permanentList, "/next": permanentList}))
		p.awaitInElement(".gopush-title", "for ada")
		p.evaluate(holdTokens)
		visitAs := func(user, path, action string) {
			t.Helper()
			p.setUserCookie(user)
			p.evaluate(`held = new Promise((resolve) => (window.release = resolve));
				new Promise((resolve) => {
					addEventListener("turbo:load", () => resolve(), {once: true});
					Turbo.visit("` + path + `", {action: "` + action + `"});
				})`)
			p.expectValue(shadow+`.querySelectorAll("li, .gopush-count").length`, "0")
			p.evaluate("release()")
		}

		p.evaluate("connection = " + element + ".client.centrifuge; 0")
		visitAs("ada", "/next", "advance")
		p.awaitInElement(".gopush-title", "for ada")
		p.expectValue("connection === "+element+".client.centrifuge", "true")

		visitAs("ben", "/", "advance")
		p.awaitInElement(".gopush-title", "for ben too", "for ben")

		// Turbo morphs a page that it replaces with itself.
		visitAs("ada", "/", "replace")
		p.awaitInElement(".gopush-title", "for ada")

		s.tokenStatus.Store(http.StatusBadGateway)
		visitAs("ben", "/next", "advance")
		p.await(shadow + `.querySelector(".gopush-empty") !== null`)
		s.tokenStatus.Store(0)
		p.awaitInElement(".gopush-title", "for ben too", "for ben")
	})
}

func TestElementFollowsTheUserOfAnotherWindow(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		site := s.serveElementPages(moduleTag("/gopush.js"), map[string]string{"/": permanentList})
		p := b.browseAsAda(t, site)
		other := p.newSibling()
		other.navigate(site)
		other.awaitInElement(".gopush-title", "for ada")

		p.setUserCookie("ben")
		p.navigate(site)
		p.awaitInElement(".gopush-title", "for ben too", "for ben")
		other.awaitInElement(".gopush-title", "for ben too", "for ben")

		// This page has no element.
		p.setUserCookie("")
		p.navigate(site + "/logout")
		other.awaitSignedOutElement()

		p.setUserCookie("ada")
		other.evaluate(`dispatchEvent(new Event("focus"))`)
		other.awaitInElement(".gopush-title", "for ada")
		other.expectNoErrors()
	})
}

// imitateSubscriptions gives Ada and Ben a Web Push subscription each, and records their ends.
const imitateSubscriptions = `ended = [];
	for (const user of ["ada", "ben"]) localStorage.setItem("gopush.push " + user, user);
	ServiceWorkerContainer.prototype.getRegistrations = async () => ["ada", "ben"].map((scope) => ({
		scope,
		pushManager: {getSubscription: async () => ({unsubscribe: () => ended.push(scope)})},
		getNotifications: async () => [],
	}));`

func TestElementEndsOnlyTheWebPushOfPreviousUsers(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		p := b.browseAsAda(t, s.serveElementPages("", map[string]string{"/": permanentList}))
		p.evaluate(imitateSubscriptions + `import("/gopush.js").then(() => 0)`)
		p.awaitInElement(".gopush-title", "for ada")
		p.expectValue("ended.join()", "ben")

		// A page from the browser's history still names the previous user.
		p.evaluate(element + `.setAttribute("user", "ben")`)
		p.await(element + `.client.connection.state.error?.code === "token_failed"`)
		p.expectValue("ended.join()", "ben")
	})
}
