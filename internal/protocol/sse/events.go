package sse

import (
	"math/rand/v2"
	"strconv"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// events writes Server-Sent Events. The ID of an event is what a browser sends when it connects again, as Last-Event-ID: the position in the only key.
type events struct{}

// A browser that was cut off connects again after this time, and up to twice that, by chance.
const reconnectAfter = 500 * time.Millisecond

// begin tells a client its position before the first message, and when to reconnect. The event has
// data because Firefox, WebKit and most libraries ignore the ID of an event without data. It has a
// name so that it does not reach the onmessage handler of a page.
func (events) begin(dst []byte, positions []int64) []byte {
	dst = appendRetry(dst, reconnectAfter+rand.N(reconnectAfter))
	dst = append(appendID(dst, positions), "event: position\ndata: {\"position\":\""...)
	return append(appendPositions(dst, positions), "\"}\n\n"...)
}

func appendRetry(dst []byte, after time.Duration) []byte {
	return append(strconv.AppendInt(append(dst, "retry: "...), after.Milliseconds(), 10), '\n')
}

// Append implements gateway.Encoding.
func (events) Append(dst []byte, key string, m *message.Message) []byte {
	dst = append(message.AppendID(append(dst, "id: "...), m.Mid), '\n')
	return appendData(dst, key, m)
}

func appendData(dst []byte, key string, m *message.Message) []byte {
	return append(appendMessage(append(dst, "data: "...), key, m), "\n\n"...)
}

func (events) gap(dst []byte, key string, first int64, moved []int64) []byte {
	dst = append(appendGap(append(dst, "event: gap\ndata: "...), key, first), '\n')
	if moved != nil {
		dst = appendID(dst, moved)
	}
	return append(dst, '\n')
}

// end has a browser wait for retry before it connects again, as it does by itself.
func (events) end(dst []byte, key, why string, retry time.Duration) []byte {
	if retry > 0 {
		dst = appendRetry(dst, retry)
	}
	return append(appendEnd(append(dst, "event: end\ndata: "...), key, why, retry), "\n\n"...)
}

func (events) ping() []byte { return []byte(":\n\n") }

// manyEvents is events for several keys. Their messages do not arrive in the order of their IDs, so the ID of an event has the position in each key.
type manyEvents struct{ events }

// Append implements gateway.Encoding.
func (manyEvents) Append(dst []byte, key string, m *message.Message) []byte {
	return appendData(dst, key, m)
}

// AppendPrefix implements gateway.Prefixed.
func (manyEvents) AppendPrefix(dst []byte, s gateway.Session) []byte {
	return appendID(dst, s.State().(*stream).at(s))
}

func appendID(dst []byte, positions []int64) []byte {
	return append(appendPositions(append(dst, "id: "...), positions), '\n')
}
