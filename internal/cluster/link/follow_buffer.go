package link

import "gopush/internal/message"

// maxBuffered limits the number of messages in a followBuffer.
const maxBuffered = 4096

// A followBuffer keeps the messages that are emitted while a request to follow is in progress, so
// that they can be sent after the confirmation. The zero value is closed. It is guarded by sink.mu.
type followBuffer struct {
	isOpen   bool
	messages []*message.Message
	bytes    int // their total size
	// isLost means that the peer would miss messages, and must repeat its request. Either the
	// buffer has overflowed, or sink.drop was called for the key.
	isLost bool
}

func (b *followBuffer) open() { *b = followBuffer{isOpen: true} }

// add keeps m. The buffer overflows above maxBuffered messages, or a quarter of the link's queue.
func (b *followBuffer) add(m *message.Message, maxQueueBytes int) {
	b.bytes += m.Size()
	if len(b.messages) == maxBuffered || b.bytes > maxQueueBytes/4 {
		b.lose()
	}
	if !b.isLost {
		b.messages = append(b.messages, m)
	}
}

// lose discards the messages, including those that are still to be added.
func (b *followBuffer) lose() {
	b.isLost = true
	b.messages = nil
}

// close returns the messages since the call of open, and reports whether any were lost.
func (b *followBuffer) close() (messages []*message.Message, isLost bool) {
	messages, isLost = b.messages, b.isLost
	*b = followBuffer{}
	return messages, isLost
}
