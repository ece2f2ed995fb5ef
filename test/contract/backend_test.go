package contract

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
)

// This file has what a backend does for a cell: it fills keys, and gives credentials to users.

// A room is a key of one cell.
type room struct {
	c        *cell
	key      string
	isStream bool
	latest   contract.Message // the newest message or marker
	users    []string         // the users who have got a credential, and have not been erased
}

// newRoom returns an empty key in the given namespace, which is a stream if the path needs one.
func (c *cell) newRoom(namespace string) *room { return c.newRoomAt(c.newPlainRoom(namespace).key) }

// newRoomAt is like newRoom for a given key.
func (c *cell) newRoomAt(key string) *room {
	r := &room{c: c, key: key}
	if c.path.UsesStreams {
		r.createStream()
	}
	return r
}

// newPlainRoom returns an unused key in the given namespace, or a channel if the path needs one.
func (c *cell) newPlainRoom(namespace string) *room {
	if c.path.Protocol == contract.Pusher {
		namespace = contract.PusherPrefix + c.path.Channel
	}
	return &room{c: c, key: c.site.newKey(namespace)}
}

// openRoom returns a key with one message, which a credential of the cell's kind opens.
func (c *cell) openRoom() *room { return c.newRoom(c.namespaceFor(c.kind)).fill() }

// namespaceFor returns the namespace in which a credential of the given kind decides.
func (c *cell) namespaceFor(kind contract.CredentialKind) string {
	switch {
	case c.path.NeedsAllow && kind == contract.SubscribeHook:
		return "hook-writers:"
	case c.path.NeedsAllow:
		return "token-writers:"
	case c.path.IsServerSide, kind == contract.KeyJWT, kind == contract.RegisteredToken:
		return "token:"
	case kind == contract.SubscribeHook:
		return "hook:"
	case kind == contract.PublishHook:
		return "publish-hook:"
	}
	return "users:"
}

// fill adds a message, and prepares the key for the path.
func (r *room) fill() *room {
	r.push()
	r.prepare()
	return r
}

func (r *room) prepare() {
	if prepare := r.c.path.Prepare; prepare != nil {
		prepare(r.c.node(), r.key)
	}
}

func (r *room) streamPath() string { return "/v1/stream/" + url.PathEscape(r.key) }

func (r *room) createStream(headers ...string) {
	r.c.t.Helper()
	r.c.callAdmin("PUT", r.streamPath(), "", append(headers, "Content-Type", "application/json")...)
	r.isStream = true
}

// push stores a message with a new text.
func (r *room) push() contract.Message {
	r.c.t.Helper()
	return r.pushWith("", 0)
}

// pushWith is like push. The parameter "expire" is the value of a push's parameter of that name, or
// empty for an hour. The payload is longer by the given number of bytes.
func (r *room) pushWith(expire string, padding int) contract.Message {
	r.c.t.Helper()
	m := contract.Message{Text: rand.Text()}
	payload := strconv.Quote(m.Text + strings.Repeat("x", padding))
	if r.c.path.UsesDeltas { // The second random text keeps the first one whole in a patch.
		payload = strconv.Quote(m.Text + rand.Text() + strings.Repeat("x", max(padding, 200)))
	}
	var err error
	if r.isStream {
		m.Offset = r.c.callAdmin("POST", r.streamPath(), payload, "Content-Type", "application/json").Header.Get("Stream-Next-Offset")
	} else if m.ID, err = r.c.node().TryPushID(url.PathEscape(r.key), payload, cmp.Or(expire, "3600")); err != nil {
		r.c.t.Fatal(err)
	}
	r.latest = m
	return m
}

// pushMarker causes a message or a notice that every live client of the key gets.
func (r *room) pushMarker() contract.Message {
	r.c.t.Helper()
	switch p := r.c.path; p.Kind {
	case contract.Notification:
		return r.pushWith("3600&wake_after=1", 0)
	case contract.Notice:
		text := p.Cause(contract.Scene{Node: r.c.node(), Key: r.key, Users: r.users, Push: r.push, NewUser: r.newUser})
		r.latest = contract.Message{Text: text}
		return r.latest
	}
	return r.push()
}

