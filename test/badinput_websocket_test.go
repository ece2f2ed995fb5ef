package test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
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
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		w := newWitness(n)
		for _, tt := range invalidQueries {
			t.Run(tt.name, func(t *testing.T) {
				before := n.withT(t).closedCount("bad_command")
				p := dial(t, n.public[0])
				p.send(strings.Replace(wsHandshake("k", ""), "/sub?key=k&heartbeat=60", "/sub?"+tt.query, 1))
				web := p.readUpgrade()
				web.expectText("-p\r\n")
				if reason := web.expectClose(1008); !strings.HasPrefix(reason, "bad_command: ") || !strings.Contains(reason, tt.reason) {
					t.Errorf("/sub?%s is closed with the reason %q, want bad_command: … %s …", tt.query, reason, tt.reason)
				}
				web.Close()
				n.withT(t).expectClosed("bad_command", before+1)
			})
		}
		w.check(t)
	})
}

// handshakeWith returns a handshake request in which old is replaced with new.
func handshakeWith(old, new string) string {
	return strings.Replace(wsHandshake("k", ""), old, new, 1)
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
	{"no key", handshakeWith("Sec-WebSocket-Key: "+wsKey+"\r\n", ""), http.StatusBadRequest},
	{"a key that is no base64", handshakeWith(wsKey, "not base64 at all!!!!!!!"), http.StatusBadRequest},
	{"a key of 15 bytes", handshakeWith(wsKey, "dGhlIHNhbXBsZSBub25j"), http.StatusBadRequest},
	{"two keys", wsHandshake("k", "", "Sec-WebSocket-Key: "+wsKey), http.StatusBadRequest},
	{"a body", wsHandshake("k", "", "Content-Length: 1") + "x", http.StatusBadRequest},
	{"no Host", handshakeWith("Host: example.com\r\n", ""), http.StatusBadRequest},
	{"HTTP/1.0", handshakeWith("HTTP/1.1", "HTTP/1.0"), http.StatusHTTPVersionNotSupported},
	{"malformed extensions", wsHandshake("k", "", "Sec-WebSocket-Extensions: ;="), http.StatusBadRequest},
	{"a header without a name", wsHandshake("k", "", ": x"), http.StatusBadRequest},
}

// An invalid handshake is rejected in the same way whether it is the first request of its
// connection or a later one.
func TestWebSocketHandshakeRefusals(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		w := newWitness(n)
		for _, tt := range invalidHandshakes {
			t.Run(tt.name, func(t *testing.T) {
				p := dial(t, n.public[0])
				resp, body := p.roundTrip(tt.request)
				if resp.StatusCode != tt.status {
					t.Errorf("refused with %s %q, want %d", resp.Status, body, tt.status)
				}
				if tt.status == http.StatusUpgradeRequired && resp.Header.Get("Sec-WebSocket-Version") != "13" {
					t.Errorf("426 does not tell Sec-WebSocket-Version: %v", resp.Header)
				}
				p = dial(t, n.public[0])
				p.roundTrip("GET /1/time/get HTTP/1.1\r\nHost: x\r\n\r\n")
				if resp, body := p.roundTrip(tt.request); resp.StatusCode != tt.status {
					t.Errorf("on a connection in use it is refused with %s %q, want %d", resp.Status, body, tt.status)
				}
			})
		}
		if got := n.closedCount("bad_handshake"); got == 0 {
			t.Error("no connection was counted as closed with reason bad_handshake")
		}
		w.check(t)
	})
}

