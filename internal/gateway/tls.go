package gateway

import (
	"io"

	"gopush/internal/gateway/tlsconn"
)

// With the epoll engine, package tlsconn decrypts between the socket and the protocol:
//
//	socket ─> Decrypt ─> loop.input ─> protocol

// tlsSessions is the part of a loop that runs TLS handshakes and decrypts input. It owns the buffer
// for plaintext. Output is encrypted by the sender (sender_tls.go).
type tlsSessions struct {
	plaintext []byte // buffer for decrypted input
	pending   []id   // connections with buffered input to decrypt
}

// Init prepares ts for use.
func (ts *tlsSessions) Init() { ts.plaintext = make([]byte, tlsconn.MaxPlaintext) }

// HasWork reports whether buffered input waits for the next turn.
func (ts *tlsSessions) HasWork() bool { return len(ts.pending) > 0 }

// Attach makes c continue the TLS session s, which had been detached from a loop.
func (ts *tlsSessions) Attach(l *loop, c *conn, s *tlsconn.Conn) {
	unsent := s.Attach(l.sender.Ciphertext())
	c.ensureAux().tls = s
	if len(unsent) > 0 {
		l.sender.Send(l, c, unsent, 0)
	}
	c.flags |= isEncrypted
}

// tlsState returns the TLS state of c. It returns nil if c does not use TLS or its handshake has
// not started.
func (c *conn) tlsState() *tlsconn.Conn {
	if c.aux == nil {
		return nil
	}
	return c.aux.tls
}

// Decrypt decrypts b and any buffered ciphertext of c, and processes the plaintext. It does not
// retain b.
func (ts *tlsSessions) Decrypt(l *loop, c *conn, b []byte) {
	if c.isClosing() {
		return
	}
	s := c.aux.tls
	s.Receive(b)
	for c.flags&paused == 0 && !c.isClosing() {
		from := len(*l.sender.Ciphertext())
		n, err := s.Decrypt(ts.plaintext)
		l.sender.SendTLSControl(l, c, from)
		if n > 0 {
			l.input(c, ts.plaintext[:n])
		}
		if err != nil && !c.hasEnded() {
			ts.handleDecryptError(l, c, err)
		}
		if c.hasEnded() {
			return // The connection, and with it s, may have been handed over to another goroutine.
		}
		if err != nil {
			break
		}
	}
	s.Suspend()
	l.memory.Update(c)
}

// handleDecryptError handles an error from tlsconn.Conn.Decrypt, which may only mean that the input
// is used up.
func (ts *tlsSessions) handleDecryptError(l *loop, c *conn, err error) {
	switch {
	case err == tlsconn.ErrNoInput:
	case err == io.EOF:
		l.requests.EndInput(l, c)
	default:
		l.close(c, Failed)
	}
}

// ScheduleDecrypt schedules the decryption of c's buffered input after reading has been resumed.
func (ts *tlsSessions) ScheduleDecrypt(c *conn) {
	if c.flags&isEncrypted != 0 && c.aux.tls.HasBuffered() {
		ts.pending = append(ts.pending, c.id)
	}
}

// DecryptPending decrypts the buffered input of the connections that ScheduleDecrypt has scheduled.
func (ts *tlsSessions) DecryptPending(l *loop) {
	pending := ts.pending
	ts.pending = nil
	for _, id := range pending {
		if c := l.find(id); c != nil && c.flags&paused == 0 {
			ts.Decrypt(l, c, nil)
		}
	}
}
