package actions

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/access/hooks"
	"gopush/internal/channel"
	"gopush/internal/feature/positions"
	"gopush/internal/feature/users"
	"gopush/internal/gateway"
	"gopush/internal/gateway/gatewaytest"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
	"gopush/internal/peers"
	"gopush/internal/store/memory"
)

const secret = "the secret that signs the tokens of these tests"

// A site has the parts of a node that this package needs, and a backend.
type site struct {
	*Service
	t       *testing.T
	gateway *gatewaytest.Gateway
	http    *HTTP
	access  atomic.Pointer[auth.Access]

	backendURL string
	settings   hooks.Settings
	mu         sync.Mutex
	answers    map[string]func() string // by hook
	calls      []string
}

// namespaces returns one namespace for each setting. The other keys need a token.
func namespaces(backendURL string) []namespace.Namespace {
	const all, users, token, hook = namespace.Everybody, namespace.Users, namespace.Token, namespace.Backend
	yes := new(true)
	return []namespace.Namespace{
		{Prefix: "open:", Subscribe: all, Publish: all},
		{Prefix: "users:", Subscribe: users, Publish: users},
		{Prefix: "token:", Subscribe: token, Publish: token, Presence: token, KeepsPresence: yes},
		{Prefix: "hook:", Subscribe: hook, Publish: hook, Presence: all, KeepsPresence: yes},
		{Prefix: "closed:", Subscribe: namespace.Nobody},
		{Prefix: "members:", Presence: users, KeepsPresence: yes},
		{Prefix: "room:", Subscribe: all, Presence: users, KeepsPresence: yes},
		{Prefix: "room:loud:", JoinLeave: new(namespace.JoinLeaveAll)},
		{Prefix: "room:quiet:", JoinLeave: new(namespace.JoinLeaveOff)},
		{Prefix: "room:hidden:", HidesHistory: yes, HidesMembers: yes},
		{Prefix: "room:marked:", Markers: namespace.MarkersUsers},
		{Prefix: "hook:marked:", Markers: namespace.MarkersUsers},
		{Prefix: "token:marked:", Markers: namespace.MarkersUsers},
		{Prefix: "token:renewed:", Hooks: namespace.Hooks{SubRefresh: backendURL + "/sub_refresh"}},
		{Prefix: "token:always:", Resume: namespace.ResumeAlways, History: namespace.Nobody},
		{Prefix: "hook:requested:", Resume: namespace.ResumeRequested},
		{Prefix: "open:requested:", Resume: namespace.ResumeRequested},
		{Prefix: "open:present:", Resume: namespace.ResumeHistory, History: users},
		{Prefix: "open:private:", History: users},
		{Prefix: "open:unstored:", Expire: new(time.Duration(0))},
		{Prefix: "open:cache:", Cache: yes},
		{Prefix: "open:wake:", WakeAfter: new(time.Hour)},
		{Prefix: "open:strict:", KeyPattern: regexp.MustCompile(`\d$`)},
		{Prefix: "personal:", Subscribe: users, IsPersonal: yes},
	}
}

