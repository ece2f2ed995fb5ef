package actions

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
)

// due does what a protocol does when its timer fires.
func (c *client) due() string {
	return c.callAndWait(func(s gateway.Session, do *gateway.Step) error {
		if c.site.Due(s, do) {
			c.Notef("ping")
		}
		return nil
	})
}

// expiredAgo moves the expiry of the connection into the past, and returns c.
func (c *client) expiredAgo(d time.Duration) *client {
	c.Do(func(s gateway.Session, _ *gateway.Step) { c.expireAt(s, time.Now().Add(-d)) })
	return c
}

// expireKeys moves the ends that backends have set for subscriptions into the past, and returns c.
func (c *client) expireKeys() *client {
	c.Do(func(gateway.Session, *gateway.Step) {
		for key := range c.ensureExtra().expiries {
			c.setExpiry(key, time.Unix(1, 0))
		}
	})
	return c
}

// nextEnd returns "never", "later", or "retry" for any earlier time.
func (c *client) nextEnd() string {
	return c.inspect(func(gateway.Session) string {
		return cmp.Or(map[string]string{later: "later", fmt.Sprint(int64(math.MaxInt64)): "never"}[fmt.Sprint(c.nextExpiry())], "retry")
	})
}

func TestConnectionEndsAfterItsGracePeriod(t *testing.T) {
	w := newSite(t)
	w.expect("not identified", w.open().due(), "closed: first_packet_timeout")
	w.expect("no expiry", w.connect("").due(), "")
	w.expect("beyond 32 bits", w.connect(sign(`"exp":4294967297`)).due(), "")

	c := w.connect(userToken("ann"))
	c.Do(func(s gateway.Session, _ *gateway.Step) { c.SchedulePing(s, 0) })
	w.expect("in the grace period", c.expiredAgo(0).due(), "ping")

	w.hook(hooks.Connect, namesAnn)
	w.expect("admitted by a hook", w.connect("").expiredAgo(0).due(), refusedToken)
	w.hook(hooks.Refresh, accepts) // The client was told to refresh its token itself.
	w.expect("after the grace period", c.expiredAgo(refreshGracePeriod).due(), refusedToken)
}

func TestRefreshHookDecidesAboutAnExpiredConnection(t *testing.T) {
	w := newSite(t)
	for answer, want := range map[string]string{
		`{"result":{"info":2,"meta":{"a":2},"expire_at":` + later + `}}`: `later 2 {"a":2}`,
		accepts:                       "never 1 {}",
		fails:                         "retry 1 {}",
		postpones:                     "retry 1 {}",
		refuses:                       refusedToken,
		`{"result":{"expired":true}}`: refusedToken,
		disconnects:                   "closed: disconnected",
	} {
		w.hook(hooks.Refresh, answer)
		c := w.connect(sign(`"sub":"ann","info":1,"meta":{}`)).expiredAgo(0)
		facts := func(s gateway.Session) string { return " " + s.Identity().Info + " " + w.caller(s, "").Meta }
		w.expect(answer, c.due()+c.nextEnd()+c.inspect(facts), want)
	}
	w.expect("the status 401", hasExpired(&hooks.Refreshed{}, hooks.ErrUnauthorized), "true")
}

