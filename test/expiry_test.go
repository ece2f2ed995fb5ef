package test

import (
	"testing"
	"time"
)

// In every protocol, a subscription ends when its token expires, and the client is notified in the
// way that the protocol provides.
func TestSubscriptionEndsWhenTokenExpires(t *testing.T) {
	forEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *node) {
		begun := time.Now()
		token := n.registerToken("k", `{"lifetime":2}`)
		auth := encodeCommand("AUTH", "k", token)
		clients := []struct {
			peer                 *rawConn
			says, answer, ending string
		}{
			{dial(t, n.public[0]), encodeCommand("sub", "k", "60", token), "+h\r\n", "-a\r\n"},
			{dial(t, n.public[0]), auth + encodeCommand("SUBSCRIBE", "k"), "+OK\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nk\r\n:1\r\n", ""},
			{
				dial(t, n.public[0]), auth + encodeCommand("XREAD", "BLOCK", "0", "STREAMS", "k", "$"), "+OK\r\n",
				"-NOPERM this user has no permissions to access one of the keys used as arguments\r\n",
			},
		}
		for _, c := range clients {
			c.peer.send(c.says)
			c.peer.expect(c.answer)
		}
		web := n.subscribeWS("k", "&token="+token)
		for _, c := range clients {
			c.peer.expectEnd(c.ending)
		}
		web.expectText("-a\r\n")
		web.expectClose(1008)
		if took := time.Since(begun); took < 2*time.Second {
			t.Errorf("all ended after %v, want the token's lifetime, 2 s", took)
		} else {
			t.Logf("all ended after %v, with a token of 2 s", took)
		}
		n.expectClosed("token_refused", 4)
		n.expectTokenRejected("k", token, "-a\r\n")
	})
}
