package gateway

import (
	"bytes"
	"iter"
	"net"
	"slices"
	"time"

	"gopush/internal/gateway/budget"
)

// outputQueue holds the output that a connection's socket has not accepted yet. The byte slices may
// be shared with other connections and must never be changed.
type outputQueue struct {
	chunks   []chunk // the pending output, oldest first; never empty
	messages int     // number of pending messages in chunks
	bytes    int     // size of the chunks that contain messages
	notices  int     // size of the unread notices, or more; see countNotice

	// These fields tell held-back output from unread output; see sender_limits.go.
	heldMessages, heldBytes int           // the part of the previous two fields that is held back
	lag                     time.Duration // see sender.TrackLag

	size int // size of all chunks
	// ready is how many bytes at the front the engine may write. The socketBudget has allowed them.
	// With TLS, they are whole chunks of ciphertext, and the later chunks are plaintext.
	ready     int
	isWaiting bool // the connection is in socketMeter.waiting
	hasWaited bool // the previous field has been true

	// lastWrite is when the socket last accepted output or was found empty, in loop.seconds.
	lastWrite uint32

	own    int // bytes of memory that only this queue uses
	shared int // bytes that other queues may refer to as well
}

// chunk is a piece of output, with the number of messages whose last byte is in it. If that number
// is 0, the chunk does not count towards the limits on pending output, because the code that
// produced the chunk has its own limit.
type chunk struct {
	bytes    []byte
	messages int32
	own      uint32         // bytes of memory that only this chunk uses
	shared   *budget.Shared // the shared buffer that contains the bytes; nil if they are not shared
	after    int64          // ID of the last message that precedes this chunk
}

// push adds c after all other chunks, or if it is ready, after the ready ones. TLS records thus
// leave in the order in which they were encrypted.
func (q *outputQueue) push(s *budget.Ledger, c chunk, isReady bool) {
	at := len(q.chunks)
	if isReady {
		for end := q.size; end > q.ready; end -= len(q.chunks[at].bytes) {
			at--
		}
		q.ready += len(c.bytes)
	}
	q.chunks = slices.Insert(q.chunks, at, c)

	q.size += len(c.bytes)
	q.messages += int(c.messages)
	if c.messages > 0 {
		q.bytes += len(c.bytes)
	}
	q.own += int(c.own)
	if c.shared != nil {
		q.shared += len(c.bytes)
		s.Hold(c.shared)
	}
}

// subtract removes the unwritten part of the chunk c from the totals of q.
func (q *outputQueue) subtract(s *budget.Ledger, c *chunk) {
	q.messages -= int(c.messages)
	if c.messages > 0 {
		q.bytes -= len(c.bytes)
	}
	q.own -= int(c.own)
	if c.shared != nil {
		q.shared -= len(c.bytes)
		s.Release(c.shared)
	}
}

// front returns the first n bytes of q, in one slice for each chunk.
func (q *outputQueue) front(n int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, c := range q.chunks {
			if n <= 0 || !yield(c.bytes[:min(n, len(c.bytes))]) {
				return
			}
			n -= len(c.bytes)
		}
	}
}

// takeForWriter returns bytes from the front of q for a writer goroutine. The argument "limit"
// limits their number. The chunks that contain these bytes no longer count as pending.
func (q *outputQueue) takeForWriter(limit int) (bufs net.Buffers) {
	for i := 0; i < len(q.chunks) && limit > 0; i++ {
		c := &q.chunks[i]
		if c.messages > 0 {
			q.bytes -= len(c.bytes)
			q.messages -= int(c.messages)
			c.messages = 0
		}
		n := min(limit, len(c.bytes))
		bufs = append(bufs, c.bytes[:n])
		limit -= n
	}
	return bufs
}

// consume removes the first n bytes from q and reports whether any are left.
func (q *outputQueue) consume(s *budget.Ledger, n int) (left bool) {
	q.size -= n
	q.ready = max(q.ready-n, 0)

	finished := 0
	for n > 0 {
		c := &q.chunks[finished]
		if n < len(c.bytes) {
			q.trimChunk(c, n)
			break
		}
		q.subtract(s, c)
		n -= len(c.bytes)
		finished++
	}
	q.chunks = slices.Delete(q.chunks, 0, finished)
	return len(q.chunks) > 0
}

// trimChunk removes the first n bytes of c. n must be less than the length of c.
func (q *outputQueue) trimChunk(c *chunk, n int) {
	if c.messages > 0 {
		q.bytes -= n
	}
	if c.shared != nil {
		q.shared -= n
	}
	c.bytes = c.bytes[n:]
}

// discard drops all output in q.
func (q *outputQueue) discard(s *budget.Ledger) {
	for i := range q.chunks {
		q.subtract(s, &q.chunks[i])
	}
	q.chunks, q.size, q.ready = nil, 0, 0
}

