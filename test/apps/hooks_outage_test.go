package apps

import (
	"fmt"
	"testing"
	"time"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestFailingRefreshHookDisconnectsNobody(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	backend := startSDKBackend(t, func(sdkHookCall) string { return "<html>" })
	n := testkit.StartNode(t, append(backend.flags("refresh"), "--jwt.hmac-secret", testkit.JWTSecret)...)
	c := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, signUserJWT(t, "42")))
	c.Ask("subscribe", `{"channel":"news"}`)
	expectAPI(n, "/refresh", fmt.Sprintf(`{"user":"42","expire_at":%d}`, time.Now().Unix()+2), apiEmpty)
	testkit.Eventually(t, "the refresh hook has failed", func() bool {
		return n.MetricValue(`gopush_hook_calls_total{hook="refresh",result="bad_answer"}`) > 0
	})
	n.Push("news", "1", "")
	c.ExpectPush("news", "1")
}

func TestHangingHooksDelayNoClientThatNeedsNone(t *testing.T) {
	t.Parallel()
	const waiting = 4 // for each hook; more than max_joining
	hanging := make(chan struct{}, 2*waiting)
	backend := startSDKBackend(t, func(call sdkHookCall) string {
		hanging <- struct{}{}
		<-call.Request.Context().Done()
		return ""
	})
	n := testkit.StartNode(t, append(backend.flags("connect", "subscribe"), "--jwt.hmac-secret", testkit.JWTSecret,
		"--namespace", `[{"prefix":"room:","subscribe":"backend"}]`, "--max-joining", "1", "--joining-wait", "1m", "--loops", "1")...)
	defer n.Kill()
	signedIn := fmt.Sprintf(`{"token":%q}`, signUserJWT(t, "42"))
	for range waiting {
		conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.CloseNow()
		connecting, subscribing := &testkit.WireClient{T: t, Conn: conn}, testkit.ConnectWire(t, n, signedIn)
		connecting.Send(connecting.Command("connect", "{}"))
		subscribing.Send(subscribing.Command("subscribe", `{"channel":"room:1"}`))
		<-hanging
		<-hanging
	}
	c, stream := testkit.ConnectWire(t, n, signedIn), testkit.OpenStream(t, n.Public[0], "/v1/sub/news")
	c.Ask("subscribe", `{"channel":"news"}`)
	c.Ask("subscribe", `{"channel":"room:1","token":%q}`, sdkToken(t, `{"sub":"42","channel":"room:1"}`))
	n.Push("news", "1", "")
	n.Push("room:1", "2", "")
	stream.Expect("news", "1")
	c.ExpectPush("news", "1")
	c.ExpectPush("room:1", "2")
	if failed := n.MetricValue(`gopush_hook_calls_total{hook="connect",result="timeout"}`); failed > 0 {
		t.Errorf("the clients were served only after %v calls of the hook had timed out", failed)
	}
}

// The right to joins and leaves is checked only when the connect hook has named the user.
func TestConnectHookGivesStreamTheRightToJoins(t *testing.T) {
	t.Parallel()
	backend := startSDKBackend(t, func(sdkHookCall) string { return `{"result":{"user":"ann"}}` })
	n := testkit.StartNode(t, append(backend.flags("connect"), "--namespace", `[{"prefix":"room:","subscribe":"everybody","presence":"users"}]`)...)
	expectPresenceJoin(t, testkit.OpenStream(t, n.Public[0], "/v1/sub?key=news&key="+presenceRoom+"&join_leave=1", "Cookie", "session=7"), "ann")
}
