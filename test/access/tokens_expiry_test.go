package access

import (
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// In every protocol, a subscription ends when its token expires, and the client is notified in the
// way that the protocol provides.
func TestSubscriptionEndsWhenTokenExpires(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *testkit.Node) {
		begun := time.Now()
		token := n.RegisterToken("k", `{"lifetime":5}`)
		auth := testkit.EncodeCommand("AUTH", "k", token)
		clients := []struct {
			peer                 *testkit.RawConn
			says, answer, ending string
		}{
			{testkit.Dial(t, n.Public[0]), testkit.EncodeCommand("sub", "k", "60", token), "+h\r\n", "-a\r\n"},
			{testkit.Dial(t, n.Public[0]), auth + testkit.EncodeCommand("SUBSCRIBE", "k"), "+OK\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nk\r\n:1\r\n", ""},
			{
				testkit.Dial(t, n.Public[0]), auth + testkit.EncodeCommand("XREAD", "BLOCK", "0", "STREAMS", "k", "$"), "+OK\r\n",
				"-NOPERM this user has no permissions to access one of the keys used as arguments\r\n",
			},
		}
		for _, c := range clients {
			c.peer.Send(c.says)
			c.peer.Expect(c.answer)
		}
		web := n.SubscribeWS("k", "&token="+token)
		for _, c := range clients {
			c.peer.ExpectEnd(c.ending)
		}
		web.ExpectText("-a\r\n")
		web.ExpectClose(1008)
		if took := time.Since(begun); took < 5*time.Second {
			t.Errorf("all ended after %v, want the token's lifetime, 5 s", took)
		} else {
			t.Logf("all ended after %v, with a token of 5 s", took)
		}
		n.ExpectClosed("token_refused", 4)
		n.ExpectTokenRejected("k", token, "-a\r\n")
	})
}
