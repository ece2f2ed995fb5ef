package browser

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// holdResponses starts a proxy for the backend, and returns the proxy's URL. The proxy holds back
// each response for path until release is called, and counts these responses in held.
func (s *shop) holdResponses(path string, held *atomic.Int32) (proxyURL string, release func()) {
	released := make(chan struct{})
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(s.url, "http://")})
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path == path {
			held.Add(1)
			<-released
		}
		return nil
	}
	proxyURL, release = serveHandler(s.t, proxy), sync.OnceFunc(func() { close(released) })
	s.t.Cleanup(release)
	return proxyURL, release
}

func TestLiveRowsRecipe(t *testing.T) {
	const page = "docs/recipes/live-rows.md"
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := newShop(t)
		db := server.SharedPostgres(t).NewDatabase()
		// commit returns when the node has pushed the messages of the statements.
		commit := func(sql string) {
			db.Exec(sql)
			db.WaitFor("SELECT count(*) = 0 FROM gopush.outbox")
		}
		s.env = append(s.env, "DATABASE_URL="+db.URL())
		s.save(page, "toml gopush.toml", "js orders.mjs", "html public/orders.html")
		s.startNode(page)
		db.WaitFor("SELECT to_regclass('gopush.outbox') IS NOT NULL")
		commit(s.block(page, "sql schema"))
		s.startBackend(page)

		// A row changes after the backend has read the rows, and before the page has them.
		var loads atomic.Int32
		proxyURL, release := s.holdResponses("/orders", &loads)
		p := s.signIn(b, "ada")
		p.navigate(proxyURL + "/orders.html")
		if !pollBrowser(func() bool { return loads.Load() > 0 }) {
			t.Fatal("the page has not loaded the rows")
		}
		commit("UPDATE orders SET status = 'packed' WHERE id = 2")
		release()
		p.awaitList("li", "Order 1: delivered", "Order 2: packed")

		commit(s.block(page, "sql change"))
		p.awaitList("li", "Order 1: delivered", "Order 2: shipped", "Order 4: paid")
		p.resize(580, 230)
		p.saveScreenshot("docs/recipes/live-rows.png")

		s.whileOffline(p, func() {
			commit(`DELETE FROM orders WHERE id = 1; UPDATE orders SET user_id = 'ben' WHERE id = 2;
				UPDATE orders SET id = 5 WHERE id = 4; UPDATE orders SET status = 'shipped' WHERE id = 3`)
		})
		p.awaitList("li", "Order 5: paid")
		if got := loads.Load(); got != 1 {
			t.Errorf("the page has loaded the rows %d times although no message was lost, want once", got)
		}

		// The missed messages no longer exist, so the page must load the rows again.
		s.whileOffline(p, func() {
			commit("DELETE FROM orders WHERE id = 5; INSERT INTO orders VALUES (6, 'ada', 'paid')")
			testkit.DoHTTP(t, "DELETE", s.node.AdminURL("/v1/keys/orders:%23ada/messages"), "")
		})
		p.awaitList("li", "Order 6: paid")
		if got := loads.Load(); got < 2 {
			t.Error("the page has not loaded the rows again after a gap")
		}
		commit("UPDATE orders SET status = 'shipped' WHERE id = 6")
		p.awaitList("li", "Order 6: shipped")

		// A user whose key has never had a message also gets the first change.
		cleo := s.signIn(b, "cleo")
		cleo.navigate(s.url + "/orders.html")
		testkit.Eventually(t, "the page has subscribed", func() bool {
			return strings.Contains(testkit.DoHTTP(t, "GET", s.node.AdminURL("/v1/keys/orders:%23cleo"), "").Body, `"subscribers":1`)
		})
		commit("INSERT INTO orders VALUES (7, 'cleo', 'paid')")
		cleo.awaitList("li", "Order 7: paid")
	})
}

