package actions

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

func override(name string, value bool) string {
	return fmt.Sprintf(`"override":{%q:{"value":%t}}`, name, value)
}

// A subscribing is the subscription of a new client of the user, who may be empty.
type subscribing struct {
	user string
	Subscription
	want string // without the key
}

func (w *site) expectOutcomes(all []subscribing) {
	w.t.Helper()
	for i, tt := range all {
		got := w.connect(userToken(tt.user)).subscribe(tt.Subscription)
		w.expect(fmt.Sprint(i, " ", tt.Key), strings.TrimPrefix(got, tt.Key+" "), tt.want)
	}
}

func signedFor(user, key string, claims ...string) Subscription {
	return Subscription{Key: key, Token: keyToken(user, key, claims...)}
}

func TestSubscriptionTokenIsCheckedIfItMakesADifference(t *testing.T) {
	w := newSite(t)
	phone := Device{Name: "phone"}
	w.expectOutcomes([]subscribing{
		{"", Subscription{Key: "\n"}, "invalid"},
		{"", Subscription{Key: "open:strict:a"}, "invalid"},
		{"", Subscription{Key: "personal:a"}, "invalid: no owner"},
		{"", Subscription{Key: "token:1"}, "denied"},
		{"", Subscription{Key: "token:1", Token: "wrong"}, "denied"},
		{"", Subscription{Key: "users:1"}, "denied"},
		{"", Subscription{Key: "users:1", Token: w.register("ann", "users:1")}, "ok token"},
		{"", Subscription{Key: "open:1", Token: w.register("ann", "open:1")}, "ok token"},
		{"bob", Subscription{Key: "open:1", Token: w.register("ann", "open:1")}, "ok"},
		{"bob", Subscription{Key: "token:2", Token: w.register("ann", "token:2")}, "denied"},
		{"bob", Subscription{Key: "token:2", Token: w.register("", "token:2")}, "ok token"},
		{"ann", signedFor("ann", "token:1", `"exp":`+later), "ok expires token"},
		{"ann", signedFor("ann", "token:renewed:1", `"exp":`+later), "ok token"},
		{"ann", signedFor("ann", "token:1", `"exp":1`), "expired"},
		{"ann", signedFor("ann", "closed:1", `"exp":1,"info":1`), "denied"},
		{"ann", signedFor("", "token:1"), "denied"},
		{"", signedFor("ann", "token:1"), "denied"},
		{"", Subscription{Key: "token:1", Token: keyToken("ann", "token:1"), IsForStream: true}, "ok token"},
		{"", Subscription{Key: "open:1", Token: keyToken("ann", "token:1"), IsForStream: true}, "ok"},
		{"", signedFor("", "token:1", `"client":"other"`), "ok token"},
		{"", signedFor("bob", "open:1", `"exp":1`), "ok"},
		{"", signedFor("", "open:1", `"info":1`), "ok info token"},
		{"", signedFor("", "open:1", override("presence", false)), "ok token unlisted"},
		{"", signedFor("", "open:1", override("join_leave", true)), "ok token"},
		{"", signedFor("", "open:1", override("force_recovery", true)), "ok"},
		{"", signedFor("", "open:requested:1", override("force_recovery", true)), "ok token"},
		{"", signedFor("", "open:private:1", override("force_recovery", true), `"exp":1`), "expired"},
		{"", Subscription{Key: "open:1", Device: phone}, "denied: anonymous"},
		{"", Subscription{Key: "open:1", Device: phone, Token: w.register("", "open:1")}, "ok device recovered token"},
		{"ann", Subscription{Key: "open:1", Device: phone, Token: "wrong"}, "ok device recovered"},
	})

	w.reload(func(a *auth.Access) { a.ChecksTokens = true })
	w.expectOutcomes([]subscribing{
		{"", Subscription{Key: "open:1"}, "ok"},
		{"", signedFor("", "open:1"), "ok token"},
		{"", signedFor("", "open:1", `"exp":1`), "expired"},
		{"", signedFor("", "open:1", `"client":"other"`), refusedToken},
		{"", signedFor("bob", "open:1"), refusedToken},
		{"", Subscription{Key: "open:1", Token: keyToken("", "open:2")}, refusedToken},
	})
	c := w.connect("")
	c.with("open:1", keyToken("", "open:1", `"client":"`+c.inspect(gateway.Session.ClientID)+`"`))
}

func TestUserOfATokenHasRightsOnlyInItsKey(t *testing.T) {
	w := newSite(t)
	c := w.connect("").with("users:1", w.register("ann", "users:1")).with("users:2", w.register("ann", "users:2"))
	w.expect("another key", c.subscribe(Subscription{Key: "users:3"}), "users:3 denied")

	w.hook(hooks.Subscribe, accepts)
	c.with("hook:1", "")
	w.expect("the hook's call", w.hookCalls(), "subscribe ws")
}

