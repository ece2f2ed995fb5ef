package apps

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func unstoredFlags(expire string) []string {
	return []string{"--jwt.hmac-secret", testkit.JWTSecret, "--namespace", fmt.Sprintf(`[{"prefix":"","expire":%q},{"prefix":"cache:","recovery":"cache"}]`, expire)}
}

// recoverFrom subscribes a new client to key, at the position that an earlier subscription got.
// With the flag 2, the client says that it can reload its state.
func recoverFrom(n *testkit.Node, key string, from testkit.WireResult, flag int) (*testkit.WireClient, testkit.WireReply) {
	c := testkit.ConnectWire(n.T, n, "{}")
	return c, c.Ask("subscribe", `{"channel":%q,"recover":true,"offset":%d,"epoch":%q,"flag":%d}`, key, from.Offset, from.Epoch, flag)
}

func TestNamespaceThatStoresNothingNeverRecovers(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, unstoredFlags("0s")...)
	for _, key := range []string{"live", "cache:1"} {
		start := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":%q}`, key).Subscribe
		n.Push(key, `"stored"`, "?expire=60")
		n.Push(key, `"missed"`, "")
		c, r := recoverFrom(n, key, start, 0)
		if r.Error.Code != 0 || r.Subscribe.Recovered {
			t.Fatalf("%s: got %+v, want recovered = false", key, r)
		}
		// SDKs ignore the messages in such an answer, so the stored message must follow it.
		c.ExpectPush(key, `"stored"`)

		token := sdkToken(t, fmt.Sprintf(`{"sub":"7","channels":[%q]}`, key))
		c = testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q,"subs":{%q:{"recover":true,"offset":%d,"epoch":%q}}}`, token, key, start.Offset, start.Epoch))
		if sub, ok := c.Connected.Connect.Subs[key]; !ok || sub.Recovered {
			t.Fatalf("%s on the server side: got %+v, want recovered = false", key, c.Connected)
		}
		c.ExpectPush(key, `"stored"`)
	}
}

func TestClientOfUnstoredKeyReloadsItsStateOnce(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, unstoredFlags("0s")...)
	state := testkit.ConnectWire(t, n, "{}").Ask("history", `{"channel":"live"}`).History
	_, first := recoverFrom(n, "live", state, 2)
	if first.Error.Code != 0 {
		t.Fatalf("with a fresh state, the subscription fails with %d", first.Error.Code)
	}
	if _, again := recoverFrom(n, "live", first.Subscribe, 2); again.Error.Code != 112 {
		t.Errorf("after a reconnect, got %+v, want error 112", again)
	}
}

func TestChangedExpireHidesNoMissedMessage(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, expire := range [][2]string{{"0s", "1h"}, {"1h", "0s"}} {
		n := testkit.StartNode(t, unstoredFlags(expire[0])...)
		start := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"k"}`).Subscribe
		n.Push("k", "1", "")
		n = n.Restart(unstoredFlags(expire[1])...)
		n.Push("k", "2", "")
		_, r := recoverFrom(n, "k", start, 0)
		if r.Error.Code != 0 || r.Subscribe.Recovered {
			t.Errorf("after expire changed from %s to %s, got %+v, want recovered = false", expire[0], expire[1], r)
		}
		_, r = recoverFrom(n, "k", r.Subscribe, 0)
		if r.Subscribe.Recovered != (expire[1] != "0s") {
			t.Errorf("the second recovery with expire = %s has recovered = %v", expire[1], r.Subscribe.Recovered)
		}
	}
}

// As in Centrifugo, a backend uses skip_history for messages that a client can do without.
func TestMessageThatSkipsTheHistoryIsNoGap(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, unstoredFlags("1h")...)
	start := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"k"}`).Subscribe
	expectAPI(n, "/publish", `{"channel":"k","data":"typing","skip_history":true}`, `200 {"result":{}}`)
	if _, r := recoverFrom(n, "k", start, 0); !r.Subscribe.Recovered {
		t.Errorf("got %+v, want recovered = true", r)
	}
}
