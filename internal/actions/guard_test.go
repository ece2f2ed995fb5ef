package actions

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
	"gopush/internal/gateway/gatewaytest"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

func describe(c message.Credential, err error) string {
	if err != nil {
		return nameOf(err)
	}
	kind := [...]string{"none", "connection", "answer", "bare answer", "jwt", "registered"}[c.Kind]
	return kind + words(map[string]bool{c.User(): c.User() != "", "rechecked": c.RecheckIn > 0})
}

func forge(token string) string { return token[:strings.LastIndexByte(token, '.')] + ".AAAA" }

func TestAuthorizeSaysWhatATokenProves(t *testing.T) {
	w := newSite(t)
	listing := sign(`"sub":"ann","channels":["k"]`)
	for _, tt := range []struct{ name, key, token, ifClosed, ifOpen string }{
		{"no token", "new", "", "unknown key", "none"},
		{"no token in a namespace", "token:1", "", "none", "none"},
		{"registered", "k", w.register("", "k"), "registered rechecked", "none"},
		{"registered for a user", "k", w.register("ann", "k"), "registered ann rechecked", "registered ann rechecked"},
		{"JWT", "k", keyToken("ann", "k", `"exp":`+later), "jwt ann rechecked", "none ann"},
		{"anonymous JWT", "k", keyToken("", "k"), "jwt", "none"},
		{"JWT in a namespace", "token:1", keyToken("ann", "token:1"), "jwt ann", "jwt ann"},
		{"expired", "k", keyToken("ann", "k", `"exp":1`), "token expired", "none"},
		{"banned", "k", keyToken("banned", "k"), "revoked", "revoked"},
		{"connection token", "k", userToken("ann"), "wrong kind", "connection ann"},
		{"connection token in a namespace", "token:1", userToken("ann"), "connection ann", "connection ann"},
		{"connection token without a key", "", userToken("ann"), "connection ann", "connection ann"},
		{"listed", "k", listing, "connection ann", "connection ann"},
		{"forged list", "k", forge(listing), "forged", "none"},
		{"for another key", "token:1", keyToken("ann", "k"), "other key", "other key"},
		{"for another key, but not needed", "open:1", keyToken("ann", "k"), "none", "none"},
		{"forged, and not needed", "open:1", forge(keyToken("ann", "open:1")), "forged", "forged"},
		{"known only to the backend", "hook:1", "session", "none", "none"},
		{"the same, beside other tokens", "hook:2", w.register("", "hook:2") + "x", "none", "none"},
	} {
		for isOpen, want := range map[bool]string{false: tt.ifClosed, true: tt.ifOpen} {
			w.reload(func(a *auth.Access) { a.OpenByDefault = isOpen })
			w.expect(fmt.Sprint(tt.name, ", open: ", isOpen), describe(w.guard.Authorize(t.Context(), tt.key, tt.token)), want)
		}
	}
}

func TestTokenForOneConnectionIsRefusedOnlyIfTokensAreChecked(t *testing.T) {
	w := newSite(t)
	authorize := func(token string) string { return describe(w.guard.Authorize(t.Context(), "token:1", token)) }
	bound := keyToken("", "token:1", `"client":"7"`)
	w.expect("by default", authorize(bound), "jwt")

	w.reload(func(a *auth.Access) { a.ChecksTokens = true })
	w.expect("bound", authorize(bound), "other client")
	w.expect("not bound", authorize(keyToken("", "token:1")), "jwt")
	w.expect("connection token", authorize(sign(`"client":"7"`)), "connection")
}

func TestOpenKeyChecksOnlyTokensThatCanNameAUser(t *testing.T) {
	w := newSite(t)
	var log strings.Builder
	w.guard.Log = slog.New(slog.NewTextHandler(&log, nil))
	w.reload(func(a *auth.Access) { a.OpenByDefault = true })
	for range 2 {
		must(w.guard.Authorize(t.Context(), "k", forge(userToken("ann"))))
	}
	w.expect("lines in the log", strings.Count(log.String(), "token ignored"), "1")
	w.expect("any text", w.guard.ChecksToken("k", "text"), "false")

	w.useKeys(auth.JWTConfig{})
	w.expect("JWT without keys", w.guard.ChecksToken("k", userToken("ann")) || w.guard.IsConnectionToken(userToken("ann")), "false")
}

