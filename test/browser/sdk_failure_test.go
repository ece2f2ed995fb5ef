package browser

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// openWatchers opens a page with a live value of each kind, and waits until all of them are live.
func (s *sdkSite) openWatchers(b *browser) *tab {
	s.t.Helper()
	s.push("inbox:#ada", "a")
	s.push("room:1", "a")
	s.write("PUT", "answer:1", "a")
	p := s.open(b.newTab(s.t), "ada", "", `
		watch("connection", gopush.connection);
		watch("inbox", gopush.inbox("inbox:#ada"));
		watch("feed", gopush.feed("room:1"));
		watch("room", gopush.presence("room:1"));
		watch("answer", gopush.stream("answer:1"));
		listen("events", "room:1")`)
	p.awaitWatchers("live")
	return p
}

// awaitWatchers waits until the values of openWatchers have their first data and the given status.
func (p *tab) awaitWatchers(status string) {
	p.t.Helper()
	p.awaitSubscriptions(status)
	p.awaitState("answer", status+` "a"`)
}

// awaitSubscriptions is like awaitWatchers, but leaves out the stream.
func (p *tab) awaitSubscriptions(status string) {
	p.t.Helper()
	p.awaitState("connection", status)
	p.awaitState("inbox", status+" [*a] unread=1")
	p.awaitState("feed", status+" [a]")
	p.awaitState("room", status+" users=ada members=1")
	p.awaitState("events", status)
}

// expectCatchUp adds data to the values of openWatchers, and then calls repair. It checks that the
// page gets the data once, and has never shown an empty list.
func (s *sdkSite) expectCatchUp(p *tab, repair func()) {
	s.t.Helper()
	s.push("inbox:#ada", "b")
	s.push("room:1", "b", "c")
	s.write("POST", "answer:1", "b")
	repair()
	p.awaitState("inbox", "live [*b *a] unread=2")
	p.awaitState("feed", "live [a b c]")
	p.awaitState("events", "live b c")
	p.awaitState("answer", `live "ab"`)
	p.await(`room.state.status === "live"`)
	p.expectNever("inbox", "[]")
	p.expectNever("feed", "[]")
	p.expectNever("room", "members=0")
	p.expectNoErrors()
}

func TestSDKCatchesUpAfterNodeIsKilled(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		p := s.openWatchers(b)
		// The balancer must not send the page to whichever program gets the node's port next.
		s.balancer.Target.Store(new(string))
		s.node.Kill()
		p.awaitWatchers("reconnecting offline")
		s.node = s.node.Restart(s.flags...)
		s.expectCatchUp(p, func() { s.balancer.Target.Store(&s.node.Public[0]) })
		p.awaitState("room", "live users=ada members=1")
	})
}

func TestSDKCatchesUpAfterNetworkDrops(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		p := s.openWatchers(b)
		p.evaluate(`listen("unresumable", "live:1"); 0`)
		s.network.Cut()
		p.awaitWatchers("reconnecting offline")
		p.evaluate(`watch("late", gopush.inbox("news:1")); 0`)
		p.awaitState("late", "loading offline")
		s.expectCatchUp(p, s.network.Release)
		p.awaitState("late", "live [] unread=0")
		p.awaitState("unresumable", "live (gap)")
	})
}

func TestSDKReplacesExpiredTokens(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		s.tokenLifetime.Store(8)
		p := s.openWatchers(b)
		issued := s.tokenCount.Load()
		if !pollBrowser(func() bool { return s.tokenCount.Load() >= issued+2 }) {
			t.Fatal("the page has fetched no new tokens")
		}
		p.awaitWatchers("live")
		p.expectNever("answer", "token_failed")

		s.tokenStatus.Store(http.StatusInternalServerError)
		p.awaitWatchers("reconnecting token_failed")
		s.tokenLifetime.Store(0)
		s.expectCatchUp(p, func() { s.tokenStatus.Store(0) })
	})
}

