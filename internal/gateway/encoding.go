package gateway

import (
	"slices"
	"sync/atomic"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/wire/ws"
)

// Encoding is how messages look to some subscribers. All subscriptions with an equal Encoding share the bytes of a message.
type Encoding interface {
	// Append appends a message. name is the key, or the pattern, that is subscribed to.
	Append(dst []byte, name string, m *message.Message) []byte
}

// Prefixed is an Encoding that has some bytes for each connection before a message.
type Prefixed interface {
	Encoding
	AppendPrefix(dst []byte, s Session) []byte
}

// registry numbers values, so that a connection remembers one in a byte. There are few, and none is forgotten.
type registry[T comparable] struct {
	list atomic.Pointer[[]T]
}

// number returns the number of v, from 1 on.
func (r *registry[T]) number(v T) uint8 {
	if n := r.find(v); n != 0 {
		return n
	}
	for {
		before := r.list.Load()
		all := []T{v}
		if before != nil {
			all = append(slices.Clone(*before), v)
		}
		if r.list.CompareAndSwap(before, &all) {
			return r.find(v)
		}
	}
}

// find returns the number of v; 0: it has none.
func (r *registry[T]) find(v T) uint8 {
	if all := r.list.Load(); all != nil {
		return uint8(slices.Index(*all, v) + 1)
	}
	return 0
}

// at returns the value with a number.
func (r *registry[T]) at(number uint8) T { return (*r.list.Load())[number-1] }

// variant is how messages look on some connections: the number of an Encoding, and those flags of the connection that are framing.
type variant uint16

func (c *conn) variantOf(s *subscription) variant {
	return variant(s.encoding) | variant(c.flags&framing)
}

// appendMessage appends a message of ch as all subscriptions of a variant get it.
func (l *loop) appendMessage(dst []byte, v variant, ch *channel.Channel, m *message.Message) []byte {
	e := l.g.encodings.at(uint8(v))
	if flags(v)&isWebSocket == 0 {
		return e.Append(dst, ch.Key(), m)
	}
	l.plain = e.Append(l.plain[:0], ch.Key(), m)
	payload, compressed := l.plain, false
	if flags(v)&deflates != 0 {
		if l.packed = l.deflater.Append(l.packed[:0], l.plain); len(l.packed) < len(l.plain) {
			payload, compressed = l.packed, true
		}
	}
	dst = ws.AppendFrame(dst, opOf(flags(v)), compressed, payload)
	l.plain, l.packed = spare(l.plain), spare(l.packed)
	return dst
}

// maxSpareFrames is how much of its scratch, in bytes, a loop keeps for the next message.
const maxSpareFrames = 64 << 10

func spare(b []byte) []byte {
	if cap(b) > maxSpareFrames {
		return nil
	}
	return b
}

// framed returns b with all that stands behind from as one message of c.
func (l *loop) framed(c *conn, b []byte, from int) []byte {
	if c.flags&isWebSocket == 0 || len(b) == from {
		return b
	}
	l.plain = append(l.plain[:0], b[from:]...)
	return ws.AppendFrame(b[:from], opOf(c.flags), false, l.plain)
}

func opOf(f flags) ws.Op {
	if f&isBinary != 0 {
		return ws.Binary
	}
	return ws.Text
}

// EncodeKey is like Encode, but changes only the subscription to key. It does nothing if the client
// has not subscribed to key.
func (s Session) EncodeKey(key string, encoding func(ways Way) Encoding) {
	sub := s.l.subscriptionTo(s.c, subscriptionName{name: key})
	if sub == nil {
		return
	}
	if ways := sub.how &^ (marks | follows); ways != 0 {
		sub.encoding = s.l.g.encodings.number(encoding(Way(ways)))
	}
}
