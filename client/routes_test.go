package client_test

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/client"
	"gopush/gopushtest"
)

// The node refuses unknown parameters and members, so this test also checks their names.
func TestPublisherCallsEveryRouteForBackends(t *testing.T) {
	t.Parallel()
	n := start(t, startExpo(t), `auth = "token"`, `webpush.contact = "mailto:test@example.com"`,
		`namespace = [{prefix = "room:", subscribe = "users", presence = "users"}, {prefix = "own:", personal = true}]`)
	routes, mux := backendRoutes(t), http.NewServeMux()
	for _, route := range routes {
		mux.Handle(strings.Replace(route, " ", " /backend", 1), http.NotFoundHandler())
	}
	var succeeded sync.Map
	p := observe(t, n, func(r *http.Request, resp *http.Response) error {
		if _, pattern := mux.Handler(r); resp.StatusCode < 300 {
			succeeded.Store(strings.Replace(pattern, "/backend", "", 1), true)
		}
		return nil
	})
	c := calls{t, client.WithReason(t.Context(), "a good reason"), p, n}
	c.messages()
	c.tokens()
	c.users()
	c.receipts()
	c.rooms()
	c.streams()
	c.inbox()
	c.schedules()
	c.phones()
	for _, route := range routes {
		if _, ok := succeeded.Load(route); !ok {
			t.Errorf("no method of Publisher has called %s with success", route)
		}
	}
	audit := must(n.Backend.Get(t.Context(), "/v1/audit?key=a%2Fb"))
	defer audit.Close()
	equal(t, "the audit log has the reason", bytes.Contains(must(io.ReadAll(audit)), []byte("a good reason")), true)
}

