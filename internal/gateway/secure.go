package gateway

import (
	"bytes"
	"io"

	"gopush/internal/gateway/tlsconn"
)

// With the epoll engine, package tlsconn decrypts between the socket and the protocol:
//
//	socket ─> decrypt ─> input

// attach makes c continue the TLS session s, which had been detached from a loop.
func (l *loop) attach(c *conn, s *tlsconn.Conn) {
	unsent := s.Attach(&l.sealed.bytes)
	c.more().secure = s
	if len(unsent) > 0 {
		l.send(c, unsent, 0)
	}
	c.flags |= secured
}

// comes processes bytes that were read from c's socket, decrypting them if necessary. It does not
// retain b.
func (l *loop) comes(c *conn, b []byte) {
	if c.flags&secured != 0 {
		l.decrypt(c, b)
	} else {
		l.input(c, b)
	}
}

// comesNoMore handles the end of input on c's socket.
func (l *loop) comesNoMore(c *conn) {
	switch s := c.speaksTLS(); {
	case s == nil || c.closing():
		l.noMore(c)
	case s.InHandshake():
		s.ReceiveEOF()
		l.read(c, false)
	default:
		s.ReceiveEOF()
		l.decrypt(c, nil)
	}
}

// speaksTLS returns the TLS state of c. It returns nil if c does not use TLS or its handshake has
// not started.
func (c *conn) speaksTLS() *tlsconn.Conn {
	if c.aux == nil {
		return nil
	}
	return c.aux.secure
}

// decrypt decrypts b and any buffered ciphertext of c, and processes the plaintext. It does not
// retain b.
func (l *loop) decrypt(c *conn, b []byte) {
	if c.closing() {
		return
	}
	s := c.aux.secure
	s.Receive(b)
	for c.flags&paused == 0 && !c.closing() {
		from := len(l.sealed.bytes)
		n, err := s.Decrypt(l.opened)
		l.sendSealed(c, from)
		if n > 0 {
			l.input(c, l.opened[:n])
		}
		if c.hasEnded() {
			return // The connection, and with it s, may have been handed over to another goroutine.
		}
		if err != nil {
			l.readFailed(c, err)
			break
		}
	}
	s.Suspend()
	l.weigh(c)
}

// readFailed handles an error from Decrypt, which may only mean that the input is used up.
func (l *loop) readFailed(c *conn, err error) {
	switch {
	case err == tlsconn.ErrNoInput:
	case err == io.EOF:
		l.noMore(c)
	default:
		l.close(c, Failed)
	}
}

// decryptAgain schedules the decryption of c's buffered input after reading has been resumed.
func (l *loop) decryptAgain(c *conn) {
	if c.flags&secured != 0 && c.aux.secure.HasBuffered() {
		l.behind = append(l.behind, c.id)
	}
}

// decryptMore decrypts the buffered input of the connections that decryptAgain has scheduled.
func (l *loop) decryptMore() {
	behind := l.behind
	l.behind = nil
	for _, id := range behind {
		if c := l.find(id); c != nil && c.flags&paused == 0 {
			l.decrypt(c, nil)
		}
	}
}

// Limits on loop.sealed, the ciphertext buffer that all connections of a loop share.
const (
	maxSealed      = 256 << 10 // bytes at which the batch is sent
	maxSpareSealed = 2 * maxSealed
)

// seal encrypts b and sends it to c. It is the form of loop.send for TLS connections.
func (l *loop) seal(c *conn, b []byte, messages int) {
	if len(l.sealed.bytes) >= maxSealed {
		l.sendBatch()
	}
	switch {
	case c.hasEnded():
		return
	case c.out != nil && l.overfull(c, len(b), messages):
		l.closeWithout(c, Slow, len(b))
		return
	}
	from := len(l.sealed.bytes)
	if err := c.aux.secure.Encrypt(b); err != nil {
		l.sealed.bytes = l.sealed.bytes[:from]
		l.closeWithout(c, Failed, len(b))
		return
	}
	l.sendFrom(c, from, messages)
}

// sealedLast reports whether the last entry of the batch belongs to c and is at the end of
// l.sealed.
func (l *loop) sealedLast(c *conn) bool {
	last := &l.batch[len(l.batch)-1]
	return last.Meta.conn == c.index && last.Meta.frames == &l.sealed
}

// sendFrom sends the ciphertext l.sealed.bytes[from:] to c, after any output that the batch already
// has for c.
func (l *loop) sendFrom(c *conn, from, messages int) {
	b := l.sealed.bytes[from:]
	switch {
	case c.out != nil:
		l.wait(c, chunk{bytes: bytes.Clone(b), messages: int32(messages), after: l.reached(c)}, nil)
		l.sealed.bytes = l.sealed.bytes[:from]
	case c.flags&batched != 0 && l.sealedLast(c):
		last := &l.batch[len(l.batch)-1]
		last.Bytes = l.sealed.bytes[from-len(last.Bytes):]
		last.Meta.messages += int32(messages)
	case l.copied(c, b, messages):
		l.sealed.bytes = l.sealed.bytes[:from]
	case c.flags&batched != 0: // The batch must be sent first, which resets l.sealed.
		b = bytes.Clone(b)
		l.settle(c)
		l.sendPlain(c, b, messages, nil)
	default:
		l.enterBatch(c, b, messages, &l.sealed)
	}
}

// sendSealed sends l.sealed.bytes[from:], which crypto/tls wrote on its own, such as alerts and
// answers to key updates.
func (l *loop) sendSealed(c *conn, from int) {
	if own := bytes.Clone(l.sealed.bytes[from:]); len(own) > 0 {
		l.sealed.bytes = l.sealed.bytes[:from]
		l.sendPlain(c, own, 1, nil)
	}
}

// goodbye sends the TLS close alert, if c uses TLS and has no pending output.
func (l *loop) goodbye(c *conn) {
	if c.flags&secured == 0 || c.out != nil {
		return
	}
	from := len(l.sealed.bytes)
	c.aux.secure.CloseWrite()
	l.sendSealed(c, from)
	l.settle(c)
}
