package limits

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// invalidQueries lists invalid queries for a WebSocket subscription. The node replies -p to each,
// and the close reason names the invalid parameter.
var invalidQueries = []struct{ name, query, reason string }{
	{"no query", "", "key"},
	{"no key", "heartbeat=30", "key"},
	{"an empty key", "key=&heartbeat=30", "key"},
	{"a key of 256 bytes", "heartbeat=30&key=" + strings.Repeat("k", 256), "key"},
	{"a key with NUL", "heartbeat=30&key=k%00", "key"},
	{"a key with a line end", "heartbeat=30&key=a%0D%0Ab", "key"},
	{"a key that is not UTF-8", "heartbeat=30&key=%FF", "key"},
	{"a key that is wrongly encoded", "heartbeat=30&key=%ZZ", "key"},
	{"no heartbeat", "key=k", "heartbeat"},
	{"heartbeat 29", "key=k&heartbeat=29", "heartbeat"},
	{"heartbeat 86401", "key=k&heartbeat=86401", "heartbeat"},
	{"a heartbeat that overflows", "key=k&heartbeat=18446744073709551646", "heartbeat"},
	{"a heartbeat that is a word", "key=k&heartbeat=often", "heartbeat"},
	{"a negative mid", "key=k&heartbeat=30&mid=-1", "mid"},
	{"a mid that is a word", "key=k&heartbeat=30&mid=last", "mid"},
}

func TestWebSocketRefusals(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for _, tt := range invalidQueries {
			t.Run(tt.name, func(t *testing.T) {
				before := n.WithT(t).ClosedCount("bad_command")
				p := testkit.Dial(t, n.Public[0])
				p.Send(strings.Replace(testkit.WSHandshake("k", ""), "/sub?key=k&heartbeat=60", "/sub?"+tt.query, 1))
				web := p.ReadUpgrade()
				web.ExpectText("-p\r\n")
				if reason := web.ExpectClose(1008); !strings.HasPrefix(reason, "bad_command: ") || !strings.Contains(reason, tt.reason) {
					t.Errorf("/sub?%s is closed with the reason %q, want bad_command: … %s …", tt.query, reason, tt.reason)
				}
				web.Close()
				n.WithT(t).ExpectClosed("bad_command", before+1)
			})
		}
		w.Check(t)
	})
}

// handshakeWith returns a valid handshake request, with the first occurrence of the string old
// replaced by the string new.
func handshakeWith(old, new string) string {
	return strings.Replace(testkit.WSHandshake("k", ""), old, new, 1)
}

var invalidHandshakes = []struct {
	name, request string
	status        int
}{
	{"a POST", handshakeWith("GET ", "POST "), http.StatusMethodNotAllowed},
	{"a HEAD", handshakeWith("GET ", "HEAD "), http.StatusMethodNotAllowed},
	{"another path", handshakeWith("/sub?", "/subs?"), http.StatusNotFound},
	{"a slash behind the path", handshakeWith("/sub?", "/sub/?"), http.StatusNotFound},
	{"no Upgrade", handshakeWith("Upgrade: websocket\r\n", ""), http.StatusUpgradeRequired},
	{"another Upgrade", handshakeWith("Upgrade: websocket", "Upgrade: h2c"), http.StatusUpgradeRequired},
	{"no Connection", handshakeWith("Connection: Upgrade\r\n", ""), http.StatusBadRequest},
	{"another Connection", handshakeWith("Connection: Upgrade", "Connection: keep-alive"), http.StatusBadRequest},
	{"no version", handshakeWith("Sec-WebSocket-Version: 13\r\n", ""), http.StatusUpgradeRequired},
	{"an old version", handshakeWith("Version: 13", "Version: 8"), http.StatusUpgradeRequired},
	{"no key", handshakeWith("Sec-WebSocket-Key: "+testkit.WSKey+"\r\n", ""), http.StatusBadRequest},
	{"a key that is no base64", handshakeWith(testkit.WSKey, "not base64 at all!!!!!!!"), http.StatusBadRequest},
	{"a key of 15 bytes", handshakeWith(testkit.WSKey, "dGhlIHNhbXBsZSBub25j"), http.StatusBadRequest},
	{"two keys", testkit.WSHandshake("k", "", "Sec-WebSocket-Key: "+testkit.WSKey), http.StatusBadRequest},
	{"a body", testkit.WSHandshake("k", "", "Content-Length: 1") + "x", http.StatusBadRequest},
	{"no Host", handshakeWith("Host: example.com\r\n", ""), http.StatusBadRequest},
	{"HTTP/1.0", handshakeWith("HTTP/1.1", "HTTP/1.0"), http.StatusHTTPVersionNotSupported},
	{"malformed extensions", testkit.WSHandshake("k", "", "Sec-WebSocket-Extensions: ;="), http.StatusBadRequest},
	{"a header without a name", testkit.WSHandshake("k", "", ": x"), http.StatusBadRequest},
}

