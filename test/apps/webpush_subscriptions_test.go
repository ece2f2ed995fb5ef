package apps

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/testkit"
)

func TestWebPushIsOffByDefault(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	if got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/webpush"), ""); got.Status != 409 || !strings.Contains(got.Body, "webpush.contact") {
		t.Errorf("GET /v1/webpush: %d %s, want 409 and the name of the setting", got.Status, got.Body)
	}
	sendWebPushRequest(n, "POST", "k", "", "{}", 409, "no_webpush")
	awaitWebPushUsers(n, "k")
}

func TestWebPushRegistrationIsChecked(t *testing.T) {
	t.Parallel()
	s, unlisted := testkit.StartPushService(t, nil), testkit.StartPushService(t, nil)
	n := testkit.StartNode(t, webPushFlags(s, "--webpush.max-per-user", "12", "--allowed-origins", "https://app.example",
		"--namespace", `[{"prefix":"in#","subscribe":"users"},{"prefix":"closed","subscribe":"nobody"}]`)...)
	const odd = "a/b \"c\"\nd"
	ann, other, b := signUserJWT(t, "ann"), signUserJWT(t, odd), s.NewBrowser()

	sendWebPushRequest(n, "POST", "open", "", b.JSON(), 403, "needs a user")
	sendWebPushRequest(n, "POST", "closed", ann, b.JSON(), 403, "token")
	sendWebPushRequest(n, "POST", "in#ann", other, b.JSON(), 403, "token")
	sendWebPushRequest(n, "POST", "open", ann, b.JSON(), 403, "allowed_origins", "Origin", "https://other.example")
	sendWebPushRequest(n, "POST", "open", ann, strings.Repeat(" ", 20_000), 413, "too_large")
	for body, want := range map[string]string{
		"": "PushSubscription", "null": "PushSubscription", b.JSON() + "x": "PushSubscription",
		unlisted.NewBrowser().JSON():                            "webpush.services",
		strings.Replace(b.JSON(), "https", "http", 1):           "https URL",
		strings.Replace(b.JSON(), "//", "//user@", 1):           "without a user",
		strings.Replace(b.JSON(), `dh":"B`, `dh":"C`, 1):        "keys.p256dh",
		strings.Replace(b.JSON(), `"auth":"`, `"auth":"AAA`, 1): "keys.auth",
	} {
		sendWebPushRequest(n, "POST", "open", ann, body, 400, want)
	}
	preflight := testkit.DoHTTP(t, "OPTIONS", n.PublicURL("/v1/webpush/open"), "", "Origin", "https://app.example", "Access-Control-Request-Method", "DELETE")
	if got := preflight.Header.Get("Access-Control-Allow-Methods"); got != "DELETE, POST" {
		t.Errorf("the preflight allows %q, want DELETE and POST", got)
	}
	awaitWebPushUsers(n, "open")

	// Another user who knows the subscription can neither remove nor replace it.
	for range 2 {
		sendWebPushRequest(n, "POST", "open", ann, b.JSON(), 200, "", "Origin", "https://app.example")
	}
	sendWebPushRequest(n, "DELETE", "open", other, b.JSON(), 200, `{"removed":0}`)
	sendWebPushRequest(n, "POST", "open", other, b.JSON(), 200, "")
	awaitWebPushUsers(n, "open", "ann", odd)
	if got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/open/webpush"), "").Body; strings.Contains(got, "/push/") || !strings.Contains(got, s.Host) {
		t.Errorf("the list is %s, want the host of the service without the endpoint", got)
	}
	sendWebPushRequest(n, "DELETE", "open", other, b.JSON(), 200, `{"removed":1}`)

	// The eleventh browser replaces the first. The limit counts all keys, but allows renewals.
	for range 10 {
		subscribeWebPush(n, s, ann, "open")
	}
	sendWebPushRequest(n, "DELETE", "open", ann, b.JSON(), 200, `{"removed":0}`)
	b = subscribeWebPush(n, s, ann, "in#ann", "a/b", "a/b")
	sendWebPushRequest(n, "POST", "more", ann, b.JSON(), 409, "webpush.max_per_user")

	first := listWebPush(n, "open", "?limit=7&user=ann")
	if rest := listWebPush(n, "open", "?after="+first.Next); len(first.Subscriptions) != 7 || len(rest.Subscriptions) != 3 || rest.Next != "" {
		t.Errorf("the pages are %+v and %+v, want 7 and 3 subscriptions", first, rest)
	}
	for _, step := range [][2]string{{"?id=", "bad_parameter"}, {"?user=", "bad_user"}, {"?user=bob", ":0}"}, {"?id=" + first.Next, ":1}"}, {"", ":9}"}} {
		if got := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/open/webpush"+step[0]), ""); !strings.Contains(got.Body, step[1]) {
			t.Errorf("DELETE with %q: %s, want %s", step[0], got.Body, step[1])
		}
	}
	sendWebPushRequest(n, "POST", "more", ann, b.JSON(), 200, "")
	deleteOfUser(n, "ann", "/tokens", `{"closed":0}`)
	for _, key := range []string{"in#ann", "a/b", "more"} {
		awaitWebPushUsers(n, key)
	}
	sendWebPushRequest(n, "POST", "open", ann, b.JSON(), 403, "revoked")
	if got := s.RequestCount() + unlisted.RequestCount(); got != 0 {
		t.Errorf("registrations have caused %d requests to push services", got)
	}
}

