package clients

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"io"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"gopush/internal/testkit"
)

// This file imitates the Centrifuge SDKs for phones, which need other runtimes. Their frames and
// rules were observed with centrifuge-java 0.7.0 and centrifuge-dart 0.16.0, and read in
// centrifuge-swift 0.9.0. The field numbers are in client.proto of github.com/centrifugal/protocol.

// phoneSDK describes how an SDK differs from the others.
type phoneSDK struct {
	name          string // as sent in the command connect
	userAgent     string
	deflateOffer  string
	compressFrom  int  // the size from which it compresses its own messages
	encodesZeros  bool // it also encodes empty and false values
	stopsAtThrows bool // an exception of the app's handler ends the processing of a reply
}

var (
	javaSDK  = phoneSDK{name: "java", deflateOffer: "permessage-deflate", compressFrom: 1024, stopsAtThrows: true}
	dartSDK  = phoneSDK{name: "dart", deflateOffer: "permessage-deflate; client_max_window_bits", encodesZeros: true}
	swiftSDK = phoneSDK{name: "swift", deflateOffer: "permessage-deflate; client_max_window_bits; server_max_window_bits=15"}
)

// forEachPhoneSDK runs a test with each SDK, on the node n.
func forEachPhoneSDK(t *testing.T, n *testkit.Node, test func(t *testing.T, n *testkit.Node, sdk phoneSDK)) {
	for _, sdk := range []phoneSDK{javaSDK, dartSDK, swiftSDK} {
		t.Run(sdk.name, func(t *testing.T) {
			t.Parallel()
			test(t, n.WithT(t), sdk)
		})
	}
}

// proto is an encoded protobuf message.
type proto string

// with returns m with one more field, whose value is a string, a proto or a uint64.
func (m proto) with(number protowire.Number, value any) proto {
	b := []byte(m)
	switch value := value.(type) {
	case string:
		return m.with(number, proto(value))
	case proto:
		b = protowire.AppendString(protowire.AppendTag(b, number, protowire.BytesType), string(value))
	case uint64:
		b = protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), value)
	}
	return proto(b)
}

// all returns the encoded values of a field.
func (m proto) all(number protowire.Number) (values []proto) {
	for b := []byte(m); len(b) > 0; {
		n, kind, head := protowire.ConsumeTag(b)
		size := protowire.ConsumeFieldValue(n, kind, b[head:])
		value := b[head : head+size]
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		if n == number {
			values = append(values, proto(value))
		}
		b = b[head+size:]
	}
	return values
}

func (m proto) has(number protowire.Number) bool { return m.all(number) != nil }

func (m proto) part(number protowire.Number) proto {
	if values := m.all(number); values != nil {
		return values[0]
	}
	return ""
}

func (m proto) text(number protowire.Number) string { return string(m.part(number)) }

func (m proto) number(number protowire.Number) uint64 {
	n, _ := binary.Uvarint([]byte(m.part(number)))
	return n
}

const protoTrue, protoFalse = uint64(1), uint64(0)

// badPayload makes the app's handler throw an exception.
const badPayload = `"bad"`

// phoneHandler is a handler of the app, with the positions that the SDK keeps for its keys.
type phoneHandler struct {
	heard     []string
	positions map[string]phonePosition
}

type phonePosition struct {
	offset uint64
	epoch  string
}

// appendTo returns a subscribe request that resumes from p.
func (p phonePosition) appendTo(request proto) proto {
	return request.with(3, protoTrue).with(6, p.epoch).with(7, p.offset)
}

// phone is one client object of an SDK. It keeps its positions from one connection to the next.
type phone struct {
	t    *testing.T
	node *testkit.Node
	sdk  phoneSDK
	data string // the option "data" of the client

	client        phoneHandler             // gets the messages of server-side subscriptions
	subscriptions map[string]*phoneHandler // the app's subscription objects
	notices       []string                 // the data of the event "message"
	gaps          []string                 // the keys that were not recovered

	conn       *testkit.WSConn // nil while the phone is offline
	closeCode  uint64
	hasGivenUp bool // the SDK does not reconnect by itself
	lastID     uint64
	onReply    func(reply proto) // handles the reply to the command lastID
}

