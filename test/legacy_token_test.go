package test

import (
	"encoding/json"
	"io"
	"regexp"
	"strings"
	"testing"
)

// registerToken registers a token for key and returns it.
func (n *node) registerToken(key, body string) string {
	n.t.Helper()
	a := doHTTP(n.t, "POST", n.adminURL("/v1/keys/"+key+"/tokens"), body)
	var got struct{ Token string }
	if err := json.Unmarshal([]byte(a.body), &got); err != nil || got.Token == "" {
		n.t.Fatalf("register a token of %s: %d %s", key, a.status, a.body)
	}
	return got.Token
}

// A client without a token does not learn whether a key has one.
func TestRejectionHidesWhetherKeyHasTokens(t *testing.T) {
	forEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *node) {
		n.registerToken("known", "")
		for what, first := range map[string]string{
			"a subscriber":     encodeCommand("sub", "KEY", "60", "wrong"),
			"WebSocket":        wsHandshake("KEY", "&token=wrong"),
			"Redis":            encodeCommand("AUTH", "KEY", "wrong") + encodeCommand("QUIT"),
			"a stored message": "GET /1/msg/get?k=KEY&m=0&token=wrong HTTP/1.0\r\n\r\n",
		} {
			var answers []string
			for _, key := range []string{"known", "other"} {
				p := dial(t, n.public[0])
				p.send(strings.ReplaceAll(first, "KEY", key))
				answer, err := io.ReadAll(p.reader)
				if err != nil {
					t.Fatalf("%s: %v", what, err)
				}
				answers = append(answers, dateHeader.ReplaceAllString(string(answer), ""))
			}
			if answers[0] != answers[1] || answers[0] == "" {
				t.Errorf("%s with a wrong token hears %q of a key that has tokens, and %q of one that has none", what, answers[0], answers[1])
			}
		}
	})
}

var dateHeader = regexp.MustCompile(`Date: [^\r]*\r\n`)

func TestSubscriberProtocolChecksTokens(t *testing.T) {
	forEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *node) {
		good, other := n.registerToken("k", ""), n.registerToken("other", "")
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
				n := n.withT(t)
				p := dial(t, n.public[0])
				p.send(encodeCommand("sub", tt.key, "30", tt.token) + "h")
				p.expectEnd(tt.want)
				web := n.upgrade(tt.key, "&token="+tt.token)
				web.expectText(tt.want)
				web.expectClose(1008)
			})
		}
		p := dial(t, n.public[0])
		// Bytes that arrive during the token check are handled afterwards.
		p.send(encodeCommand("sub", "k", "30", good) + "hh")
		p.expect("+h\r\n+h\r\n+h\r\n")
		web := n.upgrade("k", "&ver=1&token="+good)
		web.send(maskedFrame(finBit|opText, "h"))
		web.expectText("+h\r\n")
		web.expectText("+h\r\n")
		n.push("k", "1", "?expire=0")
		p.readMessage()
		web.readMessage()

		n.subscribe("other", other)
		if a := doHTTP(t, "DELETE", n.adminURL("/v1/keys/k/tokens"), `{"token":"`+good+`"}`); a.body != `{"closed":2,"revoked":1}` {
			t.Errorf("revoke answered %d %s", a.status, a.body)
		}
		p.expectEnd("")
		web.expectClose(1008)
		p, web = subscribeWithoutReading(n, good)
		p.expectEnd("-a\r\n")
		web.expectText("-a\r\n")
		web.expectClose(1008)
	})
}

// subscribeWithoutReading subscribes to k with token over RESP and over WebSocket, without reading
// the replies.
func subscribeWithoutReading(n *node, token string) (*rawConn, *wsConn) {
	n.t.Helper()
	p := dial(n.t, n.public[0])
	p.send(encodeCommand("sub", "k", "30", token))
	return p, n.upgrade("k", "&token="+token)
}