func TestWebPushSubscriptionExpiresUnlessRenewed(t *testing.T) {
	t.Parallel()
	needWebPushLibrary(t)
	s, file := testkit.StartPushService(t, nil), filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte("webpush.keep = '2s'\n"))
	n := testkit.StartNode(t, webPushFlags(s, "--config", file)...)
	ann := signUserJWT(t, "ann")
	b := subscribeWebPush(n, s, ann, "renewed", "forgotten")
	testkit.WriteFile(t, file, []byte("webpush.keep = '1h'\n"))
	n.Reload("reloaded")
	sendWebPushRequest(n, "POST", "renewed", ann, b.JSON(), 200, "")
	awaitWebPushUsers(n, "forgotten")
	awaitWebPushUsers(n, "renewed", "ann")
}

func TestWebPushEndsWithAccessToTheKey(t *testing.T) {
	t.Parallel()
	needWebPushLibrary(t)
	var isBanned atomic.Bool
	backend := startSDKBackend(t, func(call sdkHookCall) string {
		switch {
		case call.Hook == "connect":
			return fmt.Sprintf(`{"result":{"user":%q}}`, strings.TrimPrefix(call.Cookie, "user="))
		case isBanned.Load() && call.User == "bob":
			return `{"error":{"code":103,"message":"permission denied"}}`
		}
		return `{"result":{}}`
	})
	s, file := testkit.StartPushService(t, nil), filepath.Join(t.TempDir(), "gopush.toml")
	writeConfig := func(class string) {
		testkit.WriteFile(t, file, fmt.Appendf(nil, "[[namespace]]\nprefix = 'room'\nsubscribe = '%s'\n[[namespace]]\nprefix = 'asked'\nsubscribe = 'backend'\n", class))
	}
	writeConfig("users")
	n := testkit.StartNode(t, append(webPushFlags(s, "--auth", "token", "--config", file), backend.flags("connect", "subscribe")...)...)
	signForKey := func(user string, expires time.Time) string {
		return sdkToken(t, fmt.Sprintf(`{"sub":%q,"channel":"k","exp":%d}`, user, expires.Unix()))
	}
	revokedToken := n.RegisterToken("k", "")
	sendWebPushRequest(n, "POST", "k", signForKey("", time.Now().Add(time.Hour)), s.NewBrowser().JSON(), 403, "needs a user")
	kept := []*testkit.PushBrowser{
		subscribeWebPush(n, s, n.RegisterToken("k", ""), "k"), subscribeWebPush(n, s, signForKey("ann", time.Now().Add(time.Hour)), "k"), s.NewBrowser(),
	}
	sendWebPushRequest(n, "POST", "asked", "", kept[2].JSON(), 200, "", "Cookie", "user=ann")
	ended := []*testkit.PushBrowser{subscribeWebPush(n, s, revokedToken, "k"), subscribeWebPush(n, s, signUserJWT(t, "bob"), "room", "asked")}
	expires := time.Now().Add(5 * time.Second)
	expired := subscribeWebPush(n, s, signForKey("eve", expires), "k")

	n.RevokeTokens("k", fmt.Sprintf(`{"token":%q}`, revokedToken), `{"closed":0,"revoked":1}`)
	isBanned.Store(true)
	writeConfig("token")
	n.Reload("reloaded")
	testkit.WaitOut(t, time.Until(expires))
	id := pushAndWake(n, "k", `"secret"`)
	pushAndWake(n, "room", `"secret"`)
	pushAndWake(n, "asked", `"secret"`)

	awaitWebPushUsers(n, "k", "", "ann", "eve")
	awaitWebPushUsers(n, "room")
	awaitWebPushUsers(n, "asked", "ann")
	for i, b := range kept {
		if got := b.Await(1)[0]; string(got.Msg) != `"secret"` {
			t.Errorf("browser %d, which still has access, gets %s", i, got.Text)
		}
	}
	if got, want := expired.Await(1)[0].Text, fmt.Sprintf(`{"key":"k","id":%q}`, id); got != want {
		t.Errorf("a browser whose JWT for the key has expired gets %s, want %s", got, want)
	}
	for i, b := range ended {
		if got := b.Requests(); len(got) > 0 {
			t.Errorf("browser %d, which has lost its access, gets %s", i, got[0].Text)
		}
	}
}