// An invalid handshake is rejected in the same way whether it is the first request of its
// connection or a later one.
func TestWebSocketHandshakeRefusals(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for _, tt := range invalidHandshakes {
			t.Run(tt.name, func(t *testing.T) {
				p := testkit.Dial(t, n.Public[0])
				resp, body := p.RoundTrip(tt.request)
				if resp.StatusCode != tt.status {
					t.Errorf("refused with %s %q, want %d", resp.Status, body, tt.status)
				}
				if tt.status == http.StatusUpgradeRequired && resp.Header.Get("Sec-WebSocket-Version") != "13" {
					t.Errorf("the response 426 lacks Sec-WebSocket-Version: %v", resp.Header)
				}
				p = testkit.Dial(t, n.Public[0])
				p.RoundTrip("GET /1/time/get HTTP/1.1\r\nHost: x\r\n\r\n")
				if resp, body := p.RoundTrip(tt.request); resp.StatusCode != tt.status {
					t.Errorf("on a connection in use it is refused with %s %q, want %d", resp.Status, body, tt.status)
				}
			})
		}
		if got := n.ClosedCount("bad_handshake"); got == 0 {
			t.Error("no connection was counted as closed with reason bad_handshake")
		}
		w.Check(t)
	})
}

func TestWebSocketHeadersTooLong(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for i, request := range []string{
			testkit.WSHandshake("k", "", "X-Long: "+strings.Repeat("x", 70_000)),
			"GET /1/time/get HTTP/1.1\r\nHost: x\r\nX-Endless: " + strings.Repeat("x", 70_000),
			strings.Repeat("GET / HTTP/1.1\r\n", 1) + strings.Repeat("A: b\r\n", 12_000),
		} {
			p := testkit.Dial(t, n.Public[0])
			if resp, _ := p.RoundTrip(request); resp.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
				t.Errorf("headers of %d bytes are answered with %s, want 431", len(request), resp.Status)
			}
			p.Close()
			n.ExpectClosed("too_long", float64(i+1))
		}
		endless := testkit.Dial(t, n.Public[0])
		// Without a complete line, the node does not treat this as HTTP.
		endless.TrySend("GET /" + strings.Repeat("x", 70_000))
		endless.ExpectEnd("-p\r\n")
		w.Check(t)
	})
}

// badFrame is invalid input from a subscriber, with the close code that the node must send.
type badFrame struct {
	name, sent string
	code       int
}