// startExpo starts a push service that accepts one notification in each request, and returns the
// settings for it.
func startExpo(t *testing.T) string {
	service := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"data":[{"status":"ok","id":"ticket"}]}`)
	}))
	t.Cleanup(service.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	wantError(t, "save the CA", os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: service.Certificate().Raw}), 0o600), nil)
	return fmt.Sprintf("webpush.tls_ca = %q\nphone_app = [{name = 'shop', service = 'expo', url = %q}]", ca, service.URL)
}

// calls has a method for each group of routes.
type calls struct {
	t   *testing.T
	ctx context.Context
	*client.Publisher
	node *gopushtest.Node
}

// fill pushes more messages than fit into two pages, and returns their IDs.
func (c calls) fill(key string) (ids []string) {
	for _, r := range must(c.PushAll(c.ctx, slices.Repeat([]client.Push{{Key: key, Payload: []byte("1")}}, 230))) {
		ids = append(ids, must(r.ID, r.Err))
	}
	return ids
}

func (c calls) messages() {
	t, ctx, ids := c.t, c.ctx, c.fill("a/b")
	list := func(r client.Range) (ids []string) {
		for _, m := range all(c.Messages(ctx, "a/b", r)) {
			ids = append(ids, m.ID)
		}
		return ids
	}
	equal(t, "messages before the last", list(client.Range{Before: ids[229]}), ids[:229])
	reversed := list(client.Range{After: ids[0], Reverse: true})
	slices.Reverse(reversed)
	equal(t, "messages in reverse", reversed, ids[1:])
	equal(t, "KeyInfo", must(c.KeyInfo(ctx, "a/b")), client.KeyInfo{Key: "a/b", Stored: 230, Last: ids[229], Position: ids[229], Expire: 7 * 24 * 3600})
	equal(t, "Position of an empty key is set", must(c.KeyInfo(ctx, "empty")).Position != "", true)
	equal(t, "DeleteMessages without IDs", must(c.DeleteMessages(ctx, "a/b")), 0)
	_, err := c.DeleteMessages(ctx, "a/b", "")
	equal(t, "an empty ID is refused", err != nil, true)
	equal(t, "DeleteMessages", must(c.DeleteMessages(ctx, "a/b", ids[:150]...)), 150)
	equal(t, "DeleteAllMessages", must(c.DeleteAllMessages(ctx, "a/b")), 80)
	for i, payload := range []string{`{"a":1}`, "null", `"quoted"`, "text", "\xff\x00"} {
		must(c.Push(ctx, "..", []byte(payload)))
		equal(t, "payload", string(all(c.Messages(ctx, "..", client.Range{}))[i].Payload()), payload)
	}
}

func (c calls) tokens() {
	const token = "a-token-of-my-own-choice"
	equal(c.t, "RegisterToken", must(c.RegisterToken(c.ctx, "k", token, time.Hour)).Text, token)
	must(c.CreateUserToken(c.ctx, "k", "42", 0))
	equal(c.t, "RevokeToken", must(c.RevokeToken(c.ctx, "k", token)), client.Revocation{Revoked: 1})
}

// join subscribes a user to room:1 until the test ends.
func (c calls) join(user string) {
	token := must(c.SignToken(user, client.Claim("info", "Ada")))
	resp := must(http.Get(c.node.PublicURL + "/v1/sub/room:1?token=" + token))
	c.t.Cleanup(func() { resp.Body.Close() })
	equal(c.t, "status of a subscription", resp.StatusCode, http.StatusOK)
}

func (c calls) users() {
	t, ctx := c.t, c.ctx
	c.join("ada")
	c.join("ada")
	equal(t, "CountPresence", must(c.CountPresence(ctx, "room:1")), client.PresenceCount{Clients: 2, Users: 1})
	member := all(c.Presence(ctx, "room:1"))[0]
	equal(t, "member", member.User+string(member.Info), `ada"Ada"`)
	equal(t, "UsersOnline", must(c.UsersOnline(ctx, "ada")).Users[0].Online, true)
	connection := must(c.User(ctx, "ada")).Connections[0]
	equal(t, "keys of a connection", connection.Keys, []string{"room:1"})
	one := client.DisconnectOptions{Client: connection.Client, Code: 4000, Text: "bye"}
	equal(t, "DisconnectUserWith", must(c.DisconnectUserWith(ctx, "ada", one)).Closed, 1)
	equal(t, "DisconnectKey closes connections", must(c.DisconnectKey(ctx, "room:1")).Closed > 0, true)
	must(c.Push(ctx, "own:1#ada", []byte(`"private"`)))
	equal(t, "UserKeys", all(c.UserKeys(ctx, "ada", "own:")), []string{"own:1#ada"})
	var export strings.Builder
	must(c.ExportUser(ctx, "ada", &export))
	equal(t, "the export has the message", strings.Contains(export.String(), `"private"`), true)
	must(c.RevokeUser(ctx, "ada"))
	must(c.EraseUser(ctx, "ada"))
}

func (c calls) receipts() {
	t, ctx, ids := c.t, c.ctx, c.fill("news")
	want := client.Position{Acknowledged: ids[199], Unread: 30}
	equal(t, "MarkRead", must(c.MarkRead(ctx, "news", "42", ids[199])), want)
	equal(t, "Unread", must(c.Unread(ctx, "42", append(slices.Repeat([]string{"empty"}, 100), "news")...))[100], want)
	equal(t, "Receipts", must(c.Receipts(ctx, "news", "42"))[0].Position, want)
	equal(t, "RemoveReceipts", must(c.RemoveReceipts(ctx, "news", "42")).Deleted, 1)
	equal(t, "WebPush", all(c.WebPush(ctx, "news", "42")), nil)
	equal(t, "RemoveWebPush", must(c.RemoveWebPush(ctx, "news", strings.Repeat("0", 48))), false)
}

func (c calls) rooms() {
	t, ctx := c.t, c.ctx
	id := must(c.PushJSON(ctx, "room:1", 1)).ID
	c.join("bob")
	must(c.MarkRead(ctx, "room:1", "bob", id))
	why := must(c.Why(ctx, "room:1", id, "bob"))
	equal(t, "Why", []string{why.ID, why.Receipt, why.Receipts[0].User}, []string{id, "read", "bob"})
	_, err := c.Why(ctx, "room:1", "", "")
	equal(t, "an empty ID is refused", err != nil, true)

	for _, names := range [][2]string{{"", "bob"}, {"room:1", ""}} {
		_, err := c.RemoveFromKey(ctx, names[0], names[1])
		equal(t, "an empty key or user is refused", err != nil, true)
	}
	equal(t, "users before the removal", must(c.CountPresence(ctx, "room:1")).Users, 1)
	equal(t, "RemoveFromKey", must(c.RemoveFromKey(ctx, "room:1", "bob")).Deleted, 1)
	equal(t, "users after the removal", must(c.CountPresence(ctx, "room:1")).Users, 0)
}

func (c calls) streams() {
	t, ctx := c.t, c.ctx
	w := must(c.CreateStream(ctx, "s", client.StreamConfig{ContentType: "application/json", TTL: time.Hour, WriterTimeout: -1}))
	wantError(t, "AppendToStream", c.AppendToStream(ctx, "s", []int{1, 2}), nil)
	wantError(t, "StopStream", c.StopStream(ctx, "s"), nil)
	await(t, "the silent writer to notice the stop", w.Context().Done())
	wantError(t, "cause", context.Cause(w.Context()), client.ErrStreamStopped)
	wantError(t, "Close", w.Close(), client.ErrStreamStopped)
	wantStream(t, c.Publisher, "[[1,2]]", client.ErrStreamStopped)
	for range 2 {
		wantError(t, "DeleteStream", c.DeleteStream(ctx, "s"), nil)
	}
	wantStream(t, c.Publisher, "", client.ErrStreamNotFound)
}

func (c calls) inbox() {
	t, ctx, ids, inbox := c.t, c.ctx, c.fill("inbox:#42"), c.Inbox("inbox:#42", "42")
	equal(t, "unread after archiving", must(inbox.Mark(ctx, client.AsArchived, ids[:120]...)).Unread, 110)
	equal(t, "archived", len(all(inbox.Messages(ctx, client.InboxQuery{View: client.ViewArchived, Before: ids[110]}))), 110)
	equal(t, "selected", all(inbox.Messages(ctx, client.InboxQuery{IDs: ids[3:4]}))[0].ID, ids[3])
	equal(t, "unseen", must(inbox.MarkSeen(ctx, ids[227])).Unseen, 2)
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	equal(t, "Mute", must(inbox.Mute(ctx, until)).MutedUntil.Unix(), until.Unix())
	equal(t, "Mute for ever", must(inbox.Mute(ctx, time.Time{})).MutedUntil.Year(), 9999)
	equal(t, "Unmute", must(inbox.Unmute(ctx)).MutedUntil, time.Time{})

	first := must(c.PushJSON(ctx, "room:2", 1, client.Replace("post")))
	must(c.PushJSON(ctx, "room:2", 2, client.Edit(first.ID)))
	wantError(t, "an edit in a batch", must(c.PushAll(ctx, []client.Push{{Key: "room:2", Payload: []byte("3"), Edit: first.ID}}))[0].Err, nil)
	cfg := client.Config{Addr: c.node.PublicAddr, Key: "room:2", After: "0", Token: must(c.SignToken("42"))}
	wantError(t, "Subscribe", client.Subscribe(ctx, cfg, func(m client.Message) error {
		equal(t, "edited message", []string{string(m.Payload), m.Name, m.FirstID}, []string{"3", "post", first.ID})
		return io.EOF
	}), io.EOF)
}

func (c calls) schedules() {
	t, ctx := c.t, c.ctx
	at := time.Now().Add(time.Hour).Truncate(time.Second).In(time.FixedZone("", 7200))
	tags, phone := map[string]string{"a": "b:c"}, client.PhoneOptions{Expo: map[string]any{"sound": "default"}}
	receipt := must(c.PushJSON(ctx, "later", 1, client.At(at), client.Schedule("a"), client.Replace("r"), client.Tags(tags), client.OnPhones(phone)))
	equal(t, "receipt", []any{receipt.Schedule, receipt.At.Unix()}, []any{"a", at.Unix()})
	must(c.PushAll(ctx, []client.Push{
		{Key: "later", Payload: []byte("1"), At: at, Schedule: "b", Replace: "r", Tags: tags, Phone: phone},
		{Key: "later", Payload: []byte("2"), Delay: time.Hour, Schedule: "c"},
	}))
	for _, s := range all(c.Scheduled(ctx, "later"))[:2] {
		equal(t, "schedule "+s.Schedule, []any{string(s.Payload()), s.At.Unix(), s.Replace, s.Tags, s.Phone}, []any{"1", at.Unix(), "r", tags, phone})
	}
	_, err := c.CancelScheduled(ctx, "later", "")
	equal(t, "an empty name is refused", err != nil, true)
	equal(t, "CancelAllScheduled", must(c.CancelAllScheduled(ctx, "later")), 3)
}

func (c calls) phones() {
	const token, other = "ExponentPushToken[aaaaaaaaaaaaaaaaaaaaaa]", "ExponentPushToken[bbbbbbbbbbbbbbbbbbbbbb]"
	t, ctx, id := c.t, c.ctx, client.PhoneID(token)
	equal(t, "AddPhone", must(c.AddPhone(ctx, "7", client.PhoneAddress{App: "shop", Token: token})).ID, id)
	equal(t, "Phones", all(c.Phones(ctx, "7"))[0].Service, "expo")
	equal(t, "TestPhones", must(c.TestPhones(ctx, "7"))[0].Outcome, "accepted")
	phones := slices.Repeat([]client.UserPhone{{User: "7", App: "unknown", Token: other}}, 1002)
	phones[0].App, phones[1000].App = "shop", "shop"
	done := must(c.ImportPhones(ctx, phones))
	equal(t, "ImportPhones", []int{done.Imported, done.Skipped, done.Refused[999].Index}, []int{1, 1, 1001})
	_, err := c.RemovePhone(ctx, "7", "")
	equal(t, "an empty ID is refused", err != nil, true)
	equal(t, "RemovePhone", must(c.RemovePhone(ctx, "7", id)), true)
	equal(t, "RemoveAllPhones", must(c.RemoveAllPhones(ctx, "7")), 1)
}

// The receipts must go last, because a user who is still subscribed would create new ones.
func TestRemoveFromKeyWaitsUntilAllServersHaveUnsubscribed(t *testing.T) {
	t.Parallel()
	respond := func(body string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) { io.WriteString(w, body) }
	}
	b := newFakeServer(t, respondInOrder(
		respond(`{"error":{"code":100,"message":"these nodes did not answer: n2"}}`), respond(`{"result":{}}`), respond(`{"deleted":2}`),
		respond(`{"error":{"code":102,"message":"unknown channel"}}`)))
	p, _ := newRetryingPublisher(t, client.PublisherConfig{Addr: b.URL})
	equal(t, "after a retry", must(p.RemoveFromKey(t.Context(), "k", "bob")).Deleted, 2)
	_, err := p.RemoveFromKey(t.Context(), "k", "bob")
	equal(t, "error", fmt.Sprint(err), "unsubscribe a user: refused: unknown channel")
	equal(t, "requests", len(b.requests()), 4)
}

func TestListsFetchPagesOnDemandAndEndWithTheError(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	p := newTestPublisher(t, "", func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if r.URL.Query().Has("after") {
			respondError(http.StatusForbidden, "api_key_rights")(w)
		} else {
			io.WriteString(w, `{"messages":[{"id":"1-0"}],"next":"1-0"}`)
		}
	})
	list := p.Messages(t.Context(), "k", client.Range{})
	var got []any
	for m, err := range list {
		got = append(got, m.ID, errors.Is(err, client.ErrAPIKey))
	}
	for m := range list {
		got = append(got, m.ID)
		break
	}
	equal(t, "elements", got, []any{"1-0", false, "", true, "1-0"})
	equal(t, "requests", requests.Load(), 3)
}
