package admin

import (
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// If an administrator disconnected the client or revoked its token, /v1/why says who did so and
// why.
func TestWhyOfDisconnectedClient(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token")
	n.SubscribeFrom("127.0.0.2", "kicked", n.RegisterToken("kicked", ""), "")
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/kicked/connections?reason=too+loud"), "")
	n.ExpectClosed("kicked", 1)
	n.ExpectWhy("kicked", n.PushID("kicked", "1", ""), "waiting", `disconnected by "local program", reason: "too loud"`)

	n.SubscribeFrom("127.0.0.2", "revoked", n.RegisterToken("revoked", ""), "")
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/revoked/tokens"), "")
	n.ExpectClosed("kicked", 2)
	n.ExpectWhy("revoked", n.PushID("revoked", "1", ""), "waiting", `its token was revoked by "local program".`)
}
