package apps

import (
	"fmt"
	"net/url"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestAckAndWebPushAdmitTheClientsThatMaySubscribe(t *testing.T) {
	t.Parallel()
	backend := startSDKBackend(t, func(call sdkHookCall) string {
		if call.Hook == "connect" {
			return `{"result":{"user":"ann","channels":["of-hook"]}}`
		}
		return `{"error":{"code":103,"message":"permission denied"}}`
	})
	s := testkit.StartPushService(t, nil)
	n := testkit.StartNode(t, append(backend.flags("connect", "subscribe"), webPushFlags(s,
		"--auth", "token", "--events", "--personal-key-prefix", "me:#", "--rules", "ruled=subscribe:users", "--namespace",
		`[{"prefix":"asked","subscribe":"backend"},{"prefix":"closed","subscribe":"nobody"},{"prefix":"me:","subscribe":"token"}]`)...)...)
	listing := sdkToken(t, fmt.Sprintf(`{"sub":"ann","channels":["named","asked","closed",%q]}`, eventsKey))
	browsers := map[string]*testkit.PushBrowser{}
	for _, c := range []struct {
		key, token string
		status     int
	}{
		{"registered", n.RegisterToken("registered", ""), 200},
		{"of-user", n.RegisterToken("of-user", `{"user":"ann"}`), 200},
		{"in-jwt", sdkToken(t, `{"sub":"ann","channel":"in-jwt"}`), 200},
		{"named", listing, 200},
		{"asked", listing, 200},
		{"closed", listing, 200},
		{"ruled", listing, 200},
		{"me:#ann", listing, 200},
		{"in-subs", sdkToken(t, `{"sub":"ann","subs":{"in-subs":{}}}`), 200},
		{"of-hook", "", 200},
		{"other", listing, 403},
		{"other", "", 403},
		{"asked-other", listing, 403},
		{"me:#bob", listing, 403},
		{eventsKey, listing, 403},
		{"named", sdkToken(t, `{"sub":"ann","channels":["named"],"exp":1000}`), 403},
		{"named", sdkToken(t, `{"sub":"","channels":["named"]}`), 403},
		{"named", listing + "x", 403},
	} {
		b, path := s.NewBrowser(), "/v1/ack/"+url.PathEscape(c.key)+"?token="+c.token
		if got := testkit.DoHTTP(t, "GET", n.PublicURL(path), "", "Cookie", "user=ann"); got.Status != c.status {
			t.Errorf("GET %s: %d %s, want %d", path, got.Status, got.Body, c.status)
		}
		sendWebPushRequest(n, "POST", c.key, c.token, b.JSON(), c.status, "", "Cookie", "user=ann")
		if c.status == 200 {
			browsers[c.key] = b
			pushAndWake(n, url.PathEscape(c.key), "1")
		}
	}
	for key, b := range browsers {
		if got := b.Await(1)[0]; string(got.Msg) != "1" {
			t.Errorf("the subscriber of %q gets %s, want the payload", key, got.Text)
		}
	}
}

func TestWebPushAsksTheHookAfterTheJWTHasExpired(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	backend := startSDKBackend(t, func(call sdkHookCall) string {
		if call.User == "bob" {
			return `{"error":{"code":103,"message":"permission denied"}}`
		}
		return `{"result":{}}`
	})
	s := testkit.StartPushService(t, nil)
	n := testkit.StartNode(t, append(backend.flags("subscribe"), webPushFlags(s, "--auth", "token", "--namespace", `[{"prefix":"asked","subscribe":"backend"}]`)...)...)
	expires := time.Now().Add(5 * time.Second)
	subscribe := func(user, claim string, keys ...string) *testkit.PushBrowser {
		return subscribeWebPush(n, s, sdkToken(t, fmt.Sprintf(`{"sub":%q,%s,"exp":%d}`, user, claim, expires.Unix())), keys...)
	}
	ann, bob, listed := subscribe("ann", `"channel":"asked"`, "asked"), subscribe("bob", `"channel":"asked"`, "asked"), subscribe("eve", `"channels":["k"]`, "k")
	testkit.WaitOut(t, time.Until(expires))
	pushAndWake(n, "asked", "1")
	pushAndWake(n, "k", "1")
	if got := ann.Await(1)[0]; string(got.Msg) != "1" {
		t.Errorf("the user whom the hook admits gets %s, want the payload", got.Text)
	}
	if got := listed.Await(1)[0]; got.Msg != nil {
		t.Errorf("the user whose connection token has expired gets %s, want no payload", got.Text)
	}
	awaitWebPushUsers(n, "asked", "ann")
	if len(bob.Requests()) > 0 {
		t.Errorf("the user whom the hook refuses gets %s", bob.Requests()[0].Text)
	}
}

// heldHook is a subscribe hook that admits everybody, but holds back its answers to one transport.
type heldHook struct {
	*sdkBackend
	asked   chan struct{}
	release func()
}

func startHeldHook(t *testing.T, transport string) *heldHook {
	released := make(chan struct{})
	h := &heldHook{asked: make(chan struct{}, 100), release: sync.OnceFunc(func() { close(released) })}
	h.sdkBackend = startSDKBackend(t, func(call sdkHookCall) string {
		if call.Transport == transport {
			h.asked <- struct{}{}
			<-released
		}
		return `{"result":{}}`
	})
	t.Cleanup(h.release)
	return h
}

func (h *heldHook) awaitCall(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "the hook is asked", func() bool { return len(h.asked) > 0 })
}