func TestOptionsOfASubscription(t *testing.T) {
	w := newSite(t)
	w.hook(hooks.Subscribe, accepts)
	phone, page := Device{Name: "phone"}, Device{Name: "page", Keep: time.Hour}
	w.expectOutcomes([]subscribing{
		{"ann", Subscription{Key: "room:1"}, "ok"},
		{"ann", Subscription{Key: "room:1", WantsNotices: true}, "ok notices"},
		{"", Subscription{Key: "room:1", WantsNotices: true}, "ok"},
		{"", Subscription{Key: "room:loud:1"}, "ok notices"},
		{"", signedFor("", "room:loud:1", override("force_push_join_leave", false)), "ok token"},
		{"", signedFor("", "room:1", override("force_push_join_leave", true)), "ok notices token"},
		{"ann", Subscription{Key: "room:marked:1", WantsNotices: true}, "ok notices"},
		{"ann", Subscription{Key: "hook:marked:1", WantsNotices: true}, "ok"},
		{"ann", Subscription{Key: "hook:1", WantsNotices: true}, "ok notices"},

		{"", Subscription{Key: "open:requested:1"}, "ok live"},
		{"", Subscription{Key: "open:requested:1", Recovery: Recovery{IsRequested: true}}, "ok"},
		{"ann", Subscription{Key: "open:requested:1", Device: phone}, "ok device recovered"},
		{"ann", Subscription{Key: "hook:requested:1", Device: phone}, "ok live"},
		{"ann", Subscription{Key: "open:1", Device: Device{Ack: AckManual}}, "ok manual"},
		{"ann", Subscription{Key: "open:wake:1"}, "ok wakes"},
		{"ann", Subscription{Key: "open:wake:1", Device: phone}, "ok device recovered"},
		{"ann", Subscription{Key: "open:wake:1", Device: page}, "ok device recovered wakes"},
		{"", Subscription{Key: "open:1", Device: page}, "ok device recovered"},
		{"", Subscription{Key: "open:1", Device: page, Recovery: Recovery{IsWanted: true}}, "ok recovered"},
		{"", Subscription{Key: "open:unstored:1", Device: page}, "ok"},
	})
	w.expect("WakesUsers", w.WakesUsers(), "true")

	wishes := map[string]Subscription{"room:marked:1": {WantsNotices: true, Recovery: Recovery{IsWanted: true, IsForeign: true, FailsOnGap: true}}}
	got := w.open().identify(ConnectRequest{Token: sign(`"sub":"ann","channels":["room:marked:1"]`), Subs: wishes})
	w.expect("a listed key", got, "is ann; room:marked:1 ok gap")
}

func TestRecoveryFailsOnlyIfReloadingWouldHelp(t *testing.T) {
	w := newSite(t)
	resume := func(key string, r Recovery) Subscription {
		r.IsWanted, r.FailsOnGap = true, true
		return Subscription{Key: key, Recovery: r}
	}
	lost := ErrGap.Error()
	w.expectOutcomes([]subscribing{
		{"", resume("open:1", Recovery{}), "ok recovered"},
		{"", resume("open:1", Recovery{After: math.MaxInt64 / 2}), lost},
		{"", resume("open:1", Recovery{IsForeign: true}), lost},
		{"", resume("open:1", Recovery{WasUnstored: true}), lost},
		{"", resume("open:unstored:1", Recovery{}), "ok gap"},
		{"", resume("open:unstored:1", Recovery{IsForeign: true}), lost},
		{"", resume("open:cache:1", Recovery{IsForeign: true}), "ok recovered"},
		{"", resume("open:cache:1", Recovery{After: math.MaxInt64 / 2}), "ok gap"},
		{"", resume("open:present:1", Recovery{}), "ok gap live"},
		{"", Subscription{Key: "open:1", Recovery: Recovery{IsForeign: true, FailsOnGap: true}}, "ok"},
	})
}

func TestPositionOfASubscriberSkipsNoMessage(t *testing.T) {
	w := newSite(t)
	id := w.push("open:1")
	afterLoss := id + 1000
	w.cfg.PositionAfterLoss = func() int64 { return afterLoss }
	for _, tt := range []struct {
		Subscription
		missed   int
		isRaised bool
	}{
		{Subscription{Key: "open:1"}, 0, true},
		{Subscription{Key: "open:1", Recovery: Recovery{IsWanted: true, IsForeign: true}}, 0, true},
		{Subscription{Key: "open:2", Recovery: Recovery{IsWanted: true}}, 0, true},
		{Subscription{Key: "open:1", Recovery: Recovery{IsWanted: true, After: id}}, 0, false},
		{Subscription{Key: "open:1", Recovery: Recovery{IsWanted: true, WasUnstored: true}}, 0, false},
		{Subscription{Key: "open:1", Device: Device{Name: "phone"}}, 1, false},
	} {
		c := w.connect(userToken("ann"))
		c.subscribe(tt.Subscription)
		w.expect(fmt.Sprint(tt.Recovery, ": the missed messages"), len(c.last.Join.Missed), fmt.Sprint(tt.missed))
		w.expect(fmt.Sprint(tt.Recovery, ": the position is raised"), c.last.Position == afterLoss, fmt.Sprint(tt.isRaised))
	}
	for _, r := range []gateway.JoinResult{{From: 7, More: true}, {From: 7, Missed: make([]message.Message, 1)}} {
		w.expect("a new device with missed messages", w.startPositionOf(&gateway.Join{JoinResult: r}, false), "7")
	}
}

