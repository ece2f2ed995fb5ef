package actions

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
	"gopush/internal/gateway/gatewaytest"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// confine returns a confined client that subscribes to key. It is a member with the given user,
// unless that is empty.
func (w *site) confine(device Device, key, member string) *client {
	c, sub := w.open(), &Subscription{Key: key}
	if member != "" {
		sub.Roster.Member = &gateway.Member{User: member}
	}
	c.call(func(s gateway.Session, do *gateway.Step) error {
		w.Confine(s, device)
		return w.SubscribeGranted(s, sub, auth.Options{}, do)
	})
	return c
}

// eventsOf returns the events of each connection.
func eventsOf(all ...interface{ Events() string }) string {
	var texts []string
	for _, c := range all {
		texts = append(texts, c.Events())
	}
	return strings.Join(texts, "|")
}

func TestBackendActsOnlyOnTheSelectedClients(t *testing.T) {
	w := newSite(t)
	ann := userToken("ann")
	first, second, anonymous := w.connect(ann), w.connect(ann), w.connect("")
	perKey, confined := w.join(wish{Key: "users:1", Token: ann}), w.confine(Device{}, "app", "")
	w.join(wish{Key: "open:1"})
	w.open()
	events := func() string { return eventsOf(first, second, anonymous, perKey, confined) }
	events()
	subscribe := func(who Selection, key string) string {
		count, failure, err := w.SubscribeUser(t.Context(), who, ServerSubscription{Key: key})
		return fmt.Sprintf("%d %s: %s", must(count, err), nameOf(failure), events())
	}

	id := first.inspect(gateway.Session.ClientID)
	w.expect("anonymous", subscribe(Selection{}, "a"), "2 ok: ||a ok||")
	w.expect("one client", subscribe(Selection{User: "ann", Client: id}, "a"), "1 ok: a ok||||")
	w.expect("the others", subscribe(Selection{User: "ann", Except: []string{id}}, "b"), "2 ok: |b ok|||")
	w.expect("sealed", subscribe(Selection{}, "sealed"), "2 denied: ||sealed denied||")
	confined.Do(func(s gateway.Session, _ *gateway.Step) { w.SignIn(s, message.Identity{User: "ann"}) })
	w.expect("all", subscribe(Selection{User: "ann"}, "a"), "4 ok: |a ok|||")

	none := UnsubscribedByBackend.String()
	must(w.UnsubscribeUser(t.Context(), Selection{User: "ann"}, "b"))
	w.expect("one key", events(), "|b ends: "+none+"|||")
	must(w.UnsubscribeUser(t.Context(), Selection{User: "ann", Except: []string{id}}, ""))
	w.expect("all keys", events(), "|a ends: "+none+"||users:1 ends: kicked|app ends: "+none)

	must(w.RefreshUser(t.Context(), Selection{User: "ann"}, time.Time{}))
	w.expect("no expiry", events(), "||||")
	must(w.RefreshUser(t.Context(), Selection{}, time.Unix(1, 0)))
	w.expect("expired", events(), "||"+refusedToken+"||")
}

func TestMemberCountsAsItsUser(t *testing.T) {
	w := newSite(t)
	c := w.confine(Device{}, "app", "ann")
	w.expect("the user of the request", c.last.Join.GrantRequest.User, "ann")
	must(w.DisconnectUser(t.Context(), Selection{User: "ann"}, gateway.CloseCode{}))
	w.expect("the member", c.Events(), "closed: disconnected")
}

func TestConfinedClientPublishesWithoutTheRules(t *testing.T) {
	w := newSite(t)
	c := w.confine(Device{}, "app", "")
	publish := func(key, payload string) string {
		return c.callAndWait(func(s gateway.Session, do *gateway.Step) error {
			return w.PublishGranted(s, message.Push{Key: key, Payload: []byte(payload), Meta: new(message.Meta)}, "", c.answer, do)
		})
	}
	w.expect("its key", publish("app", "12"), "ok")
	w.limit(func(l *gateway.Limits) { l.MaxMessageBytes = 1 })
	w.expect("sealed", publish("sealed", "1"), "denied")
	w.expect("too large", publish("app", "12"), ErrTooLarge.Error())
}