// pendingMessages returns the number of messages in q, which may be nil.
func (q *outputQueue) pendingMessages() int {
	if q == nil {
		return 0
	}
	return q.messages
}

// unread returns the size and the number of the messages in q, without those that are held back.
// q may be nil.
func (q *outputQueue) unread() (bytes, messages int) {
	if q == nil {
		return 0, 0
	}
	return max(q.bytes-q.heldBytes, 0), max(q.messages-q.heldMessages, 0)
}

// countHeld must be called before the chunk c is pushed. Writes leave the held-back amounts
// unchanged, so it first lowers these amounts to what is left in q.
func (q *outputQueue) countHeld(c chunk, isHeld bool) {
	q.heldBytes, q.heldMessages = min(q.heldBytes, q.bytes), min(q.heldMessages, q.messages)
	if isHeld && c.messages > 0 {
		q.heldBytes += len(c.bytes)
		q.heldMessages += int(c.messages)
	}
}

// countNotice records that a notice of the given size will be pushed, and returns the unread bytes
// of messages and notices before it. Writes leave q.notices unchanged, so it first lowers that
// amount to the output without messages that is left in q.
func (q *outputQueue) countNotice(size int) (unread int) {
	earlier := min(q.notices, q.size-q.bytes)
	q.notices = earlier + size
	unread, _ = q.unread()
	return unread + earlier
}

// concat returns all bytes of q as one slice.
func (q *outputQueue) concat() (all []byte) {
	if q != nil {
		for i := range q.chunks {
			all = append(all, q.chunks[i].bytes...)
		}
	}
	return all
}

// maxWrite is how many bytes of waiting output are prepared at a time.
const maxWrite = 256 << 10

// Prepare returns how many bytes at the front of c.out the engine may write now. If the result is
// 0, the engine must stop writing until its method "flush" is called again.
func (sn *sender) Prepare(l *loop, c *conn) int {
	q := c.out
	if q.ready > 0 {
		return q.ready
	}

	n := l.sockets.Allow(l, c, min(q.size, maxWrite))
	if n == 0 {
		l.sockets.Wait(c)
		return 0
	}

	l.sockets.Count(l, c, n)
	if c.flags&isEncrypted != 0 {
		sn.encryptFront(l, c, n)
	} else {
		q.ready = n
	}
	return q.ready
}

// encryptFront replaces the first n bytes of c.out by their ciphertext, or closes c if that fails.
// Like bytes in the kernel's buffer, the ciphertext does not count as pending.
func (sn *sender) encryptFront(l *loop, c *conn, n int) {
	q, from := c.out, len(sn.ciphertext.bytes)
	defer func() { sn.ciphertext.bytes = sn.ciphertext.bytes[:from] }()
	for b := range q.front(n) {
		if err := c.aux.tls.Encrypt(b); err != nil {
			l.close(c, Failed)
			return
		}
	}

	b := bytes.Clone(sn.ciphertext.bytes[from:])
	encrypted := chunk{bytes: b, own: uint32(cap(b)), after: q.chunks[0].after}
	q.consume(&l.memory.Ledger, n)
	q.push(&l.memory.Ledger, encrypted, true)
	l.memory.Update(c)
}

// HandleWritten is called by the engine when it has written n bytes of c.out, or when writing has
// failed with err.
func (sn *sender) HandleWritten(l *loop, c *conn, n int, err error) {
	if err != nil {
		l.close(c, Failed)
		return
	}

	left := c.out.consume(&l.memory.Ledger, n)
	if n > 0 {
		c.out.lastWrite = l.seconds()
	}
	if !left {
		c.out = nil
	}
	l.memory.Update(c)

	if left {
		if n > 0 {
			if c.state == flushing {
				l.wheel.set(&l.conns, c, l.deadlineIn(flushTimeout))
			}
			l.catchUp.Advance(l, c)
		}
		return
	}

	l.slow.Continue(l, c)
	switch {
	case c.state == flushing:
		l.linger(c)
	case c.firstCatchUp() != nil:
		l.catchUp.Advance(l, c)
	}
	if p := c.requestState(); p != nil {
		l.requests.Schedule(c, p)
	}
}

// memory returns the bytes of memory that the output in q uses. q may be nil.
func (q *outputQueue) memory() int {
	if q == nil {
		return 0
	}
	return q.own + q.shared
}

// memoryShare is like memory, but divides each shared buffer among the chunks that refer to it.
func (q *outputQueue) memoryShare() (n int) {
	if q == nil {
		return 0
	}
	for _, c := range q.chunks {
		n += sizeOfChunk + int(c.own)
		if c.shared != nil {
			n += c.shared.Size / c.shared.Refs()
		}
	}
	return n
}

// unsentBytes returns how many bytes wait in q, which may be nil.
func (q *outputQueue) unsentBytes() int {
	if q == nil {
		return 0
	}
	return q.size
}
