package actions

import (
	"context"
	"net/http"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/message/grant"
)

func describeGrant(g grant.Grant, err error) string { return describe(g.Credential(), err) }

func TestHTTPRequestIsIdentifiedByItsTokenOrItsCookie(t *testing.T) {
	w := newSite(t)
	plain, cookie := w.get(""), w.get("", "Cookie", "id=1")
	w.expect("without hooks", describeGrant(w.http.Subscriber(cookie, "users:1")), "not allowed")

	w.hook(hooks.Connect, `{"result":{"user":"ann","channels":["token:1"]}}`)
	for _, tt := range []struct {
		request          *http.Request
		key, want, calls string
	}{
		{plain, "open:1", "none", ""},
		{plain, "token:1", "needs token", ""},
		{plain, "users:1", "connection ann", "connect http"},
		{cookie, "token:1", "connection ann", "connect http id=1"},
		{cookie, "token:2", "needs token", "connect http id=1"},
		{cookie, "personal:1", "no owner", ""},
		{w.get(userToken("bob"), "Cookie", "id=1"), "users:1", "connection bob", ""},
	} {
		w.expect(tt.key, describeGrant(w.http.Subscriber(tt.request, tt.key)), tt.want)
		w.expect("the calls for "+tt.key, w.hookCalls(), tt.calls)
	}
}

func TestListedKeyGivesItsHistoryButNotItsMembers(t *testing.T) {
	w := newSite(t)
	r, token := w.get(""), sign(`"sub":"ann","channels":["token:1","members:1","token:always:1"]`)
	w.expect("history", describeGrant(w.http.History(r, "token:1", token)), "connection ann")
	w.expect("history by default", describeGrant(w.http.History(r, "members:1", token)), "connection ann")
	w.expect("closed history", describeGrant(w.http.History(r, "token:always:1", token)), "not allowed")
	w.expect("members", describeGrant(w.http.Presence(r, "token:1", token)), "wrong kind")
	w.expect("members for users", describeGrant(w.http.Presence(r, "members:1", token)), "wrong kind")

	w.reload(func(a *auth.Access) { a.OpenHistory = true })
	w.expect("open history", describeGrant(w.http.History(r, "members:1", "wrong")), "none")
	w.expect("members beside an open history", describeGrant(w.http.Presence(r, "members:1", keyToken("ann", "members:1"))), "jwt ann")
}

func TestRequestAboutAUserNeedsAConnectionCredential(t *testing.T) {
	w := newSite(t)
	const refused = "this path needs a connection token, which names a user and no key"
	user := func(token string) string { return describe(w.http.User(w.get(token))) }
	w.expect("no token", user(""), "none")
	w.expect("connection token", user(userToken("bob")), "connection bob")

	w.hook(hooks.Connect, namesAnn)
	w.expect("hook", user(""), "connection ann")
	w.expect("token for a key", user(keyToken("bob", "k")), refused)

	w.useKeys(auth.JWTConfig{})
	w.expect("ignored token", user("session"), "connection ann")
	w.reload(func(a *auth.Access) { a.ChecksTokens = true })
	w.expect("checked token", user("session"), refused)
}

// The authority of a site does not know the bans of its users.Service, like that of a node which has
// only just read them from the store.
func TestRequestThatMayStoreSomethingChecksTheLatestBans(t *testing.T) {
	w := newSite(t)
	w.http.Users.SetGateway(w.gateway)
	w.http.Users.SetPositions(w.http.Receipts)
	ctx, skipWaiting := context.WithCancel(t.Context())
	w.http.Users.OnRevoke(func(context.Context, string) error { skipWaiting(); return nil })
	_, _ = w.http.Users.Revoke(ctx, "ann")

	r := w.get(userToken("ann"))
	w.expect("subscriber", describeGrant(w.http.Subscriber(r, "users:1")), "revoked")
	w.expect("user", describe(w.http.User(r)), "revoked")
}
