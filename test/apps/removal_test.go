package apps

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const backendRooms = `[{"prefix":"room:","subscribe":"backend"}]`

// roomBackend is a backend whose hooks admit bob to room:1 until he is removed.
type roomBackend struct {
	*testkit.Node
	isRemoved atomic.Bool
	// If isSlow is set, a hook decides, sends on asked, and answers when release is closed.
	isSlow         atomic.Bool
	asked, release chan struct{}
}

func startRoomBackend(t *testing.T, flags ...string) *roomBackend {
	b := &roomBackend{asked: make(chan struct{}, 10), release: make(chan struct{})}
	backend := startSDKBackend(t, func(call sdkHookCall) string {
		isRemoved := b.isRemoved.Load()
		if b.isSlow.Load() {
			b.asked <- struct{}{}
			select {
			case <-b.release:
			case <-call.Request.Context().Done():
			}
		}
		switch {
		case isRemoved:
			return `{"error":{"code":403,"message":"not a member"}}`
		case call.Hook == "connect":
			return `{"result":{"user":"bob","channels":["room:1"]}}`
		}
		return `{"result":{}}`
	})
	flags = append(flags, backend.flags("connect", "subscribe")...)
	b.Node = testkit.StartNode(t, userNodeFlags(append(flags, "--namespace", backendRooms)...)...)
	return b
}

// removalRequests has the requests with which a backend removes bob from room:1.
var removalRequests = map[string]struct{ method, path, body string }{
	"unsubscribe":               {"POST", "/api/unsubscribe", `{"user":"bob","channel":"room:1"}`},
	"unsubscribe from all keys": {"POST", "/api/unsubscribe", `{"user":"bob"}`},
	"close the key":             {"DELETE", "/v1/keys/room:1/connections", ""},
}

// remove removes bob with one of removalRequests, and then pushes the message "secret".
func (b *roomBackend) remove(how string) {
	b.T.Helper()
	b.isRemoved.Store(true)
	r := removalRequests[how]
	if a := testkit.DoHTTP(b.T, r.method, b.AdminURL(r.path), r.body); a.Status != http.StatusOK || strings.Contains(a.Body, "error") {
		b.T.Fatalf("%s %s: %d %s", r.method, r.path, a.Status, a.Body)
	}
	b.Push("room:1", `"secret"`, "")
}

func (b *roomBackend) dialRedis() *testkit.RawConn {
	c := b.DialPublic()
	c.Send(testkit.EncodeCommand("AUTH", signUserJWT(b.T, "bob")))
	c.Expect("+OK\r\n")
	return c
}

func (b *roomBackend) connectWire() *testkit.WireClient {
	return testkit.ConnectWire(b.T, b.Node, fmt.Sprintf(`{"token":%q}`, signUserJWT(b.T, "bob")))
}

func forEachRemoval(t *testing.T, test func(t *testing.T, b *roomBackend, how string)) {
	t.Parallel()
	for how := range removalRequests {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			test(t, startRoomBackend(t), how)
		})
	}
}

func TestRemovedMemberCannotReadOnAnOpenRedisConnection(t *testing.T) {
	forEachRemoval(t, func(t *testing.T, b *roomBackend, how string) {
		idle, blocked, sharded := b.dialRedis(), b.dialRedis(), b.dialRedis()
		idle.Send(testkit.EncodeCommand("XLEN", "room:1"))
		idle.Expect(":0\r\n")
		sharded.Send(testkit.EncodeCommand("SSUBSCRIBE", "room:1"))
		sharded.Expect("*3\r\n$10\r\nssubscribe\r\n$6\r\nroom:1\r\n:1\r\n")
		blocked.Send(testkit.EncodeCommand("XREAD", "BLOCK", "0", "STREAMS", "room:1", "0"))
		testkit.Eventually(t, "the read blocks", func() bool { return strings.Contains(b.AskRedis("INFO", "clients"), "blocked_clients:1") })
		b.remove(how)

		idle.Send(testkit.EncodeCommand("XREAD", "STREAMS", "room:1", "0"))
		idle.ExpectMatch("^-NOPERM", 1)
		for name, c := range map[string]*testkit.RawConn{"XREAD BLOCK": blocked, "SSUBSCRIBE": sharded} {
			c.TrySend(testkit.EncodeCommand("QUIT"))
			if got := c.ReadRest(); strings.Contains(got, "secret") {
				t.Errorf("%s got %q after the removal", name, got)
			}
		}
	})
}

