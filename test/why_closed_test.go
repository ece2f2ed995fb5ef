package test

import "testing"

// If an administrator disconnected the client, or revoked its token, the answer says who and why.
func TestWhyOfDisconnectedClient(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--auth", "token")
	n.subscribeFrom("127.0.0.2", "kicked", n.registerToken("kicked", ""), "")
	doHTTP(t, "DELETE", n.adminURL("/v1/keys/kicked/connections?reason=too+loud"), "")
	n.expectClosed("kicked", 1)
	n.expectWhy("kicked", n.pushID("kicked", "1", ""), "waiting", `disconnected by "local program", reason: "too loud"`)

	n.subscribeFrom("127.0.0.2", "revoked", n.registerToken("revoked", ""), "")
	doHTTP(t, "DELETE", n.adminURL("/v1/keys/revoked/tokens"), "")
	n.expectClosed("kicked", 2)
	n.expectWhy("revoked", n.pushID("revoked", "1", ""), "waiting", `its token was revoked by "local program".`)
}