func TestWebSocketHeadersTooLong(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		w := newWitness(n)
		for i, request := range []string{
			wsHandshake("k", "", "X-Long: "+strings.Repeat("x", 70_000)),
			"GET /1/time/get HTTP/1.1\r\nHost: x\r\nX-Endless: " + strings.Repeat("x", 70_000),
			strings.Repeat("GET / HTTP/1.1\r\n", 1) + strings.Repeat("A: b\r\n", 12_000),
		} {
			p := dial(t, n.public[0])
			if resp, _ := p.roundTrip(request); resp.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
				t.Errorf("a head of %d bytes is answered with %s, want 431", len(request), resp.Status)
			}
			p.Close()
			n.expectClosed("too_long", float64(i+1))
		}
		endless := dial(t, n.public[0])
		// Without a complete line, the node does not treat this as HTTP.
		endless.trySend("GET /" + strings.Repeat("x", 70_000))
		endless.expectEnd("-p\r\n")
		w.check(t)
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
		{"RSV1 without an extension", maskedFrame(finBit|rsv1Bit|opText, "h")[:2], 1002},
		{"RSV2", maskedFrame(finBit|0x20|opText, "h")[:2], 1002},
		{"RSV3", maskedFrame(finBit|0x10|opText, "h")[:2], 1002},
		{"no mask", unmaskedFrame(finBit|opText, "h"), 1002},
		{"a ping without a mask", unmaskedFrame(finBit|opPing, "h"), 1002},
		{"a continuation of nothing", maskedFrame(finBit|opContinuation, "h")[:2], 1002},
		{"a continuation of nothing, not the last", maskedFrame(opContinuation, "h")[:2], 1002},
		{"a message inside a fragmented one", maskedFrame(opText, "h") + maskedFrame(finBit|opText, "h")[:2], 1002},
		{"a fragmented ping", maskedFrame(opPing, "x")[:2], 1002},
		{"a fragmented close", maskedFrame(opClose, "")[:2], 1002},
		{"a ping of 126 bytes", frameHeader(finBit|opPing, 126)[:2], 1002},
		{"a pong of 126 bytes", frameHeader(finBit|opPong, 126)[:2], 1002},
		{"a close of 126 bytes", frameHeader(finBit|opClose, 126)[:2], 1002},
		{"a length in more bytes than needed", "\x81\xfe\x00\x01" + frameMask, 1002},
		{"a length in far more bytes than needed", "\x81\xff\x00\x00\x00\x00\x00\x00\x00\x01" + frameMask, 1002},
		{"a negative length", "\x81\xff\x80\x00\x00\x00\x00\x00\x00\x01" + frameMask, 1002},
		{"half a close code", maskedFrame(finBit|opClose, "\x03"), 1002},
		{"a close reason that is not UTF-8", closeFrame(1000, "\xff"), 1007},
		{"text that is not UTF-8", maskedFrame(finBit|opText, "\xff"), 1007},
		{"text with half a character", maskedFrame(finBit|opText, "\xe2\x82"), 1007},
		{"text with a surrogate", maskedFrame(finBit|opText, "\xed\xa0\x80"), 1007},
		{"fragmented text that is not UTF-8", maskedFrame(opText, "\xe2\x82") + maskedFrame(finBit|opContinuation, "h"), 1007},
		{"a frame of a terabyte", frameHeader(finBit|opText, 1<<40), 1009},
		{"a frame above the limit", frameHeader(finBit|opBinary, 1<<16+1), 1009},
		{"fragments above the limit", maskedFrame(opBinary, strings.Repeat("x", 1<<15)) + maskedFrame(opContinuation, strings.Repeat("x", 1<<15)) + frameHeader(finBit|opContinuation, 1), 1009},
	}
	for _, op := range []byte{3, 4, 5, 6, 7, 0xB, 0xC, 0xD, 0xE, 0xF} {
		list = append(list, badFrame{fmt.Sprintf("opcode %#x", op), maskedFrame(finBit|op, "")[:2], 1002})
	}
	for _, code := range []uint16{0, 999, 1004, 1005, 1006, 1015, 1016, 2999, 5000, 65535} {
		list = append(list, badFrame{fmt.Sprintf("close code %d", code), closeFrame(code, ""), 1002})
	}
	return list
}

func TestWebSocketBadFrames(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		w := newWitness(n)
		for _, tt := range badFrames() {
			t.Run(tt.name, func(t *testing.T) {
				n := n.withT(t)
				before := n.closedCount("bad_frame")
				web := n.subscribeWS("k", "")
				web.send(tt.sent)
				web.expectClose(tt.code)
				web.Close()
				n.expectClosed("bad_frame", before+1)
			})
		}
		w.check(t)
	})
}

// A valid WebSocket message that is not a heartbeat gets the subscriber protocol's error, -p.
func TestWebSocketBadHeartbeats(t *testing.T) {
	wrongMask := []byte(maskedFrame(finBit|opText, "h"))
	wrongMask[2] ^= 'h' ^ 'x' // The node now unmasks h as x.
	tests := []struct{ name, sent string }{
		{"other text", maskedFrame(finBit|opText, "x")},
		{"another case", maskedFrame(finBit|opText, "H")},
		{"two in one", maskedFrame(finBit|opText, "hh")},
		{"nothing", maskedFrame(finBit|opText, "")},
		{"other bytes", maskedFrame(finBit|opBinary, "\x00\xff")},
		{"a large message", maskedFrame(finBit|opText, strings.Repeat("h", 60000))},
		{"a command", maskedFrame(finBit|opText, encodeCommand("sub", "k", "30"))},
		{"another mask than announced", string(wrongMask)},
	}
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		w := newWitness(n)
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				n := n.withT(t)
				before := n.closedCount("bad_heartbeat")
				web := n.subscribeWS("k", "")
				web.send(tt.sent)
				web.expectText("-p\r\n")
				web.expectClose(1008)
				web.Close()
				n.expectClosed("bad_heartbeat", before+1)
			})
		}
		w.check(t)
	})
}