func TestInboxRecipe(t *testing.T) {
	const page = "docs/start/react.md"
	const confirmed, onItsWay, today = "Thank you for your order.", "Your parcel is on its way.", "Your parcel arrives today."
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := newShop(t)
		s.save(page, "jsx inbox.jsx", "html public/inbox.html")
		s.run(page, "sh build")
		s.startNode(tutorialPage)
		s.startBackend(tutorialPage)
		laptop, phone := s.signIn(b, "ada"), s.signIn(b, "ada")
		expect := func(unread, read []string) {
			t.Helper()
			for _, p := range []*tab{laptop, phone} {
				p.awaitList("li[data-unread] .gopush-title", unread...)
				p.awaitList("li:not([data-unread]) .gopush-title", read...)
			}
		}
		// reload loads both pages, expects a badge, and opens the lists.
		reload := func(badge string) {
			t.Helper()
			for _, p := range []*tab{laptop, phone} {
				p.navigate(s.url + "/inbox.html")
				p.await(`document.querySelector(".gopush-bell") !== null`)
				p.awaitList(".gopush-badge", badge)
			}
			for _, p := range []*tab{laptop, phone} {
				p.evaluate(`document.querySelector(".gopush-bell").click()`)
				phone.awaitList(".gopush-badge", "")
			}
		}

		s.pushText("inbox:#ada", confirmed)
		reload("1")
		expect([]string{confirmed}, nil)
		phone.click("Mark all as read")
		expect(nil, []string{confirmed})

		laptop.navigate(s.url)
		phone.navigate(s.url)
		s.run(page, "sh notify")
		laptop.resize(580, 420)
		reload("2")
		expect([]string{today, onItsWay}, []string{confirmed})
		laptop.saveScreenshot("docs/start/inbox.png")

		s.network.Cut()
		s.pushText("inbox:#ada", "missed")
		s.network.Release()
		expect([]string{"missed", today, onItsWay}, []string{confirmed})
		laptop.click("Mark all as read")
		expect(nil, []string{"missed", today, onItsWay, confirmed})
		reload("")
		expect(nil, []string{"missed", today, onItsWay, confirmed})

		testkit.DoHTTP(t, "DELETE", s.node.AdminURL("/v1/keys/inbox:%23ada/messages"), "")
		expect(nil, nil)
	})
}

func TestChatRecipe(t *testing.T) {
	const page = "examples/small-chat/README.md"
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := newShop(t)
		s.save(page, "toml gopush.toml", "html public/chat.html")
		s.startNode(tutorialPage)
		s.startBackend(tutorialPage)
		ada, ben := s.signIn(b, "ada"), s.signIn(b, "ben")
		var all []string
		say := func(p *tab, user, text string) {
			t.Helper()
			p.fill("#text", text)
			p.click("Send")
			all = append(all, user+": "+text)
			p.awaitList("li", all...)
			p.await(`document.querySelector("#text").value === ""`)
		}

		ada.navigate(s.url + "/chat.html")
		ada.awaitList("#members", "ada")
		say(ada, "ada", "Has your parcel arrived?")
		ben.navigate(s.url + "/chat.html")
		ben.awaitList("li", all...)
		say(ben, "ben", "Yes, this morning.")
		say(ada, "ada", "Mine comes today.")
		ada.awaitList("#members", "ada, ben")
		ada.resize(580, 330)
		ada.saveScreenshot("examples/small-chat/screenshot.png")

		say(ben, "ben", "<b>not HTML</b>")
		s.whileOffline(ada, func() {
			s.node.Push("chat:lobby", "null", "")
			s.pushText("chat:lobby", "missed")
		})
		ada.awaitList("li", append(all, "shop: missed")...)
		ben.awaitList("li", append(all, "shop: missed")...)
		ada.awaitList("#members", "ada, ben")
		ben.navigate(s.url)
		ada.awaitList("#members", "ada")

		// The user sends two messages, and begins a third, before the node replies.
		s.network.Hold()
		ada.fill("#text", "ok")
		ada.doubleClick("Send")
		ada.insertText("yes")
		ada.press("Enter")
		ada.insertText("look at the book")
		s.network.Release()
		ada.awaitList("li", append(all, "shop: missed", "ada: ok", "ada: yes")...)
		ada.awaitField("#text", "look at the book")
	})
}
