package gateway

import "bytes"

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
