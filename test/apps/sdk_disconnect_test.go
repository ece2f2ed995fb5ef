package apps

import (
	"testing"

	"gopush/internal/testkit"
)

func TestSDKStaysDisconnectedAfterCloseCodeWithoutReason(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, serverAPIFlags...)
	c := testkit.CentrifugeSDKNamed("js-json").Connect(t, testkit.CentrifugeRequest{URL: n.Public[0], Token: signUserJWT(t, "42")})
	c.Next("connected", "")
	expectAPI(n, "/disconnect", `{"user":"42","disconnect":{"code":4501}}`, apiEmpty)
	if got := c.Next("disconnected", ""); got.Code != 4501 {
		t.Errorf("got %s, want the code 4501", got.Line)
	}
}