func (h *heldHook) startNode(t *testing.T, s *testkit.PushService) *testkit.Node {
	return testkit.StartNode(t, append(h.flags("subscribe"), webPushFlags(s, "--namespace", `[{"prefix":"k","subscribe":"backend"}]`)...)...)
}

func TestWebPushInProgressEndsWithTheUsersAccess(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, request := range map[string]struct{ method, path, body string }{
		"ban":         {"DELETE", "/v1/users/bob/tokens", ""},
		"removal":     {"DELETE", "/v1/keys/k/receipts?user=bob", ""},
		"unsubscribe": {"POST", "/api/unsubscribe", `{"user":"bob","channel":"k"}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hook, s := startHeldHook(t, "webpush"), testkit.StartPushService(t, nil)
			n := hook.startNode(t, s)
			subscribeWebPush(n, s, signUserJWT(t, "bob"), "k")
			pushAndWake(n, "k", "1")
			hook.awaitCall(t)
			testkit.ParseJSON[any](t, testkit.DoHTTP(t, request.method, n.AdminURL(request.path), request.body))
			hook.release()
			testkit.Eventually(t, "the attempt has ended", func() bool {
				return s.RequestCount() > 0 || n.MetricValue("gopush_webpush_"+webPushDropped("unsubscribed")) > 0
			})
			if s.RequestCount() > 0 {
				t.Error("the user is notified after the answer")
			}
		})
	}
}

func TestWebPushRegistrationDoesNotOutliveAConcurrentBan(t *testing.T) {
	t.Parallel()
	hook, s := startHeldHook(t, "http"), testkit.StartPushService(t, nil)
	n := hook.startNode(t, s)
	var banning sync.WaitGroup
	defer banning.Wait()
	banning.Go(func() {
		defer hook.release()
		testkit.Poll(func() bool { return len(hook.asked) > 0 })
		if _, err := newUserPublisher(n).RevokeUser(t.Context(), "bob"); err != nil {
			t.Error(err)
		}
	})
	// The ban makes the hook's answer invalid, so the node asks the client to retry.
	sendWebPushRequest(n, "POST", "k", signUserJWT(t, "bob"), s.NewBrowser().JSON(), 503, "")
	if got := listWebPush(n, "k", "").Subscriptions; len(got) > 0 {
		t.Errorf("the banned user has the subscriptions %v", got)
	}
}
