package message

import "errors"

// StreamKind says what a message does to the stream of its key. Stores keep these numbers.
type StreamKind uint8

const (
	NoStream    StreamKind = 0 // an ordinary message
	StreamBegin StreamKind = 1 // makes a stream of a key that has no messages
	StreamNext  StreamKind = 2 // continues a stream
	StreamEnd   StreamKind = 3 // deletes a stream; the message is emitted, but not kept
	// StreamRequest marks a push that is not a message yet. It asks the key's owner to change the
	// stream, and is answered in Result.Answer.
	StreamRequest StreamKind = 4
)

// StreamMark is the part of a Meta that makes a message a part of a stream. A stream is a key whose
// messages are kept completely until the key is deleted; see package feature/streams.
type StreamMark struct {
	Kind StreamKind
	// Before is the ID of the stream's previous message that has a payload, or 0 if there is none.
	Before int64
	// State is the state of the stream after this message. Only package streams can decode it.
	State string
}

// StreamKind returns the kind of m's mark. It is NoStream if m is nil.
func (m *Meta) StreamKind() StreamKind {
	if m == nil {
		return NoStream
	}
	return m.Stream.Kind
}

// IsControl reports whether m only changes the state of a stream, for example by closing it. Only
// the readers of streams get such a message. All other protocols skip it.
func (m *Message) IsControl() bool { return m.Meta.StreamKind() != NoStream && len(m.Payload) == 0 }

// VisiblePrev is like Prev, but skips control messages. It is the value that clients get.
func (m *Message) VisiblePrev() int64 {
	if m.Meta.StreamKind() != NoStream {
		return m.Meta.Stream.Before
	}
	return m.Prev
}

// StreamWrite is a message of a stream that is about to be stored; see channel.Streams.
type StreamWrite interface {
	Push() *Push
	// Finish is called once with the result of the push, and turns it into the result of the
	// request. It is called with locks held, so it must neither block nor call the hub.
	Finish(*Result)
}

// Errors that keep streams and ordinary keys apart.
var (
	// ErrStream means that a push, a trim or the deletion of a message was refused, because it
	// would damage a stream.
	ErrStream = errors.New("the key is a stream, which can only be appended to at /v1/stream/ or deleted as a whole")
	// ErrStreamChanged means that a message of a stream was not stored, because the key is not in
	// the state from which the message was made.
	ErrStreamChanged = errors.New("the stream has changed")
)
