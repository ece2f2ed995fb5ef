package actions

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
	"gopush/internal/message/grant"
)

const refusedToken = "closed: token_refused"

func TestClientIdentifiesItselfWithAToken(t *testing.T) {
	w := newSite(t)
	w.limit(func(l *gateway.Limits) { l.MaxSubscriptions = 2 })
	phone, long := Device{Name: "phone"}, strings.Repeat("x", 3000)
	for _, tt := range []struct {
		request ConnectRequest
		want    string
	}{
		{ConnectRequest{}, "is anonymous unproven"},
		{ConnectRequest{Token: userToken(""), Device: phone}, "is anonymous"},
		{ConnectRequest{Token: sign(`"sub":"ann","exp":` + later)}, "is ann expires"},
		{ConnectRequest{Token: sign(`"sub":"ann","padding":"` + long + `"`)}, "is ann"},
		{ConnectRequest{Token: forge(userToken("ann"))}, "denied; " + refusedToken},
		{ConnectRequest{Token: sign(`"channels":["a","closed:1"]`)}, "is anonymous; a ok; closed:1 ok"},
		{ConnectRequest{Token: sign(`"channels":["sealed"]`)}, "is anonymous; sealed denied"},
		{ConnectRequest{Token: sign(`"channels":["a","b","c"]`)}, "denied; " + refusedToken},
		{ConnectRequest{Token: sign(`"channels":["` + long[:100] + `"]`)}, "denied; " + refusedToken},
		{ConnectRequest{Token: sign(`"channels":["a","b","` + long[:100] + `"],"exp":1`)}, "expired"},
		{ConnectRequest{Token: sign(`"channels":["a"]`), Device: phone}, "denied: anonymous"},
		{ConnectRequest{Token: sign(`"channels":["a"],"sub":"ann"`), Device: phone, NoPongs: true}, "is ann; a ok device manual recovered"},
	} {
		w.expect(tt.want, w.open().identify(tt.request), tt.want)
	}

	w.useNamespaces(":")
	w.expect("unknown namespace", w.open().identify(ConnectRequest{Token: sign(`"channels":["a:b"]`)}), "no namespace")
	w.expect("also expired", w.open().identify(ConnectRequest{Token: sign(`"channels":["a:b"],"exp":1`)}), "expired")
}

func TestSettingsDecideWhichConnectionTokensAreNeeded(t *testing.T) {
	w := newSite(t)
	identify := func(token string) string { return w.open().identify(ConnectRequest{Token: token}) }
	w.useKeys(auth.JWTConfig{})
	w.expect("no keys", identify("any"), "is anonymous unproven")
	w.reload(func(a *auth.Access) { a.ChecksTokens, a.RequiresTokens = true, true })
	w.expect("checked without keys", identify("any"), "denied; "+refusedToken)
	w.expect("no token", identify(""), "the client has sent no token; "+refusedToken)

	w.useKeys(auth.JWTConfig{HMACSecret: []byte(secret), RequiresUser: true})
	w.expect("no user", w.connect(userToken("")).CloseCause(), "the token names no user")
	c := w.connect(sign(`"exp":1`))
	w.expect("the cause without a close", c.CloseCause(), "<nil>")
	w.hook(hooks.Connect, refuses)
	w.expect("second token", c.identify(ConnectRequest{Token: userToken("ann")}), "is ann")
}

func TestOnlyAQuickFirstTokenIsCheckedOnTheEventLoop(t *testing.T) {
	w := newSite(t)
	startsWork := func(c *client, token string) (isPending bool) {
		c.Do(func(s gateway.Session, do *gateway.Step) {
			_, err := w.Authenticate(s, &ConnectRequest{Token: token}, do)
			isPending = err == ErrPending
		})
		return isPending
	}
	c, token := w.open(), userToken("ann")
	w.expect("long", startsWork(w.open(), strings.Repeat("x", 3000)), "true")
	w.expect("first", startsWork(c, token), "false")
	w.expect("second", startsWork(c, token), "true")

	w.useKeys(auth.JWTConfig{HMACSecret: []byte("another " + secret)})
	w.expect("the key is withdrawn before the response", c.identify(ConnectRequest{Token: token}), "expired")
}

