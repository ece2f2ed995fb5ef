package apps

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
)

// A client's publication names its sender: live, in the history, and after a recovery. The user
// also gets a personal key, and sees itself in the presence and in a join.
func TestSDKsShowSenderAndPersonalKey(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token", "--jwt.hmac-secret", testkit.JWTSecret, "--personal-key-prefix", "personal:#",
		"--namespace", `[{"prefix":"chat:","publish":"token","presence":"token"},{"prefix":"chat:typing:","expire":"0s"}]`)
	forEachSDKTransport(t, func(t *testing.T, tr sdkTransport, name string) {
		user, room, typing := name+" \"é\"", "chat:"+name, "chat:typing:"+name
		c := tr.connect(t, n, testkit.CentrifugeRequest{Token: sdkToken(t, fmt.Sprintf(`{"sub":%q,"info":{"name":"Ann"},"subs":{%q:{"info":2,"data":3}}}`, user, typing))})
		want := testkit.CentrifugeInfo{User: user, Client: c.Next("connected", "").Client, ConnInfo: `{"name":"Ann"}`, ChanInfo: `{"role":"host"}`}
		if got := c.Ask(testkit.CentrifugeRequest{Do: "presence", Channel: room}); got.Code != testkit.CentrifugeNotPermitted {
			t.Errorf("presence without a subscription: %s", got.Line)
		}
		c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: room, JoinLeave: true, Token: sdkToken(t, fmt.Sprintf(`{"sub":%q,"channel":%q,"info":{"role":"host"}}`, user, room))})
		start := c.Next("subscribed", room).CentrifugePosition
		if got := c.Next("join", room); got.Info != want {
			t.Errorf("join: %s, want %+v", got.Line, want)
		}
		if got := c.Ask(testkit.CentrifugeRequest{Do: "presence", Channel: room}); len(got.Clients) != 1 || got.Clients[want.Client] != want {
			t.Errorf("presence: %s, want %+v", got.Line, want)
		}
		if got := c.Ask(testkit.CentrifugeRequest{Do: "presence_stats", Channel: room}); got.NumClients != 1 || got.NumUsers != 1 {
			t.Errorf("presence_stats: %s", got.Line)
		}

		c.Ask(testkit.CentrifugeRequest{Do: "publish", Channel: room, Data: "1"})
		if got := c.ExpectMessages(room, "1"); len(got) == 1 && got[0].Info != want {
			t.Errorf("live: %s, want the sender %+v", got[0].Line, want)
		}
		if got := c.Ask(testkit.CentrifugeRequest{Do: "history", Channel: room, Limit: -1}); len(got.Publications) != 1 || got.Publications[0].Info != want {
			t.Errorf("history: %s, want the sender %+v", got.Line, want)
		}
		other := tr.connect(t, n, testkit.CentrifugeRequest{})
		other.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: room, Since: &start, Token: sdkToken(t, fmt.Sprintf(`{"channel":%q}`, room))})
		if got := other.ExpectMessages(room, "1"); len(got) == 1 && got[0].Info != want {
			t.Errorf("recovery: %s, want the sender %+v", got[0].Line, want)
		}

		c.Ask(testkit.CentrifugeRequest{Do: "publish", Channel: typing, Data: "1"})
		if got := c.ExpectMessages(typing, "1"); len(got) == 1 && got[0].Info.ChanInfo != "2" {
			t.Errorf("%s, want the info from the claim subs", got[0].Line)
		}
		if got := c.Ask(testkit.CentrifugeRequest{Do: "history", Channel: typing, Limit: -1}); got.Code != 0 || len(got.Publications) != 0 {
			t.Errorf("the history of a namespace that stores nothing: %s", got.Line)
		}
		c.AwaitSubscribed("personal:#"+user, 1)
		if got := other.EventsOf("subscribed", "personal:#"); len(got) > 0 {
			t.Errorf("an anonymous client got a personal key: %s", got[0].Line)
		}
	})
}

func TestPersonalKeyIsRecovered(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token", "--jwt.hmac-secret", testkit.JWTSecret, "--personal-key-prefix", "#")
	token := sdkToken(t, `{"sub":"42"}`)
	start, ok := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, token)).Connected.Connect.Subs["#42"]
	if !ok {
		t.Fatal("the user is not subscribed to #42")
	}
	if err := n.TryPush("%2342", "1", ""); err != nil {
		t.Fatal(err)
	}
	c := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q,"subs":{"#42":{"recover":true,"epoch":"g","offset":%d}}}`, token, start.Offset))
	if got := c.Connected.Connect.Subs["#42"]; !got.Recovered || len(got.Publications) != 1 {
		t.Errorf("after a reconnect: %+v, want the missed message", got)
	}
	if got := c.Ask("subscribe", `{"channel":"#43"}`); got.Error.Code != testkit.CentrifugeNotPermitted {
		t.Errorf("subscribe to the key of another user: %+v", got)
	}
}

// A client that comes from another server, or that can reload its state, gets the newest message of
// a cache namespace like any other client.
func TestCacheRecoveryAcceptsAnyPosition(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", `[{"prefix":"price:","recovery":"cache"}]`)
	testkit.NewCentrifugeServer("gopush", n).PushAll(t, "price:a", "1", "2")
	c := testkit.ConnectWire(t, n, "{}")
	got := c.Ask("subscribe", `{"channel":"price:a","recover":true,"epoch":"other","offset":7,"flag":2}`).Subscribe
	if !got.Recovered || len(got.Publications) != 1 || string(got.Publications[0].Data) != "2" {
		t.Errorf("got %+v, want only the newest message", got)
	}
	if got := c.Ask("subscribe", `{"channel":"price:empty","recover":true,"flag":2}`); got.Error.Code != 0 || got.Subscribe.Recovered {
		t.Errorf("an empty key: %+v, want a subscription that is not recovered", got)
	}
}