func newPhone(n *testkit.Node, sdk phoneSDK, data string) *phone {
	return &phone{
		t: n.T, node: n, sdk: sdk, data: data,
		client: phoneHandler{positions: map[string]phonePosition{}}, subscriptions: map[string]*phoneHandler{},
	}
}

// open opens the WebSocket. The SDKs for Java and Swift do so before they have a token.
func (p *phone) open() {
	p.t.Helper()
	conn := p.node.DialPublic()
	conn.Send(strings.Join([]string{
		"GET /connection/websocket HTTP/1.1", "Host: 127.0.0.1", "Upgrade: websocket", "Connection: Upgrade",
		"Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: " + testkit.WSKey, "Sec-WebSocket-Protocol: centrifuge-protobuf",
		"Sec-WebSocket-Extensions: " + p.sdk.deflateOffer, "User-Agent: " + p.sdk.userAgent, "\r\n",
	}, "\r\n"))
	p.conn, p.closeCode, p.hasGivenUp = conn.ReadUpgrade(), 0, false

	// OkHttp closes the connection if the response has a parameter that it has not offered.
	const windowBits = "client_max_window_bits"
	got := p.conn.Header.Get("Sec-WebSocket-Extensions")
	isUnasked := strings.Contains(got, windowBits) && !strings.Contains(p.sdk.deflateOffer, windowBits)
	if !strings.HasPrefix(got, "permessage-deflate") || isUnasked {
		p.t.Fatalf("the node answers the offer %q with %q", p.sdk.deflateOffer, got)
	}
}

func (p *phone) close() {
	_ = p.conn.Close()
	p.conn = nil
}

// send sends one command in a WebSocket message of its own.
func (p *phone) send(command proto) {
	body, first := protowire.AppendString(nil, string(command)), byte(testkit.FinBit|testkit.OpBinary)
	if len(body) >= p.sdk.compressFrom {
		var packed bytes.Buffer
		w, _ := flate.NewWriter(&packed, flate.BestSpeed) // Nothing can fail with a valid level and a buffer.
		_, _ = w.Write(body)
		_ = w.Flush()
		body, first = packed.Bytes()[:packed.Len()-4], first|testkit.RSV1Bit // RFC 7692, section 7.2.1
	}
	p.conn.TrySend(testkit.MaskedFrame(first, string(body)))
}

// ask sends a command, and passes a successful reply to then. It returns the error of the reply,
// which is empty after a success, and also if the connection has ended.
func (p *phone) ask(field protowire.Number, request proto, then func(reply proto)) (failure proto) {
	p.t.Helper()
	p.lastID++
	isAnswered := false
	p.onReply = func(reply proto) {
		isAnswered, failure = true, reply.part(2)
		if failure == "" && then != nil {
			then(reply)
		}
	}
	p.send(proto("").with(1, p.lastID).with(field, request))
	p.readUntil(func() bool { return isAnswered || p.conn == nil })
	return failure
}

func (p *phone) connect(token string) (failure proto) {
	p.t.Helper()
	if p.conn == nil {
		p.open()
	}
	request := proto("").with(1, token).with(2, p.data)
	for key, position := range p.client.positions {
		request = request.with(3, proto("").with(1, key).with(2, position.appendTo("")))
	}
	request = request.with(4, p.sdk.name)
	if p.sdk.encodesZeros {
		request = request.with(5, "")
	}
	return p.ask(4, request, func(reply proto) {
		for _, entry := range reply.part(5).all(6) {
			if !p.begin(entry.text(1), entry.part(2), &p.client) {
				return // The Java SDK skips the rest of the reply, and stays connected.
			}
		}
	})
}

