package test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// centrifugeConnectReply connects as a Centrifuge client from this machine with the given
// connection token, and returns the reply.
func (n *node) centrifugeConnectReply(token string) (answer string) {
	n.t.Helper()
	conn, _, err := websocket.Dial(n.t.Context(), "ws://"+n.public[0]+"/connection/websocket", nil)
	if err != nil {
		n.t.Fatal(err)
	}
	defer conn.CloseNow()
	command, _ := json.Marshal(map[string]any{"id": 1, "connect": map[string]string{"token": token}})
	if err := conn.Write(n.t.Context(), websocket.MessageText, command); err != nil {
		n.t.Fatal(err)
	}
	_, text, err := conn.Read(n.t.Context())
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// A Centrifuge client whose connection token is rejected has not named its keys yet. The answer
// reports as much as the node knows.
func TestWhyOfRefusedConnectionToken(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--jwt.hmac-secret", jwtSecret)
	named := n.pushID("named", `"1"`, "")
	if got := n.centrifugeConnectReply(signCentrifuge(t, jwtSecret, "", -time.Hour, "named")); !strings.Contains(got, "token expired") {
		t.Fatalf("a token that has expired is answered %s", got)
	}
	if past := doHTTP(t, "GET", n.adminURL("/v1/keys/named/connections"), "").body; !strings.Contains(past, `"reason":"token_expired","refused":1`) {
		t.Errorf("the connections of the key are %s, want one that was refused", past)
	}
	n.expectWhy("named", named, "waiting", "No client could subscribe to this key: 1 attempt was refused, the last one because its token had expired", "Give the client a new token")

	alone := n.pushID("alone", `"1"`, "")
	if got := n.centrifugeConnectReply(signCentrifuge(t, otherSecret, "", time.Hour)); !strings.Contains(got, "invalid token") {
		t.Fatalf("a token of somebody else is answered %s", got)
	}
	n.expectWhy("alone", alone, "waiting", "No client has subscribed to this key.", "1 client was refused before it named its keys", "its token was signed with another key or secret", "the same secret")

	p := n.subscribeFrom("127.0.0.1", "known", "", "")
	p.Close()
	other := n.subscribeFrom("127.0.0.2", "other", "", "")
	other.Close()
	eventually(t, "they are gone", func() bool { return len(n.connections("", "").Connections) == 0 })
	known, elsewhere := n.pushID("known", `"1"`, ""), n.pushID("other", `"1"`, "")
	n.centrifugeConnectReply(signCentrifuge(t, jwtSecret, "", -time.Hour))
	n.expectWhy("known", known, "waiting", "a client at its address was refused", "its token had expired")
	if a := n.why("other", elsewhere); strings.Contains(a.Text, "refused") {
		t.Errorf("a client at another address was refused, and the answer is %+v", a)
	}
	n.stop()
	n = startNodeIn(t, n.dir, "--jwt.hmac-secret", jwtSecret)
	n.expectWhy("known", known, "waiting", "a client at its address was refused", "its token had expired")
}

// The answer names the problem with a token as precisely as the node knows it.
func TestWhyOfRefusedToken(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--auth", "token", "--jwt.hmac-secret", jwtSecret, "--rules", "closed=subscribe:nobody")
	for key, tt := range map[string]struct{ token, want, do string }{
		"expired": {signCentrifuge(t, jwtSecret, "expired", -time.Hour), "its token had expired", "Give the client a new token"},
		"missing": {"", "it sent no token", "Make the client send its token"},
		"wrong":   {"x", "its token was wrong, expired or revoked", "Give the client a new token"},
	} {
		n.registerToken(key, "")
		id := n.pushID(key, "1", "")
		p := dialFrom(t, "127.0.0.2", n.public[0])
		p.send(encodeCommand("sub", key, "60", tt.token, "1"))
		p.expectEnd("-a\r\n")
		n.expectWhy(key, id, "waiting", tt.want, tt.do)
	}

	id := n.pushID("closed", `"1"`, "")
	c := centrifugeSDKNamed("js-json").connect(t, centrifugeRequest{URL: n.public[0]})
	c.do(centrifugeRequest{Do: "subscribe", Channel: "closed"})
	n.expectWhy("closed", id, "waiting", "the rules setting does not allow the subscription")
}

// The cause of a refusal can be found before the first message is pushed to the key.
func TestWhyNamesRefusalsOfAnEmptyKey(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--jwt.hmac-secret", jwtSecret)
	connectRawCentrifuge(t, n, signCentrifuge(t, jwtSecret, "", time.Hour)).allowedCommands("$k", signCentrifuge(t, otherSecret, "$k", time.Hour))
	out, errs, _ := runCommand(t, "", "why", "--admin", n.admin[0], "$k")
	if !strings.Contains(out, "refused") || !strings.Contains(out, "sign") {
		t.Errorf("gopush why prints %q and %q, want a refusal because of the signature", out, errs)
	}
}
