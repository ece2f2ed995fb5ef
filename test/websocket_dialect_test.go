package test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func TestWebSocketHandshake(t *testing.T) {
	usual := wsHandshake("k", "")
	tests := []struct{ name, request string }{
		{"as browsers send it", wsHandshake("k", "", "Origin: http://localhost:3000", "User-Agent: x", "Pragma: no-cache", "Cookie: a=b")},
		{"names and values in other cases", strings.NewReplacer(
			"Upgrade: websocket", "uPGRADE: WebSocket", "Connection: Upgrade", "CONNECTION: upgrade",
			"Sec-WebSocket-Key", "sec-websocket-key").Replace(usual)},
		{"lists of tokens", strings.NewReplacer(
			"Upgrade: websocket", "Upgrade: h2c, websocket", "Connection: Upgrade", "Connection: keep-alive, Upgrade").Replace(usual)},
		{"unknown parameters", wsHandshake("k", "&x=y&heartbeats=1&callback=f")},
		{"a protocol", wsHandshake("k", "", "Sec-WebSocket-Protocol: chat, superchat")},
		{"an unknown extension", wsHandshake("k", "", "Sec-WebSocket-Extensions: x-unknown; a=1")},
		{"bare line feeds", strings.ReplaceAll(usual, "\r\n", "\n")},
	}
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				p := dial(t, n.public[0])
				p.send(tt.request)
				web := p.readUpgrade()
				web.expectText("+h\r\n")
				for _, name := range []string{"Sec-WebSocket-Protocol", "Sec-WebSocket-Extensions"} {
					if got := web.header.Values(name); got != nil {
						t.Errorf("answered with %s: %q, want none", name, got)
					}
				}
			})
		}
	})
}

func TestWebSocketHandshakeInPieces(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		p := dial(t, n.public[0])
		p.sendBytewise(wsHandshake("k", "") + maskedFrame(finBit|opText, "h"))
		web := p.readUpgrade()
		web.expectText("+h\r\n")
		web.expectText("+h\r\n")

		p = dial(t, n.public[0])
		p.send(wsHandshake("k", "") + strings.Repeat(maskedFrame(finBit|opText, "h"), 3)) // in one packet
		web = p.readUpgrade()
		for range 4 {
			web.expectText("+h\r\n")
		}
	})
}

func TestWebSocketMessages(t *testing.T) {
	const spare = len(`{"msg":"","mid":17000000000000000,"gid":0}`)
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		modern, old := n.subscribeWS("a k/ž", "&ver=1&token=any"), n.subscribeWS("a k/ž", "&ver=&token=")
		check := func(payload, wantModern, wantOld string) {
			t.Helper()
			n.push(url.PathEscape("a k/ž"), payload, "?expire=0")
			got := modern.readMessage()
			id := parseMessage(t, got).ID
			for got, msg := range map[string]string{got: wantModern, old.readMessage(): wantOld} {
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
	ping := maskedFrame(finBit|opPing, "are you there?")
	tests := []struct {
		name, sent string
		pongs      []string
	}{
		{"text", maskedFrame(finBit|opText, "h"), nil},
		{"binary", maskedFrame(finBit|opBinary, "h"), nil},
		{"with a line end", maskedFrame(finBit|opText, "h\r\n"), nil},
		{"fragments", maskedFrame(opText, "h") + maskedFrame(finBit|opContinuation, ""), nil},
		{"empty fragments", maskedFrame(opText, "") + maskedFrame(opContinuation, "") + maskedFrame(opContinuation, "h") + maskedFrame(finBit|opContinuation, ""), nil},
		{"a ping between fragments", maskedFrame(opText, "") + ping + maskedFrame(finBit|opContinuation, "h"), []string{"are you there?"}},
		{"pings around it", maskedFrame(finBit|opPing, "") + maskedFrame(finBit|opPing, strings.Repeat("x", 125)) + maskedFrame(finBit|opText, "h"), []string{"", strings.Repeat("x", 125)}},
		{"a pong that nobody asked for", maskedFrame(finBit|opPong, "x") + maskedFrame(finBit|opText, "h"), nil},
	}
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		web := n.subscribeWS("k", "")
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				web := web.withT(t)
				web.send(tt.sent)
				for _, pong := range tt.pongs {
					web.expectFrame(finBit|opPong, pong)
				}
				web.expectText("+h\r\n")
				web.sendBytewise(tt.sent)
				for _, pong := range tt.pongs {
					web.expectFrame(finBit|opPong, pong)
				}
				web.expectText("+h\r\n")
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
		{"normal", closeFrame(1000, "bye"), 1000},
		{"going away", closeFrame(1001, ""), 1001},
		{"service restart", closeFrame(1012, ""), 1012},
		{"a code of libraries", closeFrame(3000, ""), 3000},
		{"a code of applications, with the longest reason", closeFrame(4999, strings.Repeat("é", 61)+"x"), 4999},
		{"no code", maskedFrame(finBit|opClose, ""), 1000},
		{"frames after it", closeFrame(1000, "") + maskedFrame(finBit|opText, "h") + unmaskedFrame(finBit|opText, "x"), 1000},
		{"between fragments", maskedFrame(opText, "h") + closeFrame(1001, ""), 1001},
	}
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				n := n.withT(t)
				before := n.closedCount("peer_closed")
				web := n.subscribeWS("k", "")
				web.send(tt.sent)
				web.expectClose(tt.code)
				web.Close()
				n.expectClosed("peer_closed", before+1)
			})
		}
	})
}

// When the node closes a WebSocket, the close code tells the client why.
func TestWebSocketIsClosedWithACode(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		kicked, other := n.subscribeWS("kicked", ""), n.subscribeWS("other", "")
		if a := doHTTP(t, "DELETE", n.adminURL("/v1/keys/kicked/connections"), ""); a.body != `{"closed":1}` {
			t.Errorf("kick answered %d %s", a.status, a.body)
		}
		kicked.expectClose(1008)
		kicked.Close()
		resp := n.subscribe("other")
		done := make(chan error, 1)
		go func() { done <- n.terminate() }()
		other.expectClose(1001)
		resp.expectEnd("")
		other.Close()
		resp.Close()
		if err := <-done; err != nil {
			t.Errorf("the node ended with %v", err)
		}
	})
}