// newSite returns a site at which the user "banned" is banned. It makes the test parallel.
func newSite(t *testing.T) *site {
	t.Parallel()
	w := &site{t: t, answers: map[string]func() string{}}
	backend := httptest.NewServer(w)
	t.Cleanup(backend.Close)
	w.backendURL = backend.URL

	table := namespace.New(namespace.Defaults{Expire: time.Hour}, namespaces(backend.URL)...)
	w.access.Store(&auth.Access{Namespaces: table, Sealed: "sealed"})
	w.settings = hooks.Settings{Timeout: time.Minute, Namespaces: table, Forward: []string{"Cookie"}, SendMeta: true, MaxDataBytes: 1 << 20}

	data, log := memory.New(memory.Config{}), slog.New(slog.DiscardHandler)
	t.Cleanup(func() { data.Close() })
	isBanned := func(user string, _ int64) bool { return user == "banned" }
	guard := &Guard{
		Authority: &authority.Authority{
			Access: w.access.Load, Hooks: hooks.New(w.settings, log), Removals: new(grant.Removals), IsBanned: isBanned,
			JWT: must(auth.NewJWT(auth.JWTConfig{HMACSecret: []byte(secret), Revoked: isBanned})),
		},
		Tokens: auth.NewTokens(data, time.Now), Log: log,
		AcceptUser: func(user string, at int64) bool { return !isBanned(user, at) },
	}
	guard.Tokens.AcceptJWTs(guard.JWT)

	nodes, day := peers.Single{Name: "n1"}, func() time.Duration { return 24 * time.Hour }
	w.gateway = gatewaytest.Start(t, channel.Config{Store: data}, gateway.Config{Access: guard, Positions: newDevices{}})
	w.http = &HTTP{
		Guard: guard, Gateway: w.gateway.Gateway, CheckLease: func() error { return nil },
		Users:    must(users.Open(t.Context(), users.Config{Nodes: nodes, Store: data, StoreTimeout: time.Minute, RevocationsKeep: day, LastSeenKeep: day})),
		Receipts: positions.New(positions.Config{Nodes: nodes, Store: data, StoreTimeout: time.Minute, Log: log, Limits: func() positions.Limits { return positions.Limits{} }}),
	}
	w.Service = New(Config{Guard: guard, Gateway: w.gateway.Gateway, Keys: w.gateway.Hub, Log: log, PositionAfterLoss: func() int64 { return 0 }})
	return w
}

// newDevices implements gateway.Positions for devices that have acknowledged nothing.
type newDevices struct{ *positions.Service }

func (newDevices) Position(context.Context, grant.Grant, message.Holder) (int64, error) {
	return 0, nil
}
func (newDevices) Confirm(string, message.Holder, int64) {}
func (newDevices) Renew(string, message.Holder, int64)   {}
func (newDevices) Flush(context.Context) error           { return nil }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// expect compares the text of a result with the wanted one.
func (w *site) expect(what string, got any, want string) {
	w.t.Helper()
	if fmt.Sprint(got) != want {
		w.t.Errorf("%s: got %q, want %q", what, fmt.Sprint(got), want)
	}
}

func (w *site) reload(change func(*auth.Access)) {
	next := *w.access.Load()
	change(&next)
	w.access.Store(&next)
}

func (w *site) useNamespaces(separator string, all ...namespace.Namespace) {
	w.reload(func(a *auth.Access) { a.Namespaces = namespace.New(namespace.Defaults{Separator: separator}, all...) })
}

func (w *site) useKeys(cfg auth.JWTConfig) { must(0, w.guard.JWT.Replace(w.t.Context(), cfg)) }

func (w *site) limit(change func(*gateway.Limits)) {
	next := *w.gateway.Limits()
	change(&next)
	w.gateway.SetLimits(next)
}

func (w *site) push(key string) int64 {
	r := w.gateway.Hub.Publish(w.t.Context(), []message.Push{{Key: key, Payload: []byte("1"), Expire: time.Hour}})[0]
	return must(r.ID, r.Err)
}

// sign returns a JWT. The argument has its claims, without the braces.
func sign(claims string) string {
	var all jwt.MapClaims
	must(0, json.Unmarshal([]byte("{"+claims+"}"), &all))
	return must(jwt.NewWithClaims(jwt.SigningMethodHS256, all).SignedString([]byte(secret)))
}

// later is a Unix time that these tests never reach, in the year 2100.
const later = "4102444800"

func userToken(user string) string { return sign(`"sub":"` + user + `"`) }

func keyToken(user, key string, claims ...string) string {
	return sign(strings.Join(append(claims, `"sub":"`+user+`","channel":"`+key+`"`), ","))
}

// register returns a registered token. The user may be empty.
func (w *site) register(user, key string) string {
	register := w.guard.Tokens.RegisterForUser
	if user == "" {
		register = w.guard.Tokens.Register
	}
	token, _, err := register(w.t.Context(), key, user, 0)
	return must(token, err)
}

