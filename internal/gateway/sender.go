package gateway

import (
	"bytes"
	"slices"

	"gopush/internal/gateway/poll"
)

// A loop collects the writes of one turn in a batch, because the engine may be able to send them
// with fewer system calls than one per socket.
//
//	Send ─> batch ─┬─ batch is full, turn ends, or order requires it ─> Flush ─> socket
//	  │            └─ the socket is full ───────┐
//	  └─ the kernel's memory is short ─> the connection's output queue ─> Prepare ─> socket
//
// A connection has at most one entry in the batch, and while it has one, its output queue is empty.
// Further output for the connection is appended to a copy of that entry, up to maxMerged bytes.

// sender is the part of a loop that writes to sockets. It owns the batch and the ciphertext in it,
// and the output queue of each connection, conn.out.
type sender struct {
	batch      []batchEntry
	ciphertext frames // encrypted output that is in the batch
	copies     frames // the output of SendCopy that is in the batch
	position   int64  // ID of the client's last message before this send, or 0; see SetPosition

	late map[uint32]lateClient // by connection index; see sender_progress.go
}

// Unsent returns how many bytes for c are in the batch or in its output queue.
func (sn *sender) Unsent(c *conn) int {
	n := c.out.unsentBytes()
	if c.flags&batched != 0 {
		n += len(sn.batch[c.batchIndex].Bytes)
	}
	return n
}

// maxBatch is the maximum number of sends in a batch. It equals the number of writes allowed in one
// turn of the loop. It is no larger because a batch keeps a processor in the kernel for some
// milliseconds. Compared with a baseline program in C, a broadcast to 10,000 subscribers cost 0.96
// times as much with batches of 64, 0.90 with 256, and 0.87 with 512.
const maxBatch = turnBudget

// maxMerged is the maximum number of bytes that are merged into one connection's batch entry. If
// more would be needed, the batch is sent first.
const maxMerged = 16 << 10

// batchEntry is one send of a batch.
type batchEntry = poll.Send[sendInfo]

// sendInfo is what a loop needs to know to handle the result of a send.
type sendInfo struct {
	// frames owns the buffer of the send and may reuse it afterwards. It is nil if the buffer never
	// changes.
	frames   *frames
	after    int64  // ID of the last message that precedes this send
	conn     uint32 // index of the connection in the loop
	messages int32  // number of messages whose last byte is in this send
	copied   bool   // the bytes of the send are a private copy
}

// Send sends b to c, after any output that is already pending. The bytes are written with the
// current batch, and the caller must not change them afterwards. If c has ended, they are
// discarded.
//
// The argument "messages" is the number of messages whose last byte is in b. If that number is 0, b
// does not count towards the limits on pending output, and the caller must limit such output
// itself.
func (sn *sender) Send(l *loop, c *conn, b []byte, messages int) {
	sn.SendFrames(l, c, b, messages, nil)
}

// SendFrames is like Send for bytes that are part of the buffer of f. If the bytes have to be
// queued, SendFrames calls f.hold, so that the buffer is not reused.
func (sn *sender) SendFrames(l *loop, c *conn, b []byte, messages int, f *frames) {
	isUnhindered := c.out == nil && l.g.sockets.HasPlenty(len(b))
	if !isUnhindered && sn.mustWait(l, c, len(b)) {
		sn.sendLater(l, c, b, messages, f, false)
		return
	}

	l.sockets.Count(l, c, len(b))
	switch {
	case c.hasEnded():
	case c.flags&isEncrypted != 0:
		sn.encryptAndSend(l, c, b, messages)
	default:
		sn.sendPlain(l, c, b, messages, f)
	}
}

// maxCopies is the size of sender.copies, in bytes, at which the batch is sent.
const maxCopies = 256 << 10

// SendCopy is like Send for bytes that differ for each connection. The function appendTo appends
// them to a buffer that the loop reuses, so they leave no garbage.
func (sn *sender) SendCopy(l *loop, c *conn, messages int, appendTo func(dst []byte) []byte) {
	// Flush must not reset the buffer, because SendFrames may flush before it has used the bytes.
	if len(sn.batch) == 0 {
		sn.copies.reset(2 * maxCopies)
	}

	from := len(sn.copies.bytes)
	sn.copies.bytes = appendTo(sn.copies.bytes)
	sn.SendFrames(l, c, sn.copies.bytes[from:], messages, &sn.copies)

	if len(sn.copies.bytes) >= maxCopies {
		sn.Flush(l)
		sn.copies.reset(2 * maxCopies)
	}
}

// mustWait reports whether new output of the given size has to wait, either behind other output or
// for the socketBudget.
func (sn *sender) mustWait(l *loop, c *conn, size int) bool {
	if c.flags&isEncrypted == 0 && c.tlsState() != nil {
		return false // The output of a handshake must not be encrypted later.
	}
	size += sn.Unsent(c)
	return c.out != nil || l.sockets.Allow(l, c, size) < size
}

