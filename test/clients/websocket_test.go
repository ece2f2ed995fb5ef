package clients

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestWebSocketHandshake(t *testing.T) {
	usual := testkit.WSHandshake("k", "")
	tests := []struct{ name, request string }{
		{"as browsers send it", testkit.WSHandshake("k", "", "Origin: http://localhost:3000", "User-Agent: x", "Pragma: no-cache", "Cookie: a=b")},
		{"names and values in other cases", strings.NewReplacer(
			"Upgrade: websocket", "uPGRADE: WebSocket", "Connection: Upgrade", "CONNECTION: upgrade",
			"Sec-WebSocket-Key", "sec-websocket-key").Replace(usual)},
		{"lists of tokens", strings.NewReplacer(
			"Upgrade: websocket", "Upgrade: h2c, websocket", "Connection: Upgrade", "Connection: keep-alive, Upgrade").Replace(usual)},
		{"unknown parameters", testkit.WSHandshake("k", "&x=y&heartbeats=1&callback=f")},
		{"a protocol", testkit.WSHandshake("k", "", "Sec-WebSocket-Protocol: chat, superchat")},
		{"an unknown extension", testkit.WSHandshake("k", "", "Sec-WebSocket-Extensions: x-unknown; a=1")},
		{"bare line feeds", strings.ReplaceAll(usual, "\r\n", "\n")},
	}
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				p := testkit.Dial(t, n.Public[0])
				p.Send(tt.request)
				web := p.ReadUpgrade()
				web.ExpectText("+h\r\n")
				for _, name := range []string{"Sec-WebSocket-Protocol", "Sec-WebSocket-Extensions"} {
					if got := web.Header.Values(name); got != nil {
						t.Errorf("answered with %s: %q, want none", name, got)
					}
				}
			})
		}
	})
}

func TestWebSocketHandshakeInPieces(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		p := testkit.Dial(t, n.Public[0])
		p.SendBytewise(testkit.WSHandshake("k", "") + testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h"))
		web := p.ReadUpgrade()
		web.ExpectText("+h\r\n")
		web.ExpectText("+h\r\n")

		p = testkit.Dial(t, n.Public[0])
		// All of this is one packet.
		p.Send(testkit.WSHandshake("k", "") + strings.Repeat(testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h"), 3))
		web = p.ReadUpgrade()
		for range 4 {
			web.ExpectText("+h\r\n")
		}
	})
}

func TestWebSocketMessages(t *testing.T) {
	const spare = len(`{"msg":"","mid":17000000000000000,"gid":0}`)
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		modern, old := n.SubscribeWS("a k/ž", "&ver=1&token=any"), n.SubscribeWS("a k/ž", "&ver=&token=")
		check := func(payload, wantModern, wantOld string) {
			t.Helper()
			n.Push(url.PathEscape("a k/ž"), payload, "?expire=0")
			got := modern.ReadMessage()
			id := testkit.ParseMessage(t, got).ID
			for got, msg := range map[string]string{got: wantModern, old.ReadMessage(): wantOld} {
				if want := fmt.Sprintf(`{"msg":%s,"mid":%d,"gid":0}`, msg, id); got != want {
					t.Fatalf("got %.200s, want %.200s", got, want)
				}
			}
		}
		check(`{"a" : [1, 2]}`, `{"a":[1,2]}`, `"{\"a\" : [1, 2]}"`)
		check(`not json`, `"not json"`, `"not json"`)
		// These sizes are at the boundaries between the encodings of the frame length.
		for _, size := range []int{125, 126, 127, 65535, 65536, 1 << 20} {
			text := strings.Repeat("x", size-spare)
			check(text, `"`+text+`"`, `"`+text+`"`)
		}
	})
}