// These are answers of hooks.
const (
	accepts     = `{"result":{}}`
	namesAnn    = `{"result":{"user":"ann"}}`
	refuses     = `{"error":{"code":403,"message":"no"}}`
	postpones   = `{"error":{"code":503,"message":"later","temporary":true}}`
	disconnects = `{"disconnect":{"code":4501,"reason":"go"}}`
	fails       = `nonsense`
)

// hook turns a hook on, and sets its answer.
func (w *site) hook(kind hooks.Kind, answer string) {
	w.hookFunc(kind, func() string { return answer })
}

func (w *site) hookFunc(kind hooks.Kind, answer func() string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answers[kind.String()] = answer
	w.settings.URLs[kind] = w.backendURL + "/" + kind.String()
	w.guard.Hooks.Use(w.settings)
}

// holdHook is like hook, but each call waits until release is called.
func (w *site) holdHook(kind hooks.Kind, answer string) (release func()) {
	ctx, release := context.WithCancel(w.t.Context())
	w.hookFunc(kind, func() string { <-ctx.Done(); return answer })
	return release
}

func (w *site) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	var call struct {
		Transport, User, Token string
		Data, Meta             json.RawMessage
	}
	must(0, json.NewDecoder(r.Body).Decode(&call))
	hook := r.URL.Path[1:]
	facts := fmt.Sprintf("%s %s %s %.8s %s %s %s", hook, call.Transport, call.User, call.Token, string(call.Data), string(call.Meta), r.Header.Get("Cookie"))

	w.mu.Lock()
	w.calls = append(w.calls, strings.Join(strings.Fields(facts), " "))
	answer := w.answers[hook]
	w.mu.Unlock()
	body := answer()
	if status, err := strconv.Atoi(body); err == nil { // A number stands for an HTTP status.
		out.WriteHeader(status)
	}
	io.WriteString(out, body)
}

// hookCalls describes the calls of hooks since its last call.
func (w *site) hookCalls() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := strings.Join(w.calls, "; ")
	w.calls = nil
	return text
}

// nameOf returns a short name for an error.
func nameOf(err error) string {
	if e, ok := err.(Explained); ok {
		return nameOf(e.Code) + ": " + nameOf(e.Cause)
	}
	if refusal, ok := errors.AsType[*hooks.Refusal](err); ok {
		return "backend says " + refusal.Text
	}
	for _, known := range []struct {
		error
		name string
	}{
		{nil, "ok"},
		{ErrDenied, "denied"},
		{ErrInvalid, "invalid"},
		{ErrInternal, "internal"},
		{ErrExpired, "expired"},
		{ErrNotAvailable, "unavailable"},
		{ErrNamespace, "no namespace"},
		{hooks.ErrFailed, "hook failed"},
		{grant.ErrRemoved, "removed"},
		{auth.ErrExpired, "token expired"},
		{auth.ErrRevoked, "revoked"},
		{auth.ErrNotListed, "not listed"},
		{auth.ErrOtherKey, "other key"},
		{auth.ErrOtherUser, "other user"},
		{auth.ErrOtherClient, "other client"},
		{auth.ErrKind, "wrong kind"},
		{auth.ErrSignature, "forged"},
		{auth.ErrResume, "no resume"},
		{auth.ErrNoOwner, "no owner"},
		{auth.ErrNotAllowed, "not allowed"},
		{errNoNotices, "no notices"},
		{errNoticesDenied, "notices denied"},
		{message.ErrAnonymous, "anonymous"},
		{message.ErrUnknownKey, "unknown key"},
		{message.ErrToken, "needs token"},
	} {
		if errors.Is(err, known.error) {
			return known.name
		}
	}
	return err.Error()
}

// words returns the words that are true, in alphabetical order and each after a space.
func words(all map[string]bool) (text string) {
	for _, word := range slices.Sorted(maps.Keys(all)) {
		if all[word] {
			text += " " + word
		}
	}
	return text
}

// A client is a connection of a protocol that uses the Service. Most of its methods return the
// events that they have caused.
type client struct {
	Client
	*gatewaytest.Conn
	site *site
	last Subscribed
}

func (*client) Transport() (transport, protocol string) { return "ws", "json" }
func (*client) Encoding() gateway.Encoding              { return gatewaytest.Payloads{} }