func TestLeavingForgetsOnlyATemporaryPosition(t *testing.T) {
	w := newSite(t)
	for device, want := range map[Device]string{{}: "", {Name: "page", Keep: time.Hour}: "forget page"} {
		c := w.confine(device, "app", "")
		w.cfg.ForgetPosition = func(_ context.Context, _ string, h message.Holder) error { c.Notef("forget %s", h.Device); return nil }
		c.Do(func(s gateway.Session, do *gateway.Step) { w.Leave(s, "app", do); c.ForgetDevice() })
		w.expect("leaving", c.Events()+c.Device().Name, want)
	}
}

func TestRecheckEndsWhatTheNewSettingsForbid(t *testing.T) {
	w := newSite(t)
	ann := userToken("ann")
	anonymous, user := w.connect("").with("open:1", ""), w.connect(ann).with("open:1", "")
	perKey := w.join(wish{Key: "users:1", Token: ann}, wish{Key: "open:1"}, wish{Key: "k", Token: sign(`"channels":["k"]`)})
	admin := w.gateway.Connect(gateway.Admin)
	admin.Do(func(_ gateway.Session, do *gateway.Step) {
		do.Join = []gateway.Join{{Key: "k", Encoding: gatewaytest.Payloads{}}}
		do.Join[0].Admit(grant.ForBackend("k"))
	})
	w.hook(hooks.Connect, namesAnn)
	byHook := w.connect("")
	perKey.Events()
	recheck := func() string {
		return fmt.Sprint(w.Recheck(t.Context()), " ", eventsOf(anonymous, user, perKey, admin, byHook))
	}

	w.expect("no change", recheck(), "0 ||||")
	w.useNamespaces("", namespace.Namespace{Subscribe: namespace.Users})
	w.expect("only users", recheck(), "1 open:1 ends: token_refused||open:1 ends: token_refused||")
	w.reload(func(a *auth.Access) { a.RequiresTokens = true })
	w.expect("tokens are required", recheck(), "0 "+refusedToken+"||||")
	w.useKeys(auth.JWTConfig{})
	w.expect("the key is withdrawn", recheck(), "0 |"+refusedToken+"|||")
	w.expect("its subscriptions", w.gateway.EndWithdrawn(t.Context(), w.guard.JWT.IsWithdrawn), "2")
}

func TestSubscriptionThatARemovalOvertakesFailsForTheBackend(t *testing.T) {
	w := newSite(t)
	c := w.connect(userToken("ann"))
	got := c.call(func(s gateway.Session, do *gateway.Step) error {
		request, sub := w.serverSideRequest(s, "k"), &Subscription{Key: "k", done: func(err error) { c.Notef("backend gets %s", nameOf(err)) }}
		w.guard.AddRemoval(grant.Removal{User: "ann"})
		return w.subscribeListed(s, sub, auth.Options{}, request, do)
	})
	w.expect("the connection stays", got, "backend gets internal: removed; k internal: removed")
}

func TestRecheckAsksForTheRightsThatASubscriptionUses(t *testing.T) {
	w := newSite(t)
	w.join(wish{Key: "open:present:1"}).Do(func(s gateway.Session, _ *gateway.Step) {
		for sub, want := range map[gateway.Subscriber]string{
			{Key: "open:present:1"}: "true false", {Key: "open:present:1", Reads: true}: "false false",
			{Key: "room:loud:1"}: "true true", {Key: "hook:1"}: "false true",
		} {
			w.expect(fmt.Sprint(sub), fmt.Sprint(w.guard.rights(w.guard.requestOfSubscriber(s, sub))), want)
		}
	})
}