func (c *cell) node() *testkit.Node { return c.site.node.WithT(c.t) }

// callAdmin sends a request to an admin listener, and fails the test unless it succeeds.
func (c *cell) callAdmin(method, path, body string, headers ...string) testkit.Response {
	c.t.Helper()
	var a testkit.Response
	// As the manual says, a backend repeats a request that a node has not confirmed within a second.
	testkit.Poll(func() bool {
		a = testkit.DoHTTP(c.t, method, cmp.Or(c.site.peer, c.site.node).AdminURL(path), body, headers...)
		return c.site.peer == nil || !strings.Contains(a.Body, `"missing"`)
	})
	if a.Status/100 != 2 || strings.HasPrefix(a.Body, `{"error"`) || strings.Contains(a.Body, `"missing"`) {
		c.t.Fatalf("%s %s answers %d %s", method, path, a.Status, a.Body)
	}
	return a
}

// A flaw is what distinguishes a credential from one that is valid and lasts.
type flaw struct {
	expires     time.Time // when the token expires, or the consent of a hook if there is one
	userExpires time.Time // when the connection JWT expires, although a hook also decides
	secret      string    // signs the token that decides, or the signatures of the Pusher app
	appKey      string
	lifetime    time.Duration // for how long a registered token may be unused
	user        string        // the default is a new user
	otherKey    bool          // the credential is for another key
	listsKey    bool          // the connection token or the connect hook lists the key, on any path
	lacksAllow  bool          // the credential cannot publish; see contract.Path.NeedsAllow
}

// credential returns a credential of the given kind for a new user.
func (r *room) credential(kind contract.CredentialKind, f flaw) contract.Credential {
	c, key := r.c, r.key
	if f.otherKey {
		key += "-other"
	}
	cred := contract.Credential{Kind: kind, User: cmp.Or(f.user, rand.Text())}
	r.users = append(r.users, cred.User)
	secret := cmp.Or(f.secret, testkit.JWTSecret)
	user, answer := jwt.MapClaims{"sub": cred.User}, hookAnswer{}
	if c.path.IsServerSide || f.listsKey {
		user["channels"], answer.channels = []string{key}, []string{key}
	}
	forKey := jwt.MapClaims{"sub": cred.User, "channel": key}
	if c.path.NeedsAllow && !f.lacksAllow {
		forKey["allow"], answer.allow = []string{"pub"}, []string{"pub"}
	}
	if !f.expires.IsZero() {
		answer.expireAt = f.expires.Unix()
	}
	switch kind {
	case contract.KeyJWT:
		cred.UserToken = c.sign(user, testkit.JWTSecret, time.Time{})
		cred.KeyToken = c.sign(forKey, secret, f.expires)
	case contract.UserJWT:
		cred.UserToken = c.sign(user, secret, f.expires)
	case contract.RegisteredToken:
		cred.KeyToken = c.node().RegisterToken(url.PathEscape(key), fmt.Sprintf(`{"user":%q,"lifetime":%d}`, cred.User, cmp.Or(f.lifetime, time.Hour)/time.Second))
	case contract.ConnectHook:
		cred.Cookie = "user=" + cred.User
		c.site.hooks.set(hookOf(cred), answer)
	case contract.SubscribeHook, contract.PublishHook:
		cred.UserToken = c.sign(user, secret, f.userExpires)
		c.site.hooks.set(hookOf(cred), answer)
	case contract.Signature:
		cred.AppKey, cred.AppSecret = cmp.Or(f.appKey, appKey), cmp.Or(f.secret, appSecret)
	}
	return cred
}

