package testkit

import (
	"encoding/binary"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// WSConn is a low-level WebSocket client. It works with raw frames, so tests can send invalid ones.
type WSConn struct {
	*RawConn
	Header http.Header // the headers of the handshake response
}

// These are the flags and opcodes in the first byte of a frame. See RFC 6455 section 5.2.
const (
	FinBit  = 0x80
	RSV1Bit = 0x40

	OpContinuation = 0x0
	OpText         = 0x1
	OpBinary       = 0x2
	OpClose        = 0x8
	OpPing         = 0x9
	OpPong         = 0xA
)

// WSKey and WSAccept are the Sec-WebSocket-Key and Sec-WebSocket-Accept of RFC 6455 section 1.3.
const (
	WSKey    = "dGhlIHNhbXBsZSBub25jZQ=="
	WSAccept = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
)

// WSHandshake returns a WebSocket request that subscribes to key. The parameter "more" holds
// further query parameters, and must be empty or begin with &.
func WSHandshake(key, more string, headers ...string) string {
	lines := append([]string{
		"GET /sub?key=" + url.QueryEscape(key) + "&heartbeat=60" + more + " HTTP/1.1",
		"Host: example.com", "Upgrade: websocket", "Connection: Upgrade",
		"Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: " + WSKey,
	}, headers...)
	return strings.Join(lines, "\r\n") + "\r\n\r\n"
}

// Upgrade opens a WebSocket connection that subscribes to key. It reads only the handshake
// response, so the caller must read the reply to the subscription.
func (n *Node) Upgrade(key, more string, headers ...string) *WSConn {
	n.T.Helper()
	p := Dial(n.T, n.Public[0])
	p.Send(WSHandshake(key, more, headers...))
	return p.ReadUpgrade()
}

// ReadUpgrade reads the response to a handshake.
func (p *RawConn) ReadUpgrade() *WSConn {
	p.T.Helper()
	resp, err := http.ReadResponse(p.Reader, nil)
	if err != nil {
		p.T.Fatal(err)
	}
	if resp.StatusCode != http.StatusSwitchingProtocols || resp.Header.Get("Sec-WebSocket-Accept") != WSAccept {
		p.T.Fatalf("handshake answered with %s, %v", resp.Status, resp.Header)
	}
	return &WSConn{p, resp.Header}
}

// SubscribeWS opens a WebSocket connection and subscribes.
func (n *Node) SubscribeWS(key, more string, headers ...string) *WSConn {
	n.T.Helper()
	p := n.Upgrade(key, more, headers...)
	p.ExpectText("+h\r\n")
	return p
}

// WithT returns a copy of p that reports failures to the subtest t.
func (p *WSConn) WithT(t *testing.T) *WSConn {
	return &WSConn{&RawConn{t, p.Conn, p.Reader}, p.Header}
}

// MaskedFrame returns a masked frame, as clients send it.
func MaskedFrame(first byte, payload string) string {
	return FrameHeader(first, len(payload)) + mask(payload)
}

// mask returns payload masked with FrameMask.
func mask(payload string) string {
	b := []byte(payload)
	for i := range b {
		b[i] ^= FrameMask[i%4]
	}
	return string(b)
}

// FrameMask is the masking key of all frames that the tests send.
const FrameMask = "\x12\x34\xab\xcd"

// FrameHeader returns the header of a masked frame with the given payload length.
func FrameHeader(first byte, length int) string {
	head := []byte{first}
	switch {
	case length < 126:
		head = append(head, 0x80|byte(length))
	case length <= 0xffff:
		head = binary.BigEndian.AppendUint16(append(head, 0x80|126), uint16(length))
	default:
		head = binary.BigEndian.AppendUint64(append(head, 0x80|127), uint64(length))
	}
	return string(head) + FrameMask
}

// UnmaskedFrame returns a frame without a mask, which clients must not send.
func UnmaskedFrame(first byte, payload string) string {
	return string([]byte{first, byte(len(payload))}) + payload
}

// CloseFrame is a client's close frame with code and reason.
func CloseFrame(code uint16, reason string) string {
	return MaskedFrame(FinBit|OpClose, string(binary.BigEndian.AppendUint16(nil, code))+reason)
}

// ReadFrame reads one frame, which must not be masked.
func (p *WSConn) ReadFrame() (first byte, payload string) {
	p.T.Helper()
	head := make([]byte, 2)
	p.readFull(head)
	length := uint64(head[1])
	switch head[1] {
	case 126:
		long := make([]byte, 2)
		p.readFull(long)
		length = uint64(binary.BigEndian.Uint16(long))
	case 127:
		long := make([]byte, 8)
		p.readFull(long)
		length = binary.BigEndian.Uint64(long)
	}
	if head[1]&0x80 != 0 || length > 1<<24 {
		p.T.Fatalf("a frame begins with % x", head)
	}
	body := make([]byte, length)
	p.readFull(body)
	return head[0], string(body)
}

func (p *WSConn) readFull(b []byte) {
	p.T.Helper()
	if n, err := io.ReadFull(p.Reader, b); err != nil {
		p.T.Fatalf("want %d bytes of a frame, got %q and %v", len(b), b[:n], err)
	}
}

// ExpectFrame reads one frame, and checks its first byte and its payload.
func (p *WSConn) ExpectFrame(wantFirst byte, want string) {
	p.T.Helper()
	if first, payload := p.ReadFrame(); first != wantFirst || payload != want {
		p.T.Fatalf("got the frame %#x %.200q, want %#x %.200q", first, payload, wantFirst, want)
	}
}

// ExpectText checks that the next frame is a text frame with the given payload.
func (p *WSConn) ExpectText(want string) {
	p.T.Helper()
	p.ExpectFrame(FinBit|OpText, want)
}

// ExpectClose reads a Close frame with the given code, followed by the end of the connection. It
// returns the close reason.
func (p *WSConn) ExpectClose(code int) (reason string) {
	p.T.Helper()
	first, payload := p.ReadFrame()
	if first != FinBit|OpClose || len(payload) < 2 {
		p.T.Fatalf("got the frame %#x %q, want a close frame with code %d", first, payload, code)
	}
	if got := int(binary.BigEndian.Uint16([]byte(payload))); got != code {
		p.T.Fatalf("closed with %d %q, want %d", got, payload[2:], code)
	}
	p.ExpectEnd("")
	return payload[2:]
}

// ReadMessage reads one message, which is one text frame, not compressed.
func (p *WSConn) ReadMessage() string {
	p.T.Helper()
	first, payload := p.ReadFrame()
	if first != FinBit|OpText {
		p.T.Fatalf("got the frame %#x %.200q, want a message", first, payload)
	}
	return payload
}

// Next reads and parses the next message.
func (p *WSConn) Next() SubscriberMessage {
	p.T.Helper()
	return ParseMessage(p.T, p.ReadMessage())
}

// ExpectCloseReason reads a Close frame and checks that it has the given code and that its reason
// matches the regular expression reason.
func (p *WSConn) ExpectCloseReason(code int, reason string) {
	p.T.Helper()
	first, payload := p.ReadFrame()
	if first != FinBit|OpClose || len(payload) < 2 || int(payload[0])<<8|int(payload[1]) != code || !regexp.MustCompile(reason).MatchString(payload[2:]) {
		p.T.Errorf("got a frame %#x %q, want a close frame with %d and %s", first, payload, code, reason)
	}
}