func TestConnectHookIdentifiesAClientOnce(t *testing.T) {
	w := newSite(t)
	for answer, want := range map[string]string{
		`{"result":{"user":"ann","channels":["k"],"expire_at":` + later + `}}`: "is ann; k ok",
		`{"result":{"user":"banned"}}`:                                         "denied; closed: disconnected",
		refuses:                                                                "backend says no",
		disconnects:                                                            "backend says go; closed: disconnected",
		fails:                                                                  "internal: hook failed",
	} {
		w.hook(hooks.Connect, answer)
		w.expect(answer, w.open().identify(ConnectRequest{}), want)
	}

	w.hook(hooks.Connect, refuses)
	w.expect("second attempt", w.connect("").identify(ConnectRequest{}), "invalid; closed: bad_command")

	w.hookFunc(hooks.Connect, func() string {
		w.guard.AddRemoval(grant.Removal{Key: "k", User: "ann"})
		return `{"result":{"user":"ann","channels":["k"]}}`
	})
	w.expect("a removal overtakes the answer", w.open().identify(ConnectRequest{}), "is ann; closed: auth_failed")
}

func TestUserIsSubscribedToThePersonalKeyOnce(t *testing.T) {
	w := newSite(t)
	w.reload(func(a *auth.Access) { a.PersonalPrefix = "#" })
	w.limit(func(l *gateway.Limits) { l.MaxSubscriptions = 1 })
	for claims, want := range map[string]string{
		`"sub":""`:                        "is anonymous",
		`"sub":"ann"`:                     "is ann; #ann ok",
		`"sub":"ann","channels":["#ann"]`: "is ann; #ann ok",
		`"sub":"ann","channels":["k"]`:    "is ann; k ok; #ann too many subscriptions",
	} {
		w.expect(claims, w.open().identify(ConnectRequest{Token: sign(claims)}), want)
	}
}

func (c *client) refresh(token string) string {
	return c.call(func(s gateway.Session, do *gateway.Step) error {
		_, err := c.site.Refresh(s, &ConnectRequest{Token: token}, do)
		return err
	})
}

func TestNewConnectionTokenReplacesTheListedKeys(t *testing.T) {
	w := newSite(t)
	c := w.connect(sign(`"sub":"ann","channels":["a","b"],"meta":{},"exp":`+later)).with("open:1", "")
	tag := func(s gateway.Session) string { return fmt.Sprint(s.Subscription("b").Credential().Tag()) }
	oldTag := c.inspect(tag)

	w.expect("no token", c.refresh(""), "invalid")
	w.expect("other user", c.refresh(userToken("bob")), "denied")
	w.expect("other keys", c.refresh(sign(`"sub":"ann","subs":{"b":{"info":7},"c":{}}`)), "a ends: denied; c ok")
	w.expect("info", c.inspect(func(s gateway.Session) string { return s.Subscription("b").Info() }), "7")
	w.expect("the subscription has the old token", c.inspect(tag) == oldTag, "false")
	w.expect("meta", c.inspect(func(s gateway.Session) string { return w.caller(s, "").Meta }), "")
}

func TestIgnoredTokenCannotReplaceWhatABackendHasDecided(t *testing.T) {
	w := newSite(t)
	w.useKeys(auth.JWTConfig{})
	c := w.connect("")
	w.expect("nothing decided", c.refresh("any"), "")
	must(w.RefreshUser(t.Context(), Selection{}, time.Now().Add(time.Hour)))
	w.expect("an expiry", c.refresh("any"), "unavailable")
	w.hook(hooks.Connect, namesAnn)
	w.expect("a user", w.connect("").refresh("any"), "unavailable")
}