func TestSDKReportsBan(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		p := s.openWatchers(b)
		s.tokenStatus.Store(http.StatusUnauthorized)
		s.ask("DELETE", "/v1/users/ada/tokens", "")
		p.awaitSubscriptions("failed disconnected")
		p.awaitState("answer", `failed unauthorized "a"`)
		p.expectValue("outcome(inbox.markRead())", "disconnected")

		p.evaluate("gopush.reconnect()")
		p.awaitState("inbox", "failed unauthorized")
		s.tokenStatus.Store(0)
		p.evaluate("gopush.reconnect()")
		p.awaitState("inbox", "live [*a] unread=1")
		p.awaitState("answer", `live "a"`)
		p.awaitState("events", "live (gap)")

		p.evaluate("gopush.close()")
		p.awaitState("inbox", "failed closed")
		p.awaitState("answer", "failed closed")
		p.expectValue(`outcome(gopush.publish("room:1", "x"))`, "closed")
		p.expectNoErrors()
	})
}

func TestSDKReportsExpiredMessages(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		pushExpired := func(key string) {
			s.node.PushID(key, `"expired"`, "?expire=1")
			testkit.Eventually(t, "the message expires", func() bool {
				return !strings.Contains(s.ask("GET", "/v1/keys/"+key+"/messages", ""), `"payload"`)
			})
		}
		p := s.open(b.newTab(t), "ada", "device: true", `loads = 0;
			watch("inbox", gopush.inbox("inbox:#ada"));
			watch("rows", gopush.follow("news:1", {load: async () => ++loads, reduce: (rows) => rows}));
			listen("events", "news:1")`)
		p.awaitState("inbox", "live [] unread=0")
		p.awaitState("rows", "live 1")
		s.network.Cut()
		p.awaitState("events", "reconnecting offline")
		pushExpired("inbox:%23ada")
		pushExpired("news:1")
		s.push("news:1", "kept")
		s.network.Release()
		p.awaitState("inbox", "live [] unread=0 gap")
		p.awaitState("events", "live (gap) kept")
		p.awaitState("rows", "live 2")

		// A device also learns of a gap from the time before the page was opened.
		p.evaluate("gopush.close()")
		pushExpired("inbox:%23ada")
		s.open(p, "ada", "device: true", `watch("inbox", gopush.inbox("inbox:#ada"))`)
		p.awaitState("inbox", "live [] unread=0 gap")
	})
}

func TestSDKReportsRefusals(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSite(t)
		s.push("inbox:#ben", "a")
		s.push("secret:1", "a")
		p := s.open(b.newTab(t), "ada", `async keyToken(key) {
			if (key === "secret:1" && !window.isBackendUp) throw new Error("the backend is down");
			return key === "secret:1" ? fetchToken("user=ada&key=" + key) : undefined;
		}`, `
			watch("foreign", gopush.inbox("inbox:#ben"));
			watch("secret", gopush.feed("secret:1"));
			watch("room", gopush.presence("news:1"));
			watch("missing", gopush.stream("answer:none"));
			watch("denied", gopush.stream("secret:2"));
			listen("events", "news:1")`)
		p.awaitState("foreign", "failed forbidden")
		p.awaitState("room", "failed not_enabled")
		p.awaitState("missing", "failed not_found")
		p.awaitState("denied", "failed forbidden")
		p.awaitState("events", "live")
		p.awaitState("secret", "loading token_failed")
		p.evaluate("isBackendUp = true")
		p.awaitState("secret", "live [a]")
		p.expectValue(`outcome(gopush.publish("news:1", "x"))`, "forbidden")
		p.expectValue(`outcome(gopush.unreadCounts(["news:1", "inbox:#ben"]))`, "forbidden")
		p.expectValue(`outcome(gopush.rpc("order"))`, "not_enabled")

		s.ask("POST", "/api/unsubscribe", `{"user":"ada","channel":"secret:1"}`)
		p.awaitState("secret", "failed unsubscribed [a]")

		p.evaluate(`signIn(` + quoteJS(s.node.PublicURL("")) + `, "", {token: async () => "a.b.c"}); listen("events", "news:1"); 0`)
		p.awaitState("events", "failed unauthorized")
		p.expectNoErrors()
	})
}
