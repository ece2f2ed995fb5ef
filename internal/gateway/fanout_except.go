package gateway

import (
	"slices"

	"gopush/internal/message"
)

// A message can leave out one client, usually the one that has caused it (message.Meta.Except). The
// client's position still moves past the message, so the message causes no gap. A fan-out pass
// checks its subscribers only if it has such a message, and encodes the remaining messages again
// for the client that is left out.

// Excluding is a Protocol whose clients can be left out of a message. The clients of other
// protocols get all messages. The protocol itself must skip the excluded messages in Join.Missed.
type Excluding interface {
	Protocol
	// Excludes reports whether except, which is not 0, names the client. It is called for each
	// subscriber of the message, so it must be quick.
	Excludes(s Session, except uint64) bool
}

// StreamReading is a Protocol whose clients can read streams. All other clients are left out of
// control messages (message.Message.IsControl).
type StreamReading interface {
	Protocol
	// WantsControlMessages reports whether the client reads streams.
	WantsControlMessages(s Session) bool
}

func hasExcept(m *message.Message) bool {
	return m.Meta != nil && (m.Meta.Except != 0 || m.IsControl())
}

// isExcluded reports whether m must not be sent to c.
func isExcluded(l *loop, c *conn, m *message.Message) bool {
	if !hasExcept(m) {
		return false
	}
	if m.IsControl() {
		p, ok := l.protocolOf(c).(StreamReading)
		return !ok || !p.WantsControlMessages(Session{l, c})
	}
	p, ok := l.protocolOf(c).(Excluding)
	return ok && p.Excludes(Session{l, c}, m.Meta.Except)
}

// isMeantFor reports whether c gets m, which it does unless m leaves c out or the filter of the
// subscription s rejects m.
func isMeantFor(l *loop, c *conn, s *subscription, m *message.Message) bool {
	w := l.views.Of(c, s)
	if isExcluded(l, c, m) {
		return false
	}
	return w == nil || w.view.accepts(m)
}

// withoutExcluded reports whether any of the messages must not be sent to c. If so, it returns the
// others in a new slice.
func withoutExcluded(l *loop, c *conn, messages []*message.Message) (rest []*message.Message, excludes bool) {
	excluded := func(m *message.Message) bool { return isExcluded(l, c, m) }
	if !slices.ContainsFunc(messages, excluded) {
		return nil, false
	}
	return slices.DeleteFunc(slices.Clone(messages), excluded), true
}