func TestPermissionFromBeforeARemovalIsNotUsed(t *testing.T) {
	testenv.Slow(t)
	forEachRemoval(t, func(t *testing.T, b *roomBackend, how string) {
		redis, subscriber, reader := b.dialRedis(), b.connectWire(), b.connectWire()
		b.isSlow.Store(true)
		redis.Send(testkit.EncodeCommand("XRANGE", "room:1", "-", "+"))
		subscriber.Send(subscriber.Command("subscribe", `{"channel":"room:1"}`))
		reader.Send(reader.Command("history", `{"channel":"room:1","limit":10}`))
		stream, connecting := b.DialPublic(), b.DialPublic()
		stream.Send("GET /v1/sub/room:1?after=0&token=" + signUserJWT(t, "bob") + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
		const connect = `{"id":1,"connect":{}}`
		connecting.Send(fmt.Sprintf("POST /connection/http_stream HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(connect), connect))
		for range 5 {
			<-b.asked
		}
		b.remove(how)
		close(b.release)

		redis.ExpectMatch("^-TRYAGAIN", 1)
		stream.ExpectMatch("^HTTP/1.1 503", 1)
		for _, c := range []*testkit.WireClient{subscriber, reader} {
			if got := c.Next(); !got.Error.Temporary {
				t.Errorf("a Centrifuge client got %+v, want a temporary error", got)
			}
		}
		connecting.ExpectMatchAndEnd(`\r\n\r\n{"push":{"disconnect":{"code":3000,"reason":"auth_failed"}}}\n$`)
	})
}

// A removal concerns only the requests that began before it.
func TestMemberCanReturnAfterARemoval(t *testing.T) {
	testenv.Slow(t)
	forEachRemoval(t, func(t *testing.T, b *roomBackend, how string) {
		b.remove(how)
		b.isRemoved.Store(false)

		token := signUserJWT(t, "bob")
		inURL := testkit.OpenStream(t, b.Public[0], "/v1/sub/room:1?after=0&token="+token)
		inHeader := testkit.OpenStream(t, b.Public[0], "/v1/sub/room:1?after=0", "Authorization", "Bearer "+token)
		for _, stream := range []*testkit.HTTPStream{inURL, inHeader} {
			stream.Expect("room:1", `"secret"`)
		}
		redis := b.dialRedis()
		redis.Send(testkit.EncodeCommand("XLEN", "room:1"))
		redis.Expect(":1\r\n")
		if got := b.connectWire().Ask("subscribe", `{"channel":"room:1"}`); got.Error.Code != 0 {
			t.Errorf("a Centrifuge client got %+v, want a subscription", got)
		}
	})
}

// A client cannot put off the end of its access by keeping a request in progress.
func TestAccessEndsWhileARequestIsInProgress(t *testing.T) {
	t.Parallel()
	b := startRoomBackend(t)
	unsubscribed, banned := b.connectWire(), b.connectWire()
	unsubscribed.Ask("subscribe", `{"channel":"room:1"}`)
	banned.Ask("subscribe", `{"channel":"room:2"}`)
	b.isSlow.Store(true)
	for _, c := range []*testkit.WireClient{unsubscribed, banned} {
		c.Send(c.Command("history", `{"channel":"room:3"}`))
		<-b.asked
	}

	b.remove("unsubscribe")
	if got := unsubscribed.Next(); got.Push.Unsubscribe == nil || got.Push.Unsubscribe.Code != 2000 {
		t.Errorf("after the unsubscribe, the client got %+v, want the code 2000", got)
	}
	if a := testkit.DoHTTP(t, "DELETE", b.AdminURL("/v1/users/bob/tokens"), ""); a.Status != http.StatusOK {
		t.Fatalf("ban: %d %s", a.Status, a.Body)
	}
	b.Push("room:2", `"secret"`, "")
	if got := banned.Next(); got.CloseCode != 3503 {
		t.Errorf("after the ban, the client got %+v, want the close code 3503", got)
	}
}

// The backend's subscription waits behind a request of the client, and is overtaken by the removal.
func TestRemovalCancelsAWaitingSubscriptionOfTheBackend(t *testing.T) {
	testenv.Slow(t)
	forEachRemoval(t, func(t *testing.T, b *roomBackend, how string) {
		c := b.connectWire()
		b.isSlow.Store(true)
		c.Send(c.Command("history", `{"channel":"room:3"}`))
		<-b.asked
		expectAPI(b.Node, "/subscribe", `{"user":"bob","channel":"room:1"}`, apiEmpty)
		b.remove(how)
		close(b.release)

		expectAPI(b.Node, "/subscribe", `{"user":"bob","channel":"room:2"}`, apiEmpty)
		got := c.Next()
		if got.ID != 0 { // This is the answer to the client's request.
			got = c.Next()
		}
		if got.Push.Channel != "room:2" {
			t.Errorf("the client got a push for %q, want only the subscription to room:2", got.Push.Channel)
		}
	})
}

func TestRemovalLeavesAReadOfAnotherKeyAlone(t *testing.T) {
	t.Parallel()
	store := testkit.NewFaultProxy(t, testkit.StartStore(t).Addr)
	b := startRoomBackend(t, testkit.PatientFlags("--store", "redis", "--redis.address", store.Addr())...)
	redis := b.dialRedis()
	redis.Send(testkit.EncodeCommand("XLEN", "room:2"))
	redis.Expect(":0\r\n")
	store.Hold()
	// The answer to the first command of a write shows that the node has read the second.
	redis.Send(testkit.EncodeCommand("PING") + testkit.EncodeCommand("XRANGE", "room:2", "-", "+"))
	redis.Expect("+PONG\r\n")
	expectAPI(b.Node, "/unsubscribe", removalRequests["unsubscribe"].body, apiEmpty)
	store.Release()
	redis.Expect("*0\r\n")
}

func TestRemovalEndsAReadThatWaitsForTheStore(t *testing.T) {
	t.Parallel()
	store := testkit.NewFaultProxy(t, testkit.StartStore(t).Addr)
	flags := testkit.PatientFlags("--store", "redis", "--redis.address", store.Addr())
	b := startRoomBackend(t, flags...)
	redis, wire := b.dialRedis(), b.connectWire()
	b.Push("room:1", "1", "")
	redis.Send(testkit.EncodeCommand("XLEN", "room:1"))
	redis.Expect(":1\r\n")
	wire.Ask("subscribe", `{"channel":"room:1"}`)
	store.Hold()
	// The answer to the first command of a write shows that the node has read the second.
	redis.Send(testkit.EncodeCommand("PING") + testkit.EncodeCommand("XRANGE", "room:1", "-", "+"))
	redis.Expect("+PONG\r\n")
	wire.Send(wire.Command("unsubscribe", `{"channel":"other"}`) + wire.Command("history", `{"channel":"room:1","limit":10}`))
	wire.Next()
	const allowed = `gopush_hook_calls_total{hook="subscribe",result="ok"}`
	legacy, before := b.DialPublic(), b.MetricValue(allowed)
	legacy.Send("GET /1/msg/get?k=room:1&m=0&token=" + signUserJWT(t, "bob") + " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
	testkit.Eventually(t, "the hook has allowed /1/msg/get", func() bool { return b.MetricValue(allowed) > before })

	b.isRemoved.Store(true)
	expectAPI(b.Node, "/unsubscribe", removalRequests["unsubscribe"].body, apiEmpty)
	store.Release()
	redis.ExpectEnd("")
	legacy.ExpectMatchAndEnd(`\{"ret":[1-9]`)
	if notice, answer := wire.Next(), wire.Next(); notice.Push.Unsubscribe == nil || answer.Error.Code == 0 {
		t.Errorf("the Centrifuge client got %+v and %+v, want an unsubscribe and an error", notice, answer)
	}
}
