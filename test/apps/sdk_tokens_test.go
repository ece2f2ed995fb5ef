package apps

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestRegisteredTokenNamesTheUserOfACentrifugeClient(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, serverAPIFlags...)
	token := n.RegisterToken("room:1", `{"user":"42"}`)
	c := testkit.ConnectWire(t, n, "{}")
	if got := c.Ask("subscribe", `{"channel":"room:2","token":%q}`, token); got.Error.Code != testkit.CentrifugeNotPermitted {
		t.Errorf("subscribe with the token of another key: %+v", got)
	}
	if got := c.Ask("subscribe", `{"channel":"room:1","token":%q}`, token); got.Error.Code != 0 {
		t.Fatalf("subscribe with the token of the key: %+v", got)
	}
	expectAPI(n, "/presence", `{"channel":"room:1"}`, `200 …"user":"42"…`)
	if got := c.Ask("presence", `{"channel":"room:1"}`); got.Error.Code != 0 {
		t.Errorf("the client lacks the rights of a user in the token's key: %+v", got)
	}
	for _, command := range []string{"subscribe", "history", "publish"} {
		if got := c.Ask(command, `{"channel":"room:2","data":{}}`); got.Error.Code != testkit.CentrifugeNotPermitted {
			t.Errorf("the token for one key allows %s in another: %+v", command, got)
		}
	}
	refreshing := testkit.ConnectWire(t, n, "{}")
	refreshing.Ask("subscribe", `{"channel":"k","token":%q}`, n.RegisterToken("k", ""))
	refreshing.Ask("sub_refresh", `{"channel":"k","token":%q}`, n.RegisterToken("k", `{"user":"42"}`))
	if got := refreshing.Ask("subscribe", `{"channel":"room:2"}`); got.Error.Code != testkit.CentrifugeNotPermitted {
		t.Errorf("a refreshed token for one key opens another: %+v", got)
	}
	if got := c.Ask("subscribe", `{"channel":"room:2","token":%q}`, n.RegisterToken("room:2", `{"user":"7"}`)); got.Error.Code != testkit.CentrifugeNotPermitted {
		t.Errorf("subscribe with the token of a second user: %+v", got)
	}
}

func TestLargeInfoConnectsButCannotPublish(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, serverAPIFlags...)
	c := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, sdkToken(t, `{"sub":"42","info":"`+strings.Repeat("x", 66_000)+`"}`)))
	if got := c.Ask("subscribe", `{"channel":"room:1"}`); got.Error.Code != 0 {
		t.Errorf("subscribe: %+v", got)
	}
	if got := c.Ask("publish", `{"channel":"room:1","data":1}`).Error; got.Code != 107 || !strings.Contains(got.Message, "info") || !strings.Contains(got.Message, "65536") {
		t.Errorf("publish: %+v, want an error that names info and the limit", got)
	}
}

func TestSDKOfRevokedUserStaysDisconnected(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, serverAPIFlags...)
	sdk, r := testkit.CentrifugeSDKNamed("js-json"), testkit.CentrifugeRequest{URL: n.Public[0], Token: signUserJWT(t, "42")}
	c := sdk.Connect(t, r)
	c.Next("connected", "")
	testkit.DoHTTP(t, "DELETE", n.AdminURL(userPath("42", "/tokens")), "")
	if got := c.Next("disconnected", ""); got.Code != 3503 {
		t.Errorf("the open connection got %s, want the code 3503", got.Line)
	}
	if got := sdk.Connect(t, r).Next("disconnected", ""); got.Code != 3500 {
		t.Errorf("a new connection got %s, want the code 3500", got.Line)
	}
}