func (p *phone) subscribe(key, token string) (failure proto) {
	p.t.Helper()
	if p.subscriptions[key] == nil {
		p.subscriptions[key] = &phoneHandler{positions: map[string]phonePosition{}}
	}
	h, request := p.subscriptions[key], proto("").with(1, key).with(2, token)
	if position, hasPosition := h.positions[key]; hasPosition {
		request = position.appendTo(request)
	}
	if p.sdk.encodesZeros {
		request = request.with(9, protoFalse).with(10, protoFalse).with(11, protoFalse)
	} else {
		request = request.with(14, uint64(1)) // This flag offers short numbers for channels.
	}
	return p.ask(5, request, func(reply proto) { p.begin(key, reply.part(6), h) })
}

func (p *phone) publish(key, payload string) (failure proto) {
	p.t.Helper()
	return p.ask(7, proto("").with(1, key).with(2, payload), nil)
}

// refresh replaces the connection token. After an error that is not temporary, an SDK gives up.
func (p *phone) refresh(token string) (failure proto) {
	p.t.Helper()
	failure = p.ask(14, proto("").with(1, token), nil)
	if failure != "" && failure.number(3) == protoFalse {
		p.hasGivenUp = true
		p.close()
	}
	return failure
}

// begin handles the result of a subscription, and reports whether the SDK goes on.
func (p *phone) begin(key string, result proto, h *phoneHandler) bool {
	h.positions[key] = phonePosition{result.number(9), result.text(6)}
	if result.number(12) == protoTrue && result.number(8) == protoFalse {
		p.gaps = append(p.gaps, key)
	}
	for _, publication := range result.all(7) {
		if !p.deliver(key, publication, h) {
			return false
		}
	}
	return true
}

// deliver passes a publication to a handler, and reports whether the SDK goes on.
func (p *phone) deliver(key string, publication proto, h *phoneHandler) bool {
	if position, hasPosition := h.positions[key]; hasPosition {
		h.positions[key] = phonePosition{publication.number(6), position.epoch}
	}
	if publication.text(4) == badPayload {
		return !p.sdk.stopsAtThrows
	}
	h.heard = append(h.heard, publication.text(4))
	return true
}

// readUntil handles frames until isEnough returns true. The connection must last that long.
func (p *phone) readUntil(isEnough func() bool) {
	p.t.Helper()
	for !isEnough() {
		if p.conn == nil {
			p.t.Fatalf("the connection has ended with the code %d", p.closeCode)
		}
		p.readFrame()
	}
}

func (p *phone) readFrame() {
	p.t.Helper()
	first, payload := p.conn.ReadFrame()
	body := []byte(payload)
	if first&0x0f == testkit.OpClose {
		p.closeCode = uint64(binary.BigEndian.Uint16(body))
		p.hasGivenUp = p.closeCode == 1009 || p.closeCode >= 3500 && p.closeCode%1000 >= 500
		p.close()
		return
	}
	if first&testkit.RSV1Bit != 0 {
		const lastBlocks = "\x00\x00\xff\xff\x01\x00\x00\xff\xff"
		var err error
		if body, err = io.ReadAll(flate.NewReader(strings.NewReader(payload + lastBlocks))); err != nil {
			p.t.Fatal(err)
		}
	}
	for len(body) > 0 && p.conn != nil {
		reply, size := protowire.ConsumeString(body)
		if size < 0 {
			p.t.Fatalf("%.100q is not a length-prefixed message", body)
		}
		p.handle(proto(reply))
		body = body[size:]
	}
}

func (p *phone) handle(reply proto) {
	push := reply.part(4)
	key := push.text(2)
	switch {
	case reply.has(1):
		p.onReply(reply)
	case !reply.has(4):
		p.send("") // This is the pong.
	case push.has(4):
		// A subscription object gets its key's publications even if the node has refused it. The
		// publications of an unknown key are dropped.
		h := p.subscriptions[key]
		if _, isKnown := p.client.positions[key]; h == nil && isKnown {
			h = &p.client
		}
		if h != nil && !p.deliver(key, push.part(4), h) {
			p.hasGivenUp = true
			p.close()
		}
	case push.has(7):
		delete(p.client.positions, key)
	case push.has(8):
		p.notices = append(p.notices, push.part(8).text(1))
	case push.has(9):
		p.client.positions[key] = phonePosition{push.part(9).number(5), push.part(9).text(4)}
	}
}
