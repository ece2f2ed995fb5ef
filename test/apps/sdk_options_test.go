package apps

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
)

// A subscription token, the claim subs, the subscribe hook and the server API can each hide a member.
func TestOverrideChangesPresenceOfOneSubscription(t *testing.T) {
	t.Parallel()
	const hide = `"override":{"presence":{"value":false},"join_leave":{"value":false}}`
	backend := startSDKBackend(t, func(sdkHookCall) string { return `{"result":{` + hide + `}}` })
	n := testkit.StartNode(t, append(backend.flags("subscribe"), "--jwt.hmac-secret", testkit.JWTSecret,
		"--namespace", `[{"prefix":"room:","subscribe":"backend","presence":"nobody"}]`)...)
	watcher := testkit.OpenStream(t, n.Admin[0], "/v1/sub/"+presenceRoom+"?join_leave=1")
	connect := func(claims string) *testkit.WireClient {
		return testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, sdkToken(t, claims)))
	}
	connect(fmt.Sprintf(`{"sub":"subs","subs":{%q:{%s}}}`, presenceRoom, hide))
	connect(`{"sub":"hook"}`).Ask("subscribe", `{"channel":%q}`, presenceRoom)
	connect(`{"sub":"token"}`).Ask("subscribe", `{"channel":%q,"token":%q}`, presenceRoom, sdkToken(t, fmt.Sprintf(`{"sub":"token","channel":%q,%s}`, presenceRoom, hide)))
	byAPI := connect(`{"sub":"api"}`)
	expectAPI(n, "/subscribe", fmt.Sprintf(`{"user":"api","channel":%q,%s}`, presenceRoom, hide), apiEmpty)
	byAPI.Next()
	expectAPI(n, "/channels", `{}`, `200 …"num_clients":5…`) // The watcher is a subscriber too.

	// This client neither asks for joins nor has the right to presence.
	forced := testkit.CentrifugeSDKNamed("go-json").Connect(t, testkit.CentrifugeRequest{URL: n.Public[0], Token: signUserJWT(t, "ann")})
	forced.Do(testkit.CentrifugeRequest{
		Do: "subscribe", Channel: presenceRoom,
		Token: sdkToken(t, fmt.Sprintf(`{"sub":"ann","channel":%q,"override":{"force_push_join_leave":{"value":true}}}`, presenceRoom)),
	})
	forced.Next("join", presenceRoom)
	expectPresenceJoin(t, watcher, "ann")
	awaitPresenceCount(n, presenceRoom, 1)
}

func TestFormatParameterSelectsProtobuf(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	ctx := testkit.TimeoutContext(t)
	conn, _, err := websocket.Dial(ctx, "ws://"+n.Public[0]+"/connection/websocket?format=protobuf", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()
	const connect, replyStart = "\x04\x08\x01\x22\x00", "\x08\x01\x2a" // Both have the ID 1.
	if err := conn.Write(ctx, websocket.MessageBinary, []byte(connect)); err != nil {
		t.Fatal(err)
	}
	if kind, reply, err := conn.Read(ctx); kind != websocket.MessageBinary || !bytes.Contains(reply, []byte(replyStart)) {
		t.Errorf("got %q and the error %v, want the result of connect in protobuf", reply, err)
	}
}