func TestRefreshHookThatCrashesForOneUserEndsAccess(t *testing.T) {
	w := newSite(t)
	w.hook(hooks.Subscribe, acceptsUntilLater)
	// In each story, a status is an answer for ann, and a name is a success for a connection of that
	// user. "self" is a success for the tested connection.
	for story, ends := range map[string]bool{
		"500 bob 500":         true,
		"500 bob ann 500":     true,
		"500 500 bob 504 500": true,
		"500 bob":             false,
		"bob 500 500 500":     false,
		"500 ann 500":         false,
		"500 bob self 500":    false,
		"502 bob 502 bob 503": false,
		"504 bob 504 bob 500": false,
	} {
		for kind, end := range map[hooks.Kind]string{hooks.Refresh: refusedToken, hooks.SubRefresh: "hook:1 ends: expired"} {
			connect := func(user string) *client { return w.connect(userToken(user)).with("hook:1", "") }
			refresh := func(c *client, answer string) string {
				w.hook(kind, answer)
				if kind == hooks.Refresh {
					return c.expiredAgo(refreshGracePeriod).due()
				}
				return c.expireKeys().due()
			}
			w.hook(hooks.Refresh, accepts) // The server refreshes only if it has the hook at the start.

			ann, got := connect("ann"), ""
			for step := range strings.FieldsSeq(story) {
				switch step {
				case "ann", "bob":
					got += refresh(connect(step), acceptsUntilLater)
				case "self":
					got += refresh(ann, acceptsUntilLater)
				default:
					got += refresh(ann, step)
				}
			}
			w.expect(fmt.Sprint(kind, ": ", story), got, map[bool]string{true: end}[ends])
		}
	}
}

const acceptsUntilLater = `{"result":{"info":1,"expire_at":` + later + `}}`

func TestSubscriptionEndsWhenTheBackendSays(t *testing.T) {
	w := newSite(t)
	w.hook(hooks.Subscribe, acceptsUntilLater)
	c := w.connect(userToken("ann")).with("hook:1", "")
	w.expect("before the end", c.due()+c.nextEnd(), "later")
	c.refreshSubscription(signedFor("ann", "hook:1"))
	w.expect("at the end", c.expireKeys().due(), "hook:1 ends: expired")
	w.expect("afterwards", c.nextEnd(), "never")

	_, _, _ = w.SubscribeUser(t.Context(), Selection{User: "ann"}, ServerSubscription{Key: "k", Expires: time.Unix(1, 0)})
	w.expect("server-side", c.due(), "k ok; "+refusedToken)
}

func TestSubRefreshHookDecidesAboutAnExpiredSubscription(t *testing.T) {
	w := newSite(t)
	w.hook(hooks.Subscribe, acceptsUntilLater)
	for answer, want := range map[string]string{
		`{"result":{"info":2,"expire_at":` + later + `}}`: "later 2",
		fails:       "retry 1",
		refuses:     "hook:1 ends: expired never",
		disconnects: "closed: disconnected",
	} {
		w.hook(hooks.SubRefresh, answer)
		c := w.connect("").with("hook:1", "").expireKeys()
		info := func(s gateway.Session) string { return s.Subscription("hook:1").Info() }
		w.expect(answer, strings.TrimSpace(c.due()+" "+c.nextEnd()+" "+c.inspect(info)), want)
	}

	release := w.holdHook(hooks.SubRefresh, refuses)
	c := w.connect("").with("hook:1", "").expireKeys()
	c.Do(func(s gateway.Session, do *gateway.Step) { w.Due(s, do); w.Unsubscribe(s, "hook:1") })
	c.with("hook:1", "")
	release()
	w.expect("an answer about an earlier subscription", c.awaitAnswers(), "")

	c = w.connect("").with("token:renewed:1", keyToken("", "token:renewed:1"))
	c.refreshSubscription(signedFor("", "token:renewed:1", `"exp":`+later))
	w.expect("the hook is asked when a new token expires", c.nextEnd(), "later")
}

// The gateway's timers count whole seconds, so this test waits for up to three.
func TestTimerFiresForTheNextExpiryOrPing(t *testing.T) {
	w := newSite(t)
	expiring, early := w.connect(userToken("ann")), w.connect("")
	expiring.call(func(s gateway.Session, do *gateway.Step) error {
		ending, lasting := &Subscription{Key: "a", endsAt: time.Unix(1, 0)}, &Subscription{Key: "b"}
		return errors.Join(w.SubscribeGranted(s, ending, auth.Options{}, do), w.SubscribeGranted(s, lasting, auth.Options{}, do))
	})
	early.Do(func(s gateway.Session, do *gateway.Step) {
		s.SetPeriod(s.Now() + 2)
		w.Due(s, do)
	})
	for _, c := range []*client{expiring, early} {
		c.Await(func(gateway.Session) bool { return c.WasDue })
	}
}
