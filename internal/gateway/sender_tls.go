package gateway

import "bytes"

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
	switch {
	case c.hasEnded():
		return
	case c.out != nil && sn.ExceedsLimits(l, c, len(b), messages):
		l.closeDiscarding(c, Slow, len(b))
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
	case c.out != nil:
		sn.enqueue(l, c, chunk{bytes: bytes.Clone(b), messages: int32(messages), after: sn.positionOf(c)}, nil)
		sn.ciphertext.bytes = sn.ciphertext.bytes[:from]
	case c.flags&batched != 0 && sn.ownsLastCiphertext(c):
		last := &sn.batch[len(sn.batch)-1]
		last.Bytes = sn.ciphertext.bytes[from-len(last.Bytes):]
		last.Meta.messages += int32(messages)
	case sn.mergeIntoBatch(c, b, messages):
		sn.ciphertext.bytes = sn.ciphertext.bytes[:from]
	case c.flags&batched != 0: // The batch must be sent first, which resets sn.ciphertext.
		b = bytes.Clone(b)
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