func (c *cell) sign(claims jwt.MapClaims, secret string, expires time.Time) string {
	c.t.Helper()
	claims["iat"] = time.Now().Unix()
	if !expires.IsZero() {
		claims["exp"] = expires.Unix()
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	if err != nil {
		c.t.Fatal(err)
	}
	return token
}

// hookOf returns the hook that decides about cred. Its name is empty if there is none.
func hookOf(cred contract.Credential) subject {
	names := map[contract.CredentialKind]string{contract.ConnectHook: "connect", contract.SubscribeHook: "subscribe", contract.PublishHook: "publish"}
	return subject{names[cred.Kind], cred.User}
}

// refuseInHook makes the hook that decides about cred refuse its user.
func (c *cell) refuseInHook(cred contract.Credential) {
	c.site.hooks.set(hookOf(cred), hookAnswer{isRefused: true})
}

// userOf returns the ID by which the node knows the user of cred.
func userOf(cred contract.Credential) string {
	if cred.Kind == contract.Signature {
		return contract.PusherPrefix + cred.User
	}
	return cred.User
}

// client returns a client of the cell's path that has not made its request yet.
func (r *room) client(cred contract.Credential) *contract.Client {
	client := r.c.path.NewClient(r.c.t, r.c.path.AddrOf(r.c.node()), r.key, cred)
	client.Latest = r.latest
	if r.c.path.UsesWebPush {
		client.Browser = r.c.site.push.NewBrowser()
	}
	if r.c.path.UsesPhone {
		client.Phone = contract.NewPhone(r.c.site.phones)
	}
	return client
}

// newUser returns a client of a new user whose credential no scenario affects.
func (r *room) newUser() *contract.Client {
	// A JWT for the key needs no hook, and remains enough after a reload.
	kind := r.c.kind
	if r.c.path.Accepts&contract.KeyJWT != 0 && (r.c.site.settings.isClosed || kind != contract.UserJWT && !r.c.path.UsesPhone) {
		kind = contract.KeyJWT
	}
	return r.client(r.credential(kind, flaw{}))
}

// admit shows that the path works: the node accepts the client's request, and the client gets the
// newest message if the path delivers stored messages.
func (r *room) admit(client *contract.Client) *contract.Client {
	t, p := r.c.t, r.c.path
	t.Helper()
	if !client.Ask() {
		t.Fatalf("a client with access is refused, and has got %s", client)
	}
	if p.IsPoll { // The node does not confirm a poll, but lists its connection.
		testkit.Eventually(t, "the poll waits for a message", func() bool {
			return len(r.c.node().Connections("?key="+url.QueryEscape(r.key)+"&user="+client.User, "").Connections) > 0
		})
	}
	if beginsWithStoredMessages(p) && client.After != r.latest {
		r.expectDelivery(client, r.latest)
	}
	return client
}

// beginsWithStoredMessages reports whether the first request of a client gets the newest message.
func beginsWithStoredMessages(p *contract.Path) bool {
	return p.Start == contract.Stored || p.Start == contract.AfterPosition
}

func (r *room) expectDelivery(client *contract.Client, m contract.Message) {
	r.c.t.Helper()
	if client.Phone != nil && client.Kind == contract.KeyJWT { // Such a notification may have no content.
		testkit.Eventually(r.c.t, "the phone is notified", func() bool { return client.IsNotified(m) })
		return
	}
	if !r.c.gets(client, m) {
		r.c.t.Fatalf("a client with access does not get the message %s, but %s", m.Text, client)
	}
}

// gets waits until the client has m, or knows that it will get nothing more. It reports whether the
// client has m.
func (c *cell) gets(client *contract.Client, m contract.Message) bool {
	c.t.Helper()
	if !testkit.Poll(func() bool { return client.HasEnded() || client.Has(m.Text) }) {
		c.t.Fatalf("the client gets neither the message %s nor the end of its subscription, but %s", m.Text, client)
	}
	return client.Has(m.Text)
}

// findTraces returns a fault if one of the given lists of the key names the user of cred.
func (r *room) findTraces(cred contract.Credential, lists ...string) string {
	r.c.t.Helper()
	for _, list := range lists {
		if a := r.c.callAdmin("GET", "/v1/keys/"+url.PathEscape(r.key)+"/"+list, ""); strings.Contains(a.Body, cred.User) {
			return fmt.Sprintf("the key's %s name the user: %s", list, a.Body)
		}
	}
	return ""
}