// sendLater appends b to c's output queue, or closes c if that would exceed its limits. Unless b is
// ready (see outputQueue.push), it stays unencrypted until Prepare reaches it.
func (sn *sender) sendLater(l *loop, c *conn, b []byte, messages int, f *frames, isReady bool) {
	sn.FlushConn(l, c)
	switch {
	case c.hasEnded():
	case sn.ExceedsLimits(l, c, len(b), messages):
		l.closeDiscarding(c, Slow, len(b))
	case len(b) > 0: // No write would ever remove an empty chunk.
		sn.enqueue(l, c, chunk{bytes: b, messages: int32(messages), after: sn.positionOf(c)}, f, isReady)
	}
}

// sendPlain sends b without encrypting it, and without asking the socketBudget.
func (sn *sender) sendPlain(l *loop, c *conn, b []byte, messages int, f *frames) {
	if sn.mergeIntoBatch(c, b, messages) {
		return
	}
	sn.FlushConn(l, c)
	switch {
	case c.hasEnded():
	case c.fd < 0 && c.out == nil && c.stream().offer(b):
	case c.out != nil || c.fd < 0:
		sn.sendLater(l, c, b, messages, f, true)
	case len(b) > 0:
		sn.addToBatch(l, c, b, messages, f)
	}
}

// addToBatch adds b to the batch, which must not have an entry for c yet.
func (sn *sender) addToBatch(l *loop, c *conn, b []byte, messages int, f *frames) {
	c.flags |= batched
	c.batchIndex = uint16(len(sn.batch))
	sn.batch = append(sn.batch, batchEntry{Bytes: b, FD: c.fd, Meta: sendInfo{frames: f, conn: c.index, messages: int32(messages), after: sn.positionOf(c)}})
	if len(sn.batch) == maxBatch {
		sn.Flush(l)
	}
}

// mergeIntoBatch appends b to a copy of c's entry in the batch, and reports whether it did. It
// fails if c has no entry or the entry would exceed maxMerged.
func (sn *sender) mergeIntoBatch(c *conn, b []byte, messages int) bool {
	if c.flags&batched == 0 {
		return false
	}
	s := &sn.batch[c.batchIndex]
	if len(s.Bytes)+len(b) > maxMerged {
		return false
	}
	if !s.Meta.copied {
		s.Bytes, s.Meta.frames, s.Meta.copied = slices.Clip(s.Bytes), nil, true
	}
	s.Bytes = append(s.Bytes, b...)
	s.Meta.messages += int32(messages)
	return true
}

// FlushConn sends the batch if the batch has an entry for c, so that the caller's next action on c
// happens after that write. If the write fails, c has ended when FlushConn returns.
func (sn *sender) FlushConn(l *loop, c *conn) {
	if c.flags&batched != 0 {
		sn.Flush(l)
	}
}

// Flush sends the batch, and then recycles the buffers and finished fan-out passes that the
// batch referred to.
func (sn *sender) Flush(l *loop) {
	if len(sn.batch) > 0 {
		sn.putMessageFirst(l)
		l.poll.sendAll(sn.batch)
		for i := range sn.batch {
			sn.handleResult(l, &sn.batch[i])
		}
		clear(sn.batch)
		sn.batch = sn.batch[:0]
	}
	l.requests.RecycleAnswers()
	sn.ciphertext.reset(maxSpareCiphertext)
	l.fanout.Recycle(l)
}

// putMessageFirst swaps the sends of a batch that has only an answer and then a message. Each send
// takes several microseconds, and a subscriber should not wait for the answer to the publisher.
//
// A larger batch keeps its order. The loop is then busy, and publishers need their answers to
// prepare their next pushes. Reordering such batches costs about 15 % more CPU time for each push.
func (sn *sender) putMessageFirst(l *loop) {
	batch := sn.batch
	if len(batch) != 2 || batch[0].Meta.messages > 0 || batch[1].Meta.messages == 0 {
		return
	}
	batch[0], batch[1] = batch[1], batch[0]
	l.conns.At(batch[0].Meta.conn).batchIndex = 0
	l.conns.At(batch[1].Meta.conn).batchIndex = 1
}

// handleResult handles the result of s. It queues any bytes that the socket did not accept.
func (sn *sender) handleResult(l *loop, s *batchEntry) {
	c := l.conns.At(s.Meta.conn)
	c.flags &^= batched
	n, err := s.Outcome()
	switch {
	case c.hasEnded():
	case err != nil:
		l.closeDiscarding(c, Failed, len(s.Bytes))
	case n < len(s.Bytes):
		sn.enqueue(l, c, chunk{bytes: s.Bytes[n:], messages: s.Meta.messages, after: s.Meta.after}, s.Meta.frames, true)
	}
}

// positionOf returns the ID of the last message that c got before the messages that are now being
// sent to it.
func (sn *sender) positionOf(c *conn) int64 {
	if sn.position != 0 {
		return sn.position
	}
	return c.first.seen
}

