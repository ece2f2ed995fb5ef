package apps

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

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