func TestAuthorizeSecretAcceptsRegisteredTokensWhereTheyMatter(t *testing.T) {
	w := newSite(t)
	w.reload(func(a *auth.Access) { a.OpenByDefault = true })
	for _, tt := range [][3]string{
		{"k", w.register("", "k"), "needs token"},
		{"k", w.register("ann", "k"), "registered ann rechecked"},
		{"token:1", keyToken("", "token:1", `"exp":`+later), "jwt rechecked"},
		{"token:renewed:1", keyToken("", "token:renewed:1", `"exp":`+later), "jwt"},
		{"token:renewed:1", w.register("", "token:renewed:1"), "registered rechecked"},
	} {
		w.expect(tt[0], describe(w.guard.AuthorizeSecret(t.Context(), tt[0], tt[1])), tt[2])
	}
}

// A wish is the request of a client that sends a credential with each key.
type wish = gateway.JoinRequest

// join opens a connection that subscribes to all keys in one request.
func (w *site) join(wishes ...wish) *gatewaytest.Conn {
	c := w.gateway.Connect(gateway.Public)
	c.OnJoined = func(s gateway.Session, joins []gateway.Join) bool {
		for _, j := range joins {
			isOK := j.Why == 0
			c.Notef("%s%s", nameOf(j.Err), words(map[string]bool{
				s.User(): s.User() != "", "notices": isOK && j.Notices, "resumes": isOK && j.Resume, "info": j.Info != "", "retry": j.Retry > 0,
			}))
		}
		return true
	}
	c.Do(func(_ gateway.Session, do *gateway.Step) {
		for _, r := range wishes {
			r.Encoding = gatewaytest.Payloads{}
			do.Join = append(do.Join, gateway.Join{JoinRequest: r})
		}
	})
	return c
}

func TestGuardAdmitsARequestOnlyAsAWhole(t *testing.T) {
	w := newSite(t)
	ann, noResume := userToken("ann"), `"override":{"force_recovery":{"value":false}}`
	for i, tt := range []struct {
		want   string
		wishes []wish
	}{
		{"ok", []wish{{Key: "open:1"}}},
		{"needs token; needs token", []wish{{Key: "open:1"}, {Key: "token:1"}}},
		{"not allowed", []wish{{Key: "users:1"}}},
		{"no owner", []wish{{Key: "personal:1", Token: ann}}},
		{"forged", []wish{{Key: "token:1", Token: forge(keyToken("", "token:1"))}}},
		{"ok ann; ok ann; ok ann", []wish{{Key: "users:1", Token: ann}, {Key: "open:1"}, {Key: "users:2", Token: ann}}},
		{"other user; other user", []wish{{Key: "users:1", Token: ann}, {Key: "users:2", Token: userToken("bob")}}},

		{"ok", []wish{{Key: "k", Token: sign(`"channels":["k"]`)}}},
		{"not listed", []wish{{Key: "k", Token: sign(`"channels":["other"]`)}}},
		{"wrong kind", []wish{{Key: "k", Token: ann}}},
		{"wrong kind", []wish{{Key: "sealed", Token: sign(`"channels":["sealed"]`)}}},
		{"token expired", []wish{{Key: "k", Token: sign(`"channels":["k"],"exp":1`)}}},
		{"token expired", []wish{{Key: "open:1", Token: sign(`"channels":["k"],"exp":1`)}}},
		{"ok info", []wish{{Key: "k", Token: sign(`"subs":{"k":{"info":1}}`)}}},
		{"ok", []wish{{Key: "open:1", Token: sign(`"subs":{"open:1":{"info":1}}`)}}},

		{"ok", []wish{{Key: "open:present:1"}}},
		{"ok", []wish{{Key: "open:present:1", Resume: true, Now: true}}},
		{"ok ann resumes", []wish{{Key: "open:present:1", Token: ann, Resume: true}}},
		{"no resume; no resume", []wish{{Key: "open:1"}, {Key: "open:present:1", Resume: true}}},
		{"no resume; no resume", []wish{{Key: "open:1"}, {Key: "open:present:1", Device: "phone", Now: true}}},
		{"no resume; no resume", []wish{{Key: "open:1"}, {Key: "open:present:1", Device: "phone", IsResumeOptional: true}}},
		{"forged", []wish{{Key: "open:present:1", Token: forge(ann), Resume: true}}},
		{"no resume", []wish{{Key: "token:always:1", Token: keyToken("", "token:always:1", noResume), Resume: true}}},
		{"ok resumes", []wish{{Key: "token:always:1", Token: sign(`"channels":["token:always:1"],` + noResume), Resume: true}}},

		{"notices denied", []wish{{Key: "room:1", Notices: true}}},
		{"forged", []wish{{Key: "room:1", Token: forge(ann), Notices: true}}},
		{"ok", []wish{{Key: "room:1"}}},
		{"ok ann notices", []wish{{Key: "room:1", Token: ann, Notices: true}}},
		{"ok notices; ok", []wish{{Key: "room:loud:1", Notices: true}, {Key: "open:1", Notices: true}}},
		{"no notices; no notices", []wish{{Key: "room:quiet:1", Token: ann, Notices: true}, {Key: "open:1"}}},
	} {
		w.expect(fmt.Sprint(i, " ", tt.wishes[0].Key), w.join(tt.wishes...).Events(), tt.want)
	}

	w.reload(func(a *auth.Access) { a.OpenByDefault = true })
	w.expect("an expired token for an open key", w.join(wish{Key: "k", Token: sign(`"sub":"ann","exp":1`)}).Events(), "ok")
}

