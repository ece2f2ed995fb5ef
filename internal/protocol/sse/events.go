package sse

import (
	"math/rand/v2"
	"strconv"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// eventFormat encodes Server-Sent Events for a single key. The ID of an event is the client's
// position in that key, which is a message ID. A browser sends this ID back as Last-Event-ID when
// it reconnects.
type eventFormat struct {
	isBare bool // a backend's text is sent without its envelope
}

// A browser that loses its connection reconnects after a random delay between reconnectAfter and
// twice that time.
const reconnectAfter = 500 * time.Millisecond

// appendStart appends the first event, which tells a client its position and its reconnect delay.
func (f eventFormat) appendStart(dst []byte, positions []int64) []byte {
	return f.appendPosition(appendRetry(dst, reconnectAfter+rand.N(reconnectAfter)), positions)
}

// appendPosition appends an event with the client's positions. The event has data because Firefox,
// WebKit and most libraries ignore the ID of an event without data. The event has a name so that it
// does not reach the onmessage handler of a page.
func (eventFormat) appendPosition(dst []byte, positions []int64) []byte {
	dst = append(appendID(dst, positions), "event: position\ndata: "...)
	return append(appendPositionObject(dst, positions), "\n\n"...)
}

func appendRetry(dst []byte, after time.Duration) []byte {
	return append(strconv.AppendInt(append(dst, "retry: "...), after.Milliseconds(), 10), '\n')
}

// Append implements gateway.Encoding.
func (f eventFormat) Append(dst []byte, key string, m *message.Message) []byte {
	dst = append(message.AppendID(append(dst, "id: "...), m.ID), '\n')
	return f.appendEvent(dst, key, m)
}

// appendEvent appends the fields of the event for m, except for its ID.
func (f eventFormat) appendEvent(dst []byte, key string, m *message.Message) []byte {
	if f.isBare {
		return appendBareEvent(dst, key, m)
	}
	return appendData(dst, key, m)
}

func appendData(dst []byte, key string, m *message.Message) []byte {
	return append(appendMessage(append(dst, "data: "...), key, m), "\n\n"...)
}

func (eventFormat) appendGapNotice(dst []byte, key string, first int64, newPositions []int64) []byte {
	dst = append(appendGap(append(dst, "event: gap\ndata: "...), key, first), '\n')
	if newPositions != nil {
		dst = appendID(dst, newPositions)
	}
	return append(dst, '\n')
}

// appendEndNotice appends an event named "end". Browsers reconnect automatically. If retry is
// positive, the event tells them to wait that long first.
func (eventFormat) appendEndNotice(dst []byte, key, reason string, retry time.Duration) []byte {
	if retry > 0 {
		dst = appendRetry(dst, retry)
	}
	return append(appendEnd(append(dst, "event: end\ndata: "...), key, reason, retry), "\n\n"...)
}

func (eventFormat) appendNamedNotice(dst []byte, name string, notice []byte) []byte {
	dst = append(append(append(dst, "event: "...), name...), "\ndata: "...)
	return append(append(dst, notice...), "\n\n"...)
}

func (eventFormat) appendFiller(dst []byte) []byte { return append(dst, ":\n\n"...) }

// multiKeyEventFormat is like eventFormat, but for several keys. Messages of different keys do not
// arrive in ID order, so the ID of an event lists the position in every key.
type multiKeyEventFormat struct{ eventFormat }

// Append implements gateway.Encoding.
func (f multiKeyEventFormat) Append(dst []byte, key string, m *message.Message) []byte {
	return f.appendEvent(dst, key, m)
}

// AppendPrefix implements gateway.Prefixed.
func (multiKeyEventFormat) AppendPrefix(dst []byte, s gateway.Session, _ *message.Message) []byte {
	return appendID(dst, s.State().(*stream).currentPositions(s))
}

func appendID(dst []byte, positions []int64) []byte {
	return append(appendPositions(append(dst, "id: "...), positions), '\n')
}