// The message "h" is a heartbeat, however it is framed.
func TestWebSocketHeartbeats(t *testing.T) {
	ping := testkit.MaskedFrame(testkit.FinBit|testkit.OpPing, "are you there?")
	tests := []struct {
		name, sent string
		pongs      []string
	}{
		{"text", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h"), nil},
		{"binary", testkit.MaskedFrame(testkit.FinBit|testkit.OpBinary, "h"), nil},
		{"with a line end", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h\r\n"), nil},
		{"fragments", testkit.MaskedFrame(testkit.OpText, "h") + testkit.MaskedFrame(testkit.FinBit|testkit.OpContinuation, ""), nil},
		{"empty fragments", testkit.MaskedFrame(testkit.OpText, "") + testkit.MaskedFrame(testkit.OpContinuation, "") + testkit.MaskedFrame(testkit.OpContinuation, "h") + testkit.MaskedFrame(testkit.FinBit|testkit.OpContinuation, ""), nil},
		{"a ping between fragments", testkit.MaskedFrame(testkit.OpText, "") + ping + testkit.MaskedFrame(testkit.FinBit|testkit.OpContinuation, "h"), []string{"are you there?"}},
		{"pings around it", testkit.MaskedFrame(testkit.FinBit|testkit.OpPing, "") + testkit.MaskedFrame(testkit.FinBit|testkit.OpPing, strings.Repeat("x", 125)) + testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h"), []string{"", strings.Repeat("x", 125)}},
		{"a pong that nobody asked for", testkit.MaskedFrame(testkit.FinBit|testkit.OpPong, "x") + testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h"), nil},
	}
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		web := n.SubscribeWS("k", "")
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				web := web.WithT(t)
				web.Send(tt.sent)
				for _, pong := range tt.pongs {
					web.ExpectFrame(testkit.FinBit|testkit.OpPong, pong)
				}
				web.ExpectText("+h\r\n")
				web.SendBytewise(tt.sent)
				for _, pong := range tt.pongs {
					web.ExpectFrame(testkit.FinBit|testkit.OpPong, pong)
				}
				web.ExpectText("+h\r\n")
			})
		}
	})
}

// The node answers a Close frame with the same code and closes the connection. It ignores any later
// frames.
func TestWebSocketCloseHandshake(t *testing.T) {
	tests := []struct {
		name, sent string
		code       int
	}{
		{"normal", testkit.CloseFrame(1000, "bye"), 1000},
		{"going away", testkit.CloseFrame(1001, ""), 1001},
		{"service restart", testkit.CloseFrame(1012, ""), 1012},
		{"a code of libraries", testkit.CloseFrame(3000, ""), 3000},
		{"a code of applications, with the longest reason", testkit.CloseFrame(4999, strings.Repeat("é", 61)+"x"), 4999},
		{"no code", testkit.MaskedFrame(testkit.FinBit|testkit.OpClose, ""), 1000},
		{"frames after it", testkit.CloseFrame(1000, "") + testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h") + testkit.UnmaskedFrame(testkit.FinBit|testkit.OpText, "x"), 1000},
		{"between fragments", testkit.MaskedFrame(testkit.OpText, "h") + testkit.CloseFrame(1001, ""), 1001},
	}
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				n := n.WithT(t)
				before := n.ClosedCount("peer_closed")
				web := n.SubscribeWS("k", "")
				web.Send(tt.sent)
				web.ExpectClose(tt.code)
				web.Close()
				n.ExpectClosed("peer_closed", before+1)
			})
		}
	})
}

// When the node closes a WebSocket, the close code tells the client why.
func TestWebSocketIsClosedWithACode(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		kicked, other := n.SubscribeWS("kicked", ""), n.SubscribeWS("other", "")
		if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/kicked/connections"), ""); a.Body != `{"closed":1}` {
			t.Errorf("kick answered %d %s", a.Status, a.Body)
		}
		kicked.ExpectClose(1008)
		kicked.Close()
		resp := n.Subscribe("other")
		done := make(chan error, 1)
		go func() { done <- n.Terminate() }()
		other.ExpectClose(1001)
		resp.ExpectEnd("")
		other.Close()
		resp.Close()
		if err := <-done; err != nil {
			t.Errorf("the node ended with %v", err)
		}
	})
}