// get returns an HTTP request with the given names and values of headers.
func (w *site) get(token string, headers ...string) *http.Request {
	r := httptest.NewRequestWithContext(w.t.Context(), http.MethodGet, "/?token="+token, nil)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	return r
}

func TestGuardAsksHooksOnlyIfTheyCanMatter(t *testing.T) {
	w := newSite(t)
	plain, cookie := w.get(""), w.get("", "Cookie", "id=1", "Accept", "text/event-stream")
	w.expect("without hooks", w.join(wish{Key: "users:1", Request: cookie}).Events(), "not allowed")

	const connect = "connect http_stream"
	for _, tt := range []struct {
		answer, want, calls string
		wishes              []wish
	}{
		{namesAnn, "ok", "", []wish{{Key: "open:1", Request: plain}}},
		{namesAnn, "ok ann", "connect sse id=1", []wish{{Key: "open:1", Request: cookie}}},
		{namesAnn, "ok ann; ok ann", connect, []wish{{Key: "users:1", Request: plain}, {Key: "users:2"}}},
		{namesAnn, "ok bob", "", []wish{{Key: "users:1", Token: userToken("bob"), Request: cookie}}},
		{namesAnn, "not allowed; not allowed", "", []wish{{Key: "open:1"}, {Key: "users:1"}}},
		{namesAnn, "needs token", "", []wish{{Key: "token:#ann", Request: plain}}},
		{namesAnn, "needs token", "", []wish{{Key: "token:marked:1", Request: plain}}},
		{namesAnn, "ok ann", connect, []wish{{Key: "token:marked:#ann", Request: plain}}},
		{namesAnn, "ok ann resumes", "connect sse id=1", []wish{{Key: "open:present:1", Request: cookie, Resume: true}}},
		{namesAnn, "ok ann", connect + "; subscribe http_stream ann", []wish{{Key: "hook:1", Request: plain}}},
		{`{"result":{"user":"banned"}}`, "revoked", connect, []wish{{Key: "users:1", Request: plain}}},
		{`{"result":{"user":"","channels":["users:1"]}}`, "not allowed", connect, []wish{{Key: "users:1", Request: plain}}},
		{refuses, "backend says no", connect, []wish{{Key: "users:1", Request: plain}}},
		{accepts, "ok; ok", "subscribe tcp session", []wish{{Key: "open:1"}, {Key: "hook:1", Token: "session"}}},
		{accepts, "ok bob", "subscribe tcp bob", []wish{{Key: "hook:1", Token: sign(`"sub":"bob","channels":["k"]`)}}},
		{accepts, "no resume", "subscribe tcp", []wish{{Key: "hook:requested:1", Resume: true}}},
		{fails, "hook failed retry", "subscribe tcp", []wish{{Key: "hook:1"}}},
	} {
		w.hook(hooks.Connect, tt.answer)
		w.hook(hooks.Subscribe, tt.answer)
		w.expect(tt.wishes[0].Key, w.join(tt.wishes...).Events(), tt.want)
		w.expect("the calls for "+tt.wishes[0].Key, w.hookCalls(), tt.calls)
	}
}

func TestSubscriberOnlyGetsNoticesOnceTheHookHasAdmittedIt(t *testing.T) {
	w := newSite(t)
	w.useNamespaces("", namespace.Namespace{Subscribe: namespace.Backend, Presence: namespace.Token, KeepsPresence: new(true)})
	w.hook(hooks.Subscribe, accepts)
	w.expect("subscribing", w.join(wish{Key: "k", Notices: true}).Events(), "ok notices")
}

func TestReceiptNeedsAHolder(t *testing.T) {
	w := newSite(t)
	c := w.join(wish{Key: "open:1"})
	answers := make(chan error, 2) // The first one is prepared in case the node is busy.
	c.Do(func(s gateway.Session, do *gateway.Step) {
		Receipts{w.guard, w.http.Receipts}.Acknowledge(s, "phone", 1, func(dst []byte, err error) []byte { answers <- err; return dst }, do)
	})
	<-answers
	w.expect("an anonymous receipt", nameOf(<-answers), "anonymous")
}
