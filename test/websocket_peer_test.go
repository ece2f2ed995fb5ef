package test

import (
	"encoding/binary"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// wsConn is a low-level WebSocket client. It works with raw frames, so tests can send invalid ones.
type wsConn struct {
	*rawConn
	header http.Header // the headers of the handshake response
}

// The first byte of a frame, RFC 6455 section 5.2.
const (
	finBit  = 0x80
	rsv1Bit = 0x40

	opContinuation = 0x0
	opText         = 0x1
	opBinary       = 0x2
	opClose        = 0x8
	opPing         = 0x9
	opPong         = 0xA
)

// wsKey and wsAccept are the Sec-WebSocket-Key and Sec-WebSocket-Accept of RFC 6455 section 1.3.
const (
	wsKey    = "dGhlIHNhbXBsZSBub25jZQ=="
	wsAccept = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
)

// wsHandshake returns a WebSocket request that subscribes to key. more holds further query
// parameters and must be empty or begin with &.
func wsHandshake(key, more string, headers ...string) string {
	lines := append([]string{
		"GET /sub?key=" + url.QueryEscape(key) + "&heartbeat=60" + more + " HTTP/1.1",
		"Host: example.com", "Upgrade: websocket", "Connection: Upgrade",
		"Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: " + wsKey,
	}, headers...)
	return strings.Join(lines, "\r\n") + "\r\n\r\n"
}

// upgrade opens a WebSocket connection and leaves everything after the handshake to be read.
func (n *node) upgrade(key, more string, headers ...string) *wsConn {
	n.t.Helper()
	p := dial(n.t, n.public[0])
	p.send(wsHandshake(key, more, headers...))
	return p.readUpgrade()
}

// readUpgrade reads the answer to a handshake.
func (p *rawConn) readUpgrade() *wsConn {
	p.t.Helper()
	resp, err := http.ReadResponse(p.reader, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	if resp.StatusCode != http.StatusSwitchingProtocols || resp.Header.Get("Sec-WebSocket-Accept") != wsAccept {
		p.t.Fatalf("handshake answered with %s, %v", resp.Status, resp.Header)
	}
	return &wsConn{p, resp.Header}
}

// subscribeWS opens a WebSocket connection and subscribes.
func (n *node) subscribeWS(key, more string, headers ...string) *wsConn {
	n.t.Helper()
	p := n.upgrade(key, more, headers...)
	p.expectText("+h\r\n")
	return p
}

// withT returns a copy of p that reports failures to the subtest t.
func (p *wsConn) withT(t *testing.T) *wsConn {
	return &wsConn{&rawConn{t, p.Conn, p.reader}, p.header}
}

// maskedFrame returns a masked frame, as clients send it.
func maskedFrame(first byte, payload string) string {
	return frameHeader(first, len(payload)) + mask(payload)
}

// mask returns payload masked with frameMask.
func mask(payload string) string {
	b := []byte(payload)
	for i := range b {
		b[i] ^= frameMask[i%4]
	}
	return string(b)
}

const frameMask = "\x12\x34\xab\xcd"

// frameHeader returns the header of a masked frame with the given payload length.
func frameHeader(first byte, length int) string {
	head := []byte{first}
	switch {
	case length < 126:
		head = append(head, 0x80|byte(length))
	case length <= 0xffff:
		head = binary.BigEndian.AppendUint16(append(head, 0x80|126), uint16(length))
	default:
		head = binary.BigEndian.AppendUint64(append(head, 0x80|127), uint64(length))
	}
	return string(head) + frameMask
}

// unmaskedFrame returns a frame without a mask, which clients must not send.
func unmaskedFrame(first byte, payload string) string {
	return string([]byte{first, byte(len(payload))}) + payload
}

// closeFrame is a client's close frame with code and reason.
func closeFrame(code uint16, reason string) string {
	return maskedFrame(finBit|opClose, string(binary.BigEndian.AppendUint16(nil, code))+reason)
}

// readFrame reads one frame, which must not be masked.
func (p *wsConn) readFrame() (first byte, payload string) {
	p.t.Helper()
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
		p.t.Fatalf("a frame begins with % x", head)
	}
	body := make([]byte, length)
	p.readFull(body)
	return head[0], string(body)
}

func (p *wsConn) readFull(b []byte) {
	p.t.Helper()
	if n, err := io.ReadFull(p.reader, b); err != nil {
		p.t.Fatalf("want %d bytes of a frame, got %q and %v", len(b), b[:n], err)
	}
}

// expectFrame reads exactly one frame.
func (p *wsConn) expectFrame(wantFirst byte, want string) {
	p.t.Helper()
	if first, payload := p.readFrame(); first != wantFirst || payload != want {
		p.t.Fatalf("got the frame %#x %.200q, want %#x %.200q", first, payload, wantFirst, want)
	}
}

func (p *wsConn) expectText(want string) {
	p.t.Helper()
	p.expectFrame(finBit|opText, want)
}

// expectClose reads a Close frame with the given code, followed by the end of the connection. It
// returns the close reason.
func (p *wsConn) expectClose(code int) (reason string) {
	p.t.Helper()
	first, payload := p.readFrame()
	if first != finBit|opClose || len(payload) < 2 {
		p.t.Fatalf("got the frame %#x %q, want a close frame with code %d", first, payload, code)
	}
	if got := int(binary.BigEndian.Uint16([]byte(payload))); got != code {
		p.t.Fatalf("closed with %d %q, want %d", got, payload[2:], code)
	}
	p.expectEnd("")
	return payload[2:]
}

// readMessage reads one message, which is one text frame, not compressed.
func (p *wsConn) readMessage() string {
	p.t.Helper()
	first, payload := p.readFrame()
	if first != finBit|opText {
		p.t.Fatalf("got the frame %#x %.200q, want a message", first, payload)
	}
	return payload
}

func (p *wsConn) next() subscriberMessage {
	p.t.Helper()
	return parseMessage(p.t, p.readMessage())
}

// roundTrip sends an HTTP request over p and reads the answer.
func (p *rawConn) roundTrip(text string) (*http.Response, string) {
	p.t.Helper()
	p.trySend(text)
	method, _, _ := strings.Cut(text, " ")
	resp, err := http.ReadResponse(p.reader, &http.Request{Method: method})
	if err != nil {
		p.t.Fatalf("%.60q was answered with %v", text, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return resp, string(body)
}
