package actions

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/feature/presence"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

func (c *client) read(key string, need grant.Rights) string {
	return cmp.Or(c.call(func(s gateway.Session, do *gateway.Step) error {
		_, err := c.site.GrantRead(s, key, need, do)
		return err
	}), "ok")
}

func TestReadNeedsTheRightAndTheFeature(t *testing.T) {
	w := newSite(t)
	c := w.connect(sign(`"sub":"ann","channels":["open:strict:a","token:1"]`))
	for _, tt := range []struct {
		key  string
		need grant.Rights
		want string
	}{
		{"token:1", grant.History, "ok"},
		{"token:2", grant.History, "denied"},
		{"open:strict:a", grant.Subscribe, "ok"},
		{"open:strict:a", grant.History, "invalid"},
		{"open:strict:b", grant.Subscribe, "invalid"},
		{"room:1", grant.Presence, "ok"},
		{"room:hidden:1", grant.Presence, "unavailable"},
		{"room:hidden:1", grant.History, "unavailable"},
		{"room:hidden:1", grant.Subscribe, "ok"},
	} {
		w.expect(fmt.Sprint(tt.key, " ", tt.need), c.read(tt.key, tt.need), tt.want)
	}
}

func TestAnswerOfTheHookCountsOnlyForItsRead(t *testing.T) {
	w := newSite(t)
	c := w.connect("")
	ask := func() {
		w.hook(hooks.Subscribe, accepts)
		c.Do(func(s gateway.Session, do *gateway.Step) { _, _ = w.GrantRead(s, "hook:1", grant.History, do) })
		w.hook(hooks.Subscribe, refuses)
	}
	ask()
	w.expect("the same key", c.read("hook:1", grant.History), "ok")
	w.expect("a second read", c.read("hook:1", grant.History), "backend says no")
	ask()
	w.expect("another key", c.read("hook:2", grant.History), "backend says no")
	ask()
	w.useNamespaces("")
	w.expect("after a reload", c.read("hook:1", grant.History), "denied")
}

func TestStreamNeedsASubscriptionThatMayResume(t *testing.T) {
	w := newSite(t)
	c := w.connect("").with("open:1", "").with("open:requested:1", "")
	stream := func(key string) string {
		return c.inspect(func(s gateway.Session) string { return describeGrant(w.Stream(s, key)) })
	}
	w.expect("subscribed", stream("open:1"), "none")
	w.expect("not subscribed", stream("open:2"), "denied")
	w.expect("only live", stream("open:requested:1"), "denied: no resume")
	w.useNamespaces("", namespace.Namespace{Subscribe: namespace.Everybody, History: namespace.Nobody, Resume: namespace.ResumeHistory})
	w.expect("after a reload", stream("open:1"), "denied: no resume")
}

func TestReadMarkersAreDecidedKeyByKey(t *testing.T) {
	w := newSite(t)
	w.hook(hooks.Subscribe, accepts)
	holder := func(user, key string, meanwhile ...namespace.Namespace) string {
		var all ReadMarkers
		w.connect(userToken(user)).Do(func(s gateway.Session, _ *gateway.Step) { all = w.ReadMarkers(s, []string{key}) })
		if meanwhile != nil {
			w.useNamespaces("", meanwhile...)
		}
		_, _, err := all.Holder(t.Context(), key)
		return strings.TrimSpace(nameOf(err) + " " + w.hookCalls())
	}
	w.expect("allowed", holder("ann", "users:1"), "ok")
	w.expect("closed", holder("ann", "closed:1"), "needs token")
	w.expect("hook", holder("ann", "hook:1"), "ok subscribe ws ann")
	w.expect("anonymous", holder("", "hook:1"), "anonymous")
	w.expect("a reload adds a hook", holder("ann", "users:1", namespace.Namespace{Subscribe: namespace.Backend}), "needs token")
	w.expect("a reload removes it", holder("ann", "k", namespace.Namespace{Subscribe: namespace.Users}), "ok")
}

func TestErrorsOfPresenceBecomeCodes(t *testing.T) {
	w := newSite(t)
	for cause, want := range map[error]string{
		nil: "ok", presence.ErrTooMany: ErrTooManyMembers.Error(), presence.ErrNotKept: "unavailable",
		message.ErrUnavailable: "internal", auth.ErrExpired: "expired", grant.ErrRemoved: "internal: removed",
	} {
		w.expect(fmt.Sprint(cause), nameOf(Members{cfg: &w.cfg}.convertError(cause)), want)
	}
}
