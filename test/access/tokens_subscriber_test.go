package access

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The rejection of a client without a valid token does not reveal whether the key has any tokens.
func TestRejectionHidesWhetherKeyHasTokens(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *testkit.Node) {
		n.RegisterToken("known", "")
		for what, first := range map[string]string{
			"a subscriber":     testkit.EncodeCommand("sub", "KEY", "60", "wrong"),
			"WebSocket":        testkit.WSHandshake("KEY", "&token=wrong"),
			"Redis":            testkit.EncodeCommand("AUTH", "KEY", "wrong") + testkit.EncodeCommand("QUIT"),
			"a stored message": "GET /1/msg/get?k=KEY&m=0&token=wrong HTTP/1.0\r\n\r\n",
		} {
			var answers []string
			for _, key := range []string{"known", "other"} {
				p := testkit.Dial(t, n.Public[0])
				p.Send(strings.ReplaceAll(first, "KEY", key))
				answer, err := io.ReadAll(p.Reader)
				if err != nil {
					t.Fatalf("%s: %v", what, err)
				}
				answers = append(answers, dateHeader.ReplaceAllString(string(answer), ""))
			}
			if answers[0] != answers[1] || answers[0] == "" {
				t.Errorf("%s with a wrong token gets %q for a key that has tokens, and %q for a key that has none", what, answers[0], answers[1])
			}
		}
	})
}

var dateHeader = regexp.MustCompile(`Date: [^\r]*\r\n`)

func TestSubscriberProtocolChecksTokens(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *testkit.Node) {
		good, other := n.RegisterToken("k", ""), n.RegisterToken("other", "")
		tests := []struct{ name, key, token, want string }{
			{"a key that no token was registered for", "unknown", good, "-a\r\n"},
			{"no token", "k", "", "-a\r\n"},
			{"a wrong token", "k", "wrong", "-a\r\n"},
			{"the token of another key", "k", other, "-a\r\n"},
			{"half a token", "k", good[:len(good)/2], "-a\r\n"},
			{"a token too long", "k", strings.Repeat("t", 4000), "-a\r\n"},
		}
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				n := n.WithT(t)
				p := testkit.Dial(t, n.Public[0])
				p.Send(testkit.EncodeCommand("sub", tt.key, "30", tt.token) + "h")
				p.ExpectEnd(tt.want)
				web := n.Upgrade(tt.key, "&token="+tt.token)
				web.ExpectText(tt.want)
				web.ExpectClose(1008)
			})
		}
		p := testkit.Dial(t, n.Public[0])
		// Bytes that arrive during the token check are handled afterwards.
		p.Send(testkit.EncodeCommand("sub", "k", "30", good) + "hh")
		p.Expect("+h\r\n+h\r\n+h\r\n")
		web := n.Upgrade("k", "&ver=1&token="+good)
		web.Send(testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h"))
		web.ExpectText("+h\r\n")
		web.ExpectText("+h\r\n")
		n.Push("k", "1", "?expire=0")
		p.ReadMessage()
		web.ReadMessage()

		n.Subscribe("other", other)
		if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/tokens"), `{"token":"`+good+`"}`); a.Body != `{"closed":2,"revoked":1}` {
			t.Errorf("revoke answered %d %s", a.Status, a.Body)
		}
		p.ExpectEnd("")
		web.ExpectClose(1008)
		p, web = subscribeWithoutReading(n, good)
		p.ExpectEnd("-a\r\n")
		web.ExpectText("-a\r\n")
		web.ExpectClose(1008)
	})
}

// subscribeWithoutReading subscribes to k with token over RESP and over WebSocket, without reading
// the replies.
func subscribeWithoutReading(n *testkit.Node, token string) (*testkit.RawConn, *testkit.WSConn) {
	n.T.Helper()
	p := testkit.Dial(n.T, n.Public[0])
	p.Send(testkit.EncodeCommand("sub", "k", "30", token))
	return p, n.Upgrade("k", "&token="+token)
}