// badFrames returns invalid frames. The node must send a Close frame as soon as it has received
// enough bytes to detect the error.
func badFrames() []badFrame {
	list := []badFrame{
		{"RSV1 without an extension", testkit.MaskedFrame(testkit.FinBit|testkit.RSV1Bit|testkit.OpText, "h")[:2], 1002},
		{"RSV2", testkit.MaskedFrame(testkit.FinBit|0x20|testkit.OpText, "h")[:2], 1002},
		{"RSV3", testkit.MaskedFrame(testkit.FinBit|0x10|testkit.OpText, "h")[:2], 1002},
		{"no mask", testkit.UnmaskedFrame(testkit.FinBit|testkit.OpText, "h"), 1002},
		{"a ping without a mask", testkit.UnmaskedFrame(testkit.FinBit|testkit.OpPing, "h"), 1002},
		{"a continuation of nothing", testkit.MaskedFrame(testkit.FinBit|testkit.OpContinuation, "h")[:2], 1002},
		{"a continuation of nothing, not the last", testkit.MaskedFrame(testkit.OpContinuation, "h")[:2], 1002},
		{"a message inside a fragmented one", testkit.MaskedFrame(testkit.OpText, "h") + testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h")[:2], 1002},
		{"a fragmented ping", testkit.MaskedFrame(testkit.OpPing, "x")[:2], 1002},
		{"a fragmented close", testkit.MaskedFrame(testkit.OpClose, "")[:2], 1002},
		{"a ping of 126 bytes", testkit.FrameHeader(testkit.FinBit|testkit.OpPing, 126)[:2], 1002},
		{"a pong of 126 bytes", testkit.FrameHeader(testkit.FinBit|testkit.OpPong, 126)[:2], 1002},
		{"a close of 126 bytes", testkit.FrameHeader(testkit.FinBit|testkit.OpClose, 126)[:2], 1002},
		{"a length in more bytes than needed", "\x81\xfe\x00\x01" + testkit.FrameMask, 1002},
		{"a length in far more bytes than needed", "\x81\xff\x00\x00\x00\x00\x00\x00\x00\x01" + testkit.FrameMask, 1002},
		{"a negative length", "\x81\xff\x80\x00\x00\x00\x00\x00\x00\x01" + testkit.FrameMask, 1002},
		{"half a close code", testkit.MaskedFrame(testkit.FinBit|testkit.OpClose, "\x03"), 1002},
		{"a close reason that is not UTF-8", testkit.CloseFrame(1000, "\xff"), 1007},
		{"text that is not UTF-8", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "\xff"), 1007},
		{"text with half a character", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "\xe2\x82"), 1007},
		{"text with a surrogate", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "\xed\xa0\x80"), 1007},
		{"fragmented text that is not UTF-8", testkit.MaskedFrame(testkit.OpText, "\xe2\x82") + testkit.MaskedFrame(testkit.FinBit|testkit.OpContinuation, "h"), 1007},
		{"a frame of a terabyte", testkit.FrameHeader(testkit.FinBit|testkit.OpText, 1<<40), 1009},
		{"a frame above the limit", testkit.FrameHeader(testkit.FinBit|testkit.OpBinary, 1<<16+1), 1009},
		{"fragments above the limit", testkit.MaskedFrame(testkit.OpBinary, strings.Repeat("x", 1<<15)) + testkit.MaskedFrame(testkit.OpContinuation, strings.Repeat("x", 1<<15)) + testkit.FrameHeader(testkit.FinBit|testkit.OpContinuation, 1), 1009},
	}
	for _, op := range []byte{3, 4, 5, 6, 7, 0xB, 0xC, 0xD, 0xE, 0xF} {
		list = append(list, badFrame{fmt.Sprintf("opcode %#x", op), testkit.MaskedFrame(testkit.FinBit|op, "")[:2], 1002})
	}
	for _, code := range []uint16{0, 999, 1004, 1005, 1006, 1015, 1016, 2999, 5000, 65535} {
		list = append(list, badFrame{fmt.Sprintf("close code %d", code), testkit.CloseFrame(code, ""), 1002})
	}
	return list
}

func TestWebSocketBadFrames(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for _, tt := range badFrames() {
			t.Run(tt.name, func(t *testing.T) {
				n := n.WithT(t)
				before := n.ClosedCount("bad_frame")
				web := n.SubscribeWS("k", "")
				web.Send(tt.sent)
				web.ExpectClose(tt.code)
				web.Close()
				n.ExpectClosed("bad_frame", before+1)
			})
		}
		w.Check(t)
	})
}

// A valid WebSocket message that is not a heartbeat gets the subscriber protocol's error, -p.
func TestWebSocketBadHeartbeats(t *testing.T) {
	wrongMask := []byte(testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "h"))
	wrongMask[2] ^= 'h' ^ 'x' // Change the mask, so that the node decodes the payload "h" as "x".
	tests := []struct{ name, sent string }{
		{"other text", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "x")},
		{"another case", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "H")},
		{"two in one", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "hh")},
		{"nothing", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, "")},
		{"other bytes", testkit.MaskedFrame(testkit.FinBit|testkit.OpBinary, "\x00\xff")},
		{"a large message", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, strings.Repeat("h", 60000))},
		{"a command", testkit.MaskedFrame(testkit.FinBit|testkit.OpText, testkit.EncodeCommand("sub", "k", "30"))},
		{"another mask than announced", string(wrongMask)},
	}
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				n := n.WithT(t)
				before := n.ClosedCount("bad_heartbeat")
				web := n.SubscribeWS("k", "")
				web.Send(tt.sent)
				web.ExpectText("-p\r\n")
				web.ExpectClose(1008)
				web.Close()
				n.ExpectClosed("bad_heartbeat", before+1)
			})
		}
		w.Check(t)
	})
}
