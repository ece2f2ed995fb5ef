package gateway

import (
	"slices"

	"gopush/internal/message"
)

// spareBuffers holds the large buffers that a loop has used for encoding, oldest first. A new
// buffer for each large message would cost more than sending the message, because the garbage
// collector would run every few hundred messages.
type spareBuffers struct {
	list  [][]byte
	bytes int // total capacity
}

// maxSpareBuffers limits the total capacity of a loop's spareBuffers, in bytes. Above it, the oldest
// buffers are dropped.
const maxSpareBuffers = 1 << 20

// Take returns an empty buffer with room for size bytes, and for at most about twice as many: an
// output queue may keep the buffer for long.
func (s *spareBuffers) Take(size int) []byte {
	for i, b := range slices.Backward(s.list) {
		if size <= cap(b) && cap(b) <= 2*size {
			s.list = slices.Delete(s.list, i, i+1)
			s.bytes -= cap(b)
			return b
		}
	}
	return slices.Grow([]byte(nil), size)
}

// Put keeps b for reuse. Nothing may refer to b any more.
func (s *spareBuffers) Put(b []byte) {
	if cap(b) > maxSpareBuffers {
		return
	}
	s.list = append(s.list, b[:0])
	s.bytes += cap(b)
	for s.bytes > maxSpareBuffers {
		s.bytes -= cap(s.list[0])
		s.list = slices.Delete(s.list, 0, 1)
	}
}

// estimateFrame estimates the size of m on the wire, in bytes.
func estimateFrame(m *message.Message) int {
	const envelope = 96
	return m.Size() + len(m.Key) + envelope
}
