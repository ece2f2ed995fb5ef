package gateway

import (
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
