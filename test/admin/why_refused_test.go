package admin

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// When a Centrifuge client's connection token is rejected, the client has not yet said which keys
// it wants. /v1/why still reports as much as the node knows about the rejection.
func TestWhyOfRefusedConnectionToken(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret)
	named := n.PushID("named", `"1"`, "")
	if got := n.CentrifugeConnectReply(testkit.SignCentrifuge(t, testkit.JWTSecret, "", -time.Hour, "named")); !strings.Contains(got, "token expired") {
		t.Fatalf("a token that has expired is answered %s", got)
	}
	if past := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/named/connections"), "").Body; !strings.Contains(past, `"reason":"token_expired","refused":1`) {
		t.Errorf("the connections of the key are %s, want one that was refused", past)
	}
	n.ExpectWhy("named", named, "waiting", "No client could subscribe to this key: 1 attempt was refused, the last one because its token had expired", "Give the client a new token")

	alone := n.PushID("alone", `"1"`, "")
	if got := n.CentrifugeConnectReply(testkit.SignCentrifuge(t, testkit.OtherSecret, "", time.Hour)); !strings.Contains(got, "invalid token") {
		t.Fatalf("a token with the wrong signature is answered %s", got)
	}
	n.ExpectWhy("alone", alone, "waiting", "No client has subscribed to this key.", "1 client was refused before it named its keys", "its token was signed with another key or secret", "the same secret")

	p := n.SubscribeFrom("127.0.0.1", "known", "", "")
	p.Close()
	other := n.SubscribeFrom("127.0.0.2", "other", "", "")
	other.Close()
	testkit.Eventually(t, "the clients have disconnected", func() bool { return len(n.Connections("", "").Connections) == 0 })
	known, otherKeyID := n.PushID("known", `"1"`, ""), n.PushID("other", `"1"`, "")
	n.CentrifugeConnectReply(testkit.SignCentrifuge(t, testkit.JWTSecret, "", -time.Hour))
	n.ExpectWhy("known", known, "waiting", "a client at its address was refused", "its token had expired")
	if a := n.Why("other", otherKeyID); strings.Contains(a.Text, "refused") {
		t.Errorf("a client at another address was refused, and the answer is %+v", a)
	}
	n.Stop()
	n = testkit.StartNodeIn(t, n.Dir, "--jwt.hmac-secret", testkit.JWTSecret)
	n.ExpectWhy("known", known, "waiting", "a client at its address was refused", "its token had expired")
}

// /v1/why says what was wrong with a rejected token, as precisely as the node knows it.
func TestWhyOfRefusedToken(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token", "--jwt.hmac-secret", testkit.JWTSecret, "--rules", "closed=subscribe:nobody")
	for key, tt := range map[string]struct{ token, want, do string }{
		"expired": {testkit.SignCentrifuge(t, testkit.JWTSecret, "expired", -time.Hour), "its token had expired", "Give the client a new token"},
		"missing": {"", "it sent no token", "Make the client send its token"},
		"wrong":   {"x", "its token was wrong, expired or revoked", "Give the client a new token"},
	} {
		n.RegisterToken(key, "")
		id := n.PushID(key, "1", "")
		p := testkit.DialFrom(t, "127.0.0.2", n.Public[0])
		p.Send(testkit.EncodeCommand("sub", key, "60", tt.token, "1"))
		p.ExpectEnd("-a\r\n")
		n.ExpectWhy(key, id, "waiting", tt.want, tt.do)
	}

	id := n.PushID("closed", `"1"`, "")
	c := testkit.CentrifugeSDKNamed("js-json").Connect(t, testkit.CentrifugeRequest{URL: n.Public[0]})
	c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: "closed"})
	n.ExpectWhy("closed", id, "waiting", "the rules setting does not allow the subscription")
}

// /v1/why explains refused subscriptions even if no message has been pushed to the key yet.
func TestWhyNamesRefusalsOfAnEmptyKey(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret)
	testkit.ConnectRawCentrifuge(t, n, testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)).AllowedCommands("$k", testkit.SignCentrifuge(t, testkit.OtherSecret, "$k", time.Hour))
	out, errs, _ := testkit.RunCommand(t, "", "why", "--admin", n.Admin[0], "$k")
	if !strings.Contains(out, "refused") || !strings.Contains(out, "sign") {
		t.Errorf("gopush why prints %q and %q, want a refusal because of the signature", out, errs)
	}
}