// SetPosition is called before messages of the subscription s are sent to c, so that operators can
// see which message a slow client got last (Connection.Sent). The argument "before" is the ID of
// the last message of s that c already has. The caller must call ClearPosition after sending.
func (sn *sender) SetPosition(c *conn, s *subscription, before int64) {
	sn.position = max(before, lowestID)
	if s != &c.first {
		sn.position = max(sn.position, c.first.seen)
	}
}

// ClearPosition undoes SetPosition.
func (sn *sender) ClearPosition() { sn.position = 0 }

// lowestID is a message ID below those of all messages.
const lowestID = 1

// enqueue adds a chunk to c's output queue. If f is not nil, f owns the chunk's bytes. The last
// argument is that of outputQueue.push.
func (sn *sender) enqueue(l *loop, c *conn, piece chunk, f *frames, isReady bool) {
	if c.out == nil {
		c.out = &outputQueue{lastWrite: l.seconds()}
		if c.state == open && c.flags&(listensOnly|isUnproven) == 0 {
			// The client must read some of its answers within this time.
			l.wheel.set(&l.conns, c, l.deadlineIn(l.g.cfg.IdleTimeout))
		}
	}

	if f == &sn.ciphertext || f == &sn.copies {
		// Copy, so that a few bytes do not keep the loop's shared buffer alive.
		piece.bytes, f = bytes.Clone(piece.bytes), nil
	}
	if f != nil {
		piece.shared = f.hold()
	} else {
		piece.own = uint32(cap(piece.bytes))
	}

	c.out.countHeld(piece, !sn.IsBehind(l, c))
	c.out.push(&l.memory.Ledger, piece, isReady)
	l.memory.Update(c)
	if !c.out.isWaiting {
		l.engine(c).flush(l, c)
	}
}

// Limits on sender.ciphertext, the ciphertext buffer that all connections of a loop share.
const (
	maxCiphertext      = 256 << 10 // the batch is sent once the buffer holds this many bytes
	maxSpareCiphertext = 2 * maxCiphertext
)

// encryptAndSend encrypts b and sends it to c. It is the form of sender.Send for TLS connections.
func (sn *sender) encryptAndSend(l *loop, c *conn, b []byte, messages int) {
	if len(sn.ciphertext.bytes) >= maxCiphertext {
		sn.Flush(l)
	}
	if c.hasEnded() {
		return
	}
	from := len(sn.ciphertext.bytes)
	if err := c.aux.tls.Encrypt(b); err != nil {
		sn.ciphertext.bytes = sn.ciphertext.bytes[:from]
		l.closeDiscarding(c, Failed, len(b))
		return
	}
	sn.sendCiphertext(l, c, from, messages)
}

// ownsLastCiphertext reports whether the last entry of the batch belongs to c and has its bytes in
// sn.ciphertext. If so, the entry can be extended to include newly appended ciphertext.
func (sn *sender) ownsLastCiphertext(c *conn) bool {
	last := &sn.batch[len(sn.batch)-1]
	return last.Meta.conn == c.index && last.Meta.frames == &sn.ciphertext
}

// sendCiphertext sends the ciphertext sn.ciphertext.bytes[from:] to c, after any output that
// the batch already has for c.
func (sn *sender) sendCiphertext(l *loop, c *conn, from, messages int) {
	b := sn.ciphertext.bytes[from:]
	switch {
	case c.flags&batched != 0 && sn.ownsLastCiphertext(c):
		last := &sn.batch[len(sn.batch)-1]
		last.Bytes = sn.ciphertext.bytes[from-len(last.Bytes):]
		last.Meta.messages += int32(messages)
	case sn.mergeIntoBatch(c, b, messages):
		sn.ciphertext.bytes = sn.ciphertext.bytes[:from]
	case c.flags&batched != 0 || c.out != nil: // Sending the batch first resets sn.ciphertext.
		b = bytes.Clone(b)
		sn.ciphertext.bytes = sn.ciphertext.bytes[:from]
		sn.FlushConn(l, c)
		sn.sendPlain(l, c, b, messages, nil)
	default:
		sn.addToBatch(l, c, b, messages, &sn.ciphertext)
	}
}

// SendTLSControl sends sn.ciphertext.bytes[from:], which crypto/tls wrote on its own, such as
// alerts and answers to key updates.
func (sn *sender) SendTLSControl(l *loop, c *conn, from int) {
	if own := bytes.Clone(sn.ciphertext.bytes[from:]); len(own) > 0 {
		sn.ciphertext.bytes = sn.ciphertext.bytes[:from]
		sn.sendPlain(l, c, own, 1, nil)
	}
}

// SendCloseAlert sends the TLS close alert, if c uses TLS and has no pending output.
func (sn *sender) SendCloseAlert(l *loop, c *conn) {
	if c.flags&isEncrypted == 0 || c.out != nil {
		return
	}
	from := len(sn.ciphertext.bytes)
	c.aux.tls.CloseWrite()
	sn.SendTLSControl(l, c, from)
	sn.FlushConn(l, c)
}

// Ciphertext returns the buffer to which the TLS connections of the loop append their output.
func (sn *sender) Ciphertext() *[]byte { return &sn.ciphertext.bytes }