func (c *client) Unsubscribed(key string, cause Code, _ *gateway.Step) {
	c.Notef("%s ends: %s", key, nameOf(cause))
}

// open returns a client that has not identified itself.
func (w *site) open() *client {
	c := &client{Conn: w.gateway.Connect(gateway.Public), site: w}
	c.OnJoined = func(s gateway.Session, joins []gateway.Join) bool { return w.Joined(s, joins, c.noteSubscribed) }
	c.Do(func(s gateway.Session, _ *gateway.Step) { s.SetState(c) })
	return c
}

func (c *client) noteSubscribed(r Subscribed) {
	j := *r.Join
	c.last, c.last.Join = r, &j
	if r.Err != nil {
		c.Notef("%s %s", j.Key, nameOf(r.Err))
		return
	}
	c.Notef("%s ok%s", j.Key, words(map[string]bool{
		"token": j.Secret, "notices": j.Notices, "live": r.IsLiveOnly, "expires": !r.RefreshAt.IsZero(), "info": j.Info != "",
		"recovered": r.HasRecovered, "gap": r.WasRecovering && !r.HasRecovered, "unlisted": j.Unlisted, "unannounced": j.Unannounced,
		"device": j.Device != "", "wakes": j.DefaultDevice, "manual": !j.Pongs && !r.IsRefresh,
	}))
}

// call makes a request as a protocol does, which repeats it after ErrPending. An error is an event.
func (c *client) call(request func(gateway.Session, *gateway.Step) error) string {
	for isPending, attempts := true, 0; isPending; attempts++ {
		if attempts > 2 {
			c.site.t.Fatal("the request stays pending")
		}
		isPending = false
		c.Start(func(s gateway.Session, do *gateway.Step) {
			err := request(s, do)
			isPending = err == ErrPending
			if err != nil && !isPending {
				c.Notef("%s", nameOf(err))
			}
		})
	}
	return c.Events()
}

func (c *client) identify(r ConnectRequest) string {
	return c.call(func(s gateway.Session, do *gateway.Step) error {
		id, err := c.site.Authenticate(s, &r, do)
		if err != nil {
			return err
		}
		refreshAt, err := c.site.Identify(s, id, &r, do)
		if err == nil {
			c.Notef("is %s%s", cmp.Or(s.User(), "anonymous"), words(map[string]bool{"expires": !refreshAt.IsZero(), "unproven": !s.IsProven()}))
			c.SchedulePing(s, time.Hour)
		}
		return err
	})
}

// connect returns a client that has identified itself with the token, which may be empty.
func (w *site) connect(token string) *client {
	c := w.open()
	c.identify(ConnectRequest{Token: token})
	return c
}

func (c *client) subscribe(sub Subscription) string {
	sub.ID = 1
	return c.call(func(s gateway.Session, do *gateway.Step) error { return c.site.Subscribe(s, &sub, do) })
}

// with subscribes c to a key, and returns c.
func (c *client) with(key, token string) *client {
	c.site.t.Helper()
	if events := c.subscribe(Subscription{Key: key, Token: token}); !strings.HasPrefix(events, key+" ok") {
		c.site.t.Fatalf("the client cannot subscribe: %s", events)
	}
	return c
}

// inspect returns the result of f, which runs on the event loop.
func (c *client) inspect(f func(gateway.Session) string) (text string) {
	c.Do(func(s gateway.Session, _ *gateway.Step) { text = f(s) })
	return text
}

// answer is the Answer of the client.
func (c *client) answer(dst, result []byte, err error) []byte {
	c.Notef("%s%s", nameOf(err), result)
	return dst
}

// awaitAnswers returns the events when all pushes and calls of hooks have ended.
func (c *client) awaitAnswers() string {
	c.Await(func(s gateway.Session) bool { return !s.IsBusy() && !s.HasDeferred() })
	return c.Events()
}

// callAndWait is like call, for a request that is answered later.
func (c *client) callAndWait(request func(gateway.Session, *gateway.Step) error) string {
	return strings.Trim(c.call(request)+"; "+c.awaitAnswers(), "; ")
}