// An SDK resumes from the position that the node has reported. That position must precede a message
// which an earlier instance of the node stores late, with an ID from before this node's start.
func TestPositionInAnEmptyKeyPrecedesLateMessagesOfADeploy(t *testing.T) {
	w := newSite(t)
	late := message.IDAt(time.Now().Add(-time.Minute))
	for _, age := range []time.Duration{time.Hour, 365 * 24 * time.Hour} {
		cfg := w.cfg
		cfg.SharedSince = message.IDAt(time.Now().Add(-age))
		w.Service = New(cfg)
		for name, sub := range map[string]Subscription{
			"a new device":           {Key: "open:1", Device: Device{Name: "phone"}},
			"a resume from the ID 0": {Key: "open:1", Recovery: Recovery{IsWanted: true}},
		} {
			c := w.connect(userToken("ann"))
			c.subscribe(sub)
			if got := c.last.Position; got < cfg.SharedSince || got >= late {
				t.Errorf("%s gets the position %d, want one from %d to %d", name, got, cfg.SharedSince, late-1)
			}
		}
	}
}

func TestSubscribeHookDecides(t *testing.T) {
	w := newSite(t)
	for answer, want := range map[string]string{
		`{"result":{"info":1}}`: "ok info", refuses: "backend says no", postpones: "backend says later",
		fails: "internal: hook failed", disconnects: refusedToken,
	} {
		w.hook(hooks.Subscribe, answer)
		w.expectOutcomes([]subscribing{{"ann", Subscription{Key: "hook:1"}, want}})
	}

	w.hookFunc(hooks.Subscribe, func() string { w.guard.AddRemoval(grant.Removal{User: "ann"}); return accepts })
	w.expectOutcomes([]subscribing{{"ann", Subscription{Key: "hook:1"}, "internal: removed"}})
}

func TestEachKeyIsSubscribedOnceAndWithinTheLimit(t *testing.T) {
	w := newSite(t)
	w.limit(func(l *gateway.Limits) { l.MaxSubscriptions = 3 })
	w.connect("").with("open:1", "").Do(func(s gateway.Session, do *gateway.Step) {
		var errs []error
		for _, key := range []string{"open:1", "open:2", "open:2", "open:3", "open:4"} {
			errs = append(errs, w.Subscribe(s, &Subscription{Key: key}, do))
		}
		w.expect("one request", errs, fmt.Sprint([]error{ErrSubscribed, nil, ErrSubscribed, nil, ErrLimit}))
		w.expect("leaving twice", []bool{w.Unsubscribe(s, "open:1"), w.Unsubscribe(s, "open:1")}, "[true false]")
	})
}

func (c *client) refreshSubscription(sub Subscription) string {
	return c.call(func(s gateway.Session, do *gateway.Step) error { return c.site.RefreshSubscription(s, &sub, do) })
}

func TestNewSubscriptionTokenMustFitTheSubscription(t *testing.T) {
	w := newSite(t)
	w.reload(func(a *auth.Access) { a.ChecksTokens = true })
	const key = "token:1"
	c := w.connect(userToken("ann")).with(key, keyToken("ann", key))
	w.expect("no key", c.refreshSubscription(Subscription{Token: "opaque"}), "invalid")
	w.expect("not subscribed", c.refreshSubscription(signedFor("ann", "token:2")), "expired")
	w.expect("no token", c.refreshSubscription(Subscription{Key: key}), "denied")
	w.expect("no user", c.refreshSubscription(signedFor("", key)), "denied")
	w.expect("other client", c.refreshSubscription(signedFor("ann", key, `"client":"other"`)), "denied")
	w.expect("registered", c.refreshSubscription(Subscription{Key: key, Token: w.register("", key)}), key+" ok token")
	w.expect("valid", c.refreshSubscription(signedFor("ann", key, `"info":7,"exp":`+later)), key+" ok expires info token")
	w.expect("info", c.inspect(func(s gateway.Session) string { return s.Subscription(key).Info() }), "7")
}
