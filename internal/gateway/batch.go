package gateway

import (
	"bytes"
	"slices"
	"syscall"
)

// What a loop sends to its sockets within a turn leaves in batches: the engine may have a cheaper
// way for many than one system call each.
//
//	send ─> batch ─┬─ full, or the turn ends, or something must come after ─> sendAll ─> sent
//	               └─ a connection whose socket is full: its queue
//
// A connection is in the batch at most once, and then nothing waits in its queue. What comes behind is copied behind it, if it is not much.

// maxBatch is how many sends leave together, at most those of a turn: they keep a processor in the kernel for some
// milliseconds. A broadcast to 10,000 cost 0.96 of the C floor with 64, 0.90 with 256, 0.87 with 512.
const maxBatch = slice

// maxCopied is how many bytes for one connection are copied together. Above that the batch leaves first.
const maxCopied = 16 << 10

// sending is one send of a batch.
type sending struct {
	bytes    []byte  // not changed until it has been sent
	frames   *frames // that bytes are of, and that may be reused when they have been sent; nil: nobody changes them
	conn     uint32  // its place in the loop
	fd       int32
	copied   bool  // bytes are nobody else's
	messages int32 // that end in bytes
	result   int32 // how much the socket took, or below 0 the number of an error; set by sendAll
	after    int64 // chunk.after
}

// outcome returns how much was sent. A socket that takes nothing now is no error.
func (s *sending) outcome() (n int, err error) {
	switch errno := syscall.Errno(-s.result); {
	case s.result >= 0:
		return int(s.result), nil
	case errno == syscall.EAGAIN || errno == syscall.EINTR:
		return 0, nil
	default:
		return 0, errno
	}
}

// send sends b, in which so many messages end, to c behind what waits for it already; with 0
// it counts as nothing that waits, and is bounded by whoever sends it. b must not be changed any more.
// It leaves when the batch does. What is sent to a connection that has ended is lost.
func (l *loop) send(c *conn, b []byte, messages int) { l.sendFrames(c, b, messages, nil) }

// sendFrames is send for bytes of f, which is told if they are held on to.
func (l *loop) sendFrames(c *conn, b []byte, messages int, f *frames) {
	switch {
	case c.hasEnded():
	case c.flags&secured != 0:
		l.seal(c, b, messages)
	default:
		l.sendPlain(c, b, messages, f)
	}
}

// sendPlain sends b as it is.
func (l *loop) sendPlain(c *conn, b []byte, messages int, f *frames) {
	if l.copied(c, b, messages) {
		return
	}
	l.settle(c)
	switch {
	case c.hasEnded():
	case c.out != nil && l.overfull(c, len(b), messages):
		l.closeWithout(c, Slow, len(b))
	case c.out != nil || c.fd < 0:
		l.wait(c, chunk{bytes: b, messages: int32(messages), after: l.reached(c)}, f)
	default:
		l.enterBatch(c, b, messages, f)
	}
}

// enterBatch has b leave with the batch, which has nothing of c.
func (l *loop) enterBatch(c *conn, b []byte, messages int, f *frames) {
	c.flags |= batched
	c.place = uint16(len(l.batch))
	l.batch = append(l.batch, sending{bytes: b, frames: f, conn: c.index, fd: c.fd, messages: int32(messages), after: l.reached(c)})
	if len(l.batch) == maxBatch {
		l.sendBatch()
	}
}

// copied adds b to a copy of what the batch has for c; false: it has nothing, or too much.
func (l *loop) copied(c *conn, b []byte, messages int) bool {
	if c.flags&batched == 0 {
		return false
	}
	s := &l.batch[c.place]
	if len(s.bytes)+len(b) > maxCopied {
		return false
	}
	if !s.copied {
		s.bytes, s.frames, s.copied = slices.Clip(s.bytes), nil, true
	}
	s.bytes = append(s.bytes, b...)
	s.messages += int32(messages)
	return true
}

// settle has c out of the batch: whatever comes next comes after it. If its socket has failed, c has ended.
func (l *loop) settle(c *conn) {
	if c.flags&batched != 0 {
		l.sendBatch()
	}
}

// sendBatch sends what is in the batch, and gives walks back whose frames were in it.
func (l *loop) sendBatch() {
	if len(l.batch) > 0 {
		l.poll.sendAll(l.batch)
		for i := range l.batch {
			l.sent(&l.batch[i])
		}
		clear(l.batch)
		l.batch = l.batch[:0]
	}
	l.calls.leaving.reset(maxSpareAnswers)
	l.sealed.reset(maxSpareSealed)
	l.recycle()
}

// sent has the rest of s wait until its socket has room, if it did not take all.
func (l *loop) sent(s *sending) {
	c := l.conns.at(s.conn)
	c.flags &^= batched
	n, err := s.outcome()
	switch {
	case c.hasEnded():
	case err != nil:
		l.closeWithout(c, Failed, len(s.bytes))
	case n < len(s.bytes):
		l.wait(c, chunk{bytes: s.bytes[n:], messages: s.messages, after: s.after}, s.frames)
	}
}

// reached returns the ID of the last message that c got before the messages that are now being sent
// to it.
func (l *loop) reached(c *conn) int64 {
	if l.before != 0 {
		return l.before
	}
	return c.first.seen
}

// setBefore says that messages of s are sent next, and that c has all up to before without them. l.before is set to 0 when they are.
func (l *loop) setBefore(c *conn, s *subscription, before int64) {
	l.before = max(before, beforeAll)
	if s != &c.first {
		l.before = max(l.before, c.first.seen)
	}
}

// beforeAll is a message ID below those of all messages.
const beforeAll = 1

// wait queues piece for c. Its bytes are of f, if that is not nil.
func (l *loop) wait(c *conn, piece chunk, f *frames) {
	if c.out == nil {
		c.out = &queue{moved: l.seconds()}
		if c.state == open && c.flags&(listens|isUnproven) == 0 {
			l.wheel.set(&l.conns, c, l.in(l.g.cfg.IdleTimeout)) // for some of the answers to be read
		}
	}
	if f == &l.sealed { // a few bytes are not to hold what was encrypted for all
		piece.bytes, f = bytes.Clone(piece.bytes), nil
	}
	if f != nil {
		piece.of = f.hold()
	} else {
		piece.own = uint32(cap(piece.bytes))
	}
	c.out.put(&l.scales, piece)
	l.weigh(c)
	l.engine(c).flush(l, c)
}
