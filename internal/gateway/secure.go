package gateway

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"time"
)

// With the epoll engine, crypto/tls runs between the socket and the session, without a goroutine.
//
//	socket ─> decrypt ─> unread ─> tls.Conn.Read ─> input
//	send ─> seal ─> tls.Conn.Write ─> loop.sealed ─> batch ─> socket
//
// Package crypto/tls gets the available input record by record. When the input is used up,
// crypto/tls gets a temporary error, and the read can be continued later, even in the middle of a
// record. A handshake cannot be continued that way, so it has a goroutine (handshake.go). A
// connection that is handed over keeps its TLS state, and from then on blocks on its socket like
// any net.Conn.

// secure is the net.Conn underneath a tls.Conn. It is owned by the handshake's goroutine during the
// handshake, then by the loop, and by the receiver of the connection after detach.
type secure struct {
	conn    *tls.Conn
	records tlsRecords // position of crypto/tls in the stream of records
	unread  []byte     // ciphertext that has not been passed to crypto/tls yet
	out     *loop      // crypto/tls writes its output to this loop's ciphertext buffer, loop.sealed
	shaking *handshake // nil after the handshake
	ended   bool       // the peer has closed its side
	behind  bool       // input may be left to decrypt, here or within crypto/tls
	away    *away      // set while the connection is detached from the loop
}

// away is the socket of a TLS connection that has been detached from its loop.
type away struct {
	net.Conn
	unsent []byte // pending ciphertext, sent before the next write
}

// nothing is the error that Read returns when no input is available. It is temporary, so crypto/tls
// allows further reads.
type nothing struct{}

func (nothing) Error() string   { return "nothing has come" }
func (nothing) Timeout() bool   { return true }
func (nothing) Temporary() bool { return true }

// Read passes available input to crypto/tls. It stops at the end of a record header or of a record,
// so that crypto/tls never buffers more than one record.
func (s *secure) Read(p []byte) (n int, err error) {
	if s.shaking != nil {
		return s.shaking.read(s, p)
	}
	if len(s.unread) == 0 {
		if s.away != nil {
			n, err = s.away.Read(p)
			s.records.pass(p[:n])
			return n, err
		}
		if s.ended {
			return 0, io.EOF
		}
		return 0, nothing{}
	}
	n = s.records.take(p, s.unread)
	if s.unread = s.unread[n:]; len(s.unread) == 0 {
		s.unread = nil
	}
	return n, nil
}

// Write takes the output of crypto/tls. It does not retain p.
func (s *secure) Write(p []byte) (int, error) {
	switch {
	case s.shaking != nil:
		s.shaking.out = append(s.shaking.out, p...)
	case s.away != nil:
		return s.away.write(p)
	default:
		s.out.sealed.bytes = append(s.out.sealed.bytes, p...)
	}
	return len(p), nil
}

func (a *away) write(p []byte) (int, error) {
	if unsent := a.unsent; unsent != nil {
		a.unsent = nil
		if _, err := a.Conn.Write(unsent); err != nil {
			return 0, err
		}
	}
	return a.Conn.Write(p)
}

// Close closes the socket if s is detached. Otherwise it does nothing, because the loop closes the
// socket.
func (s *secure) Close() error {
	if s.away != nil {
		return s.away.Close()
	}
	return nil
}

func (s *secure) LocalAddr() net.Addr {
	if s.away != nil {
		return s.away.LocalAddr()
	}
	return &net.TCPAddr{}
}

func (s *secure) RemoteAddr() net.Addr {
	if s.away != nil {
		return s.away.RemoteAddr()
	}
	return &net.TCPAddr{}
}

func (s *secure) SetDeadline(t time.Time) error     { return s.deadline(net.Conn.SetDeadline, t) }
func (s *secure) SetReadDeadline(t time.Time) error { return s.deadline(net.Conn.SetReadDeadline, t) }

func (s *secure) SetWriteDeadline(t time.Time) error { return s.deadline(net.Conn.SetWriteDeadline, t) }

func (s *secure) deadline(set func(net.Conn, time.Time) error, t time.Time) error {
	if s.away == nil {
		return nil // I/O on a loop never blocks, so it needs no deadline.
	}
	return set(s.away.Conn, t)
}

// secureOf returns the TLS state of nc if nc is a TLS connection that was detached from a loop, and
// nil otherwise.
func secureOf(nc net.Conn) *secure {
	if conn, ok := nc.(*tls.Conn); ok {
		s, _ := conn.NetConn().(*secure)
		return s
	}
	return nil
}

// socketOf returns the socket of a detached connection, which may speak TLS.
func socketOf(nc net.Conn) net.Conn {
	if s := secureOf(nc); s != nil {
		return s.away.Conn
	}
	if conn, ok := nc.(*tls.Conn); ok {
		return conn.NetConn()
	}
	return nc
}

// detach switches s to blocking I/O on the given socket, and returns the TLS connection. The
// argument "unsent" is ciphertext that has not been written yet.
func (s *secure) detach(socket net.Conn, unsent []byte) net.Conn {
	s.unread = bytes.Clone(s.unread)
	s.away = &away{socket, unsent}
	s.out = nil
	return s.conn
}

// attach reverses detach. It makes c continue the TLS session of s.
func (l *loop) attach(c *conn, s *secure) {
	unsent := s.away.unsent
	s.out, s.away, s.behind = l, nil, true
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
	case s.shaking != nil:
		s.shaking.end()
		l.read(c, false)
	default:
		s.ended = true
		l.decrypt(c, nil)
	}
}

// speaksTLS returns the TLS state of c. It returns nil if c does not use TLS or its handshake has
// not started.
func (c *conn) speaksTLS() *secure {
	if c.aux == nil {
		return nil
	}
	return c.aux.secure
}

// maxPlain is the maximum plaintext size of a TLS record (RFC 8446 section 5.1). With a read buffer
// of this size, crypto/tls never has to keep part of a record.
const maxPlain = 16 << 10

// decrypt decrypts b and any buffered ciphertext of c, and processes the plaintext. It does not
// retain b.
func (l *loop) decrypt(c *conn, b []byte) {
	if c.closing() {
		return
	}
	s := c.aux.secure
	if len(s.unread) > 0 {
		b = append(s.unread, b...)
	}
	s.unread = b
	for c.flags&paused == 0 && !c.closing() {
		from := len(l.sealed.bytes)
		n, err := s.conn.Read(l.opened)
		l.sendSealed(c, from)
		if n > 0 {
			l.input(c, l.opened[:n])
		}
		if c.hasEnded() {
			return // The connection, and with it s, may have been handed over to another goroutine.
		}
		if err != nil {
			s.behind = false
			l.readFailed(c, err)
			break
		}
	}
	s.unread = bytes.Clone(s.unread)
	s.behind = s.behind || len(s.unread) > 0 || s.ended
	l.g.tlsBuffers.release(s.conn)
	l.weigh(c)
}

// holds returns how many more bytes of memory s uses than an idle connection.
func (s *secure) holds() (n int) {
	if s.shaking != nil {
		return handshakeSize
	}
	if s.records.got > 0 || s.records.left > 0 {
		n = recordHead + int(s.records.size()) + bytes.MinRead
	}
	return n + cap(s.unread)
}

// readFailed handles an error from tls.Conn.Read, which may only mean that the input is used up.
func (l *loop) readFailed(c *conn, err error) {
	switch {
	case err == error(nothing{}):
	case err == io.EOF:
		l.noMore(c)
	default:
		l.close(c, Failed)
	}
}

// decryptAgain schedules the decryption of c's buffered input after reading has been resumed.
func (l *loop) decryptAgain(c *conn) {
	if c.flags&secured != 0 && c.aux.secure.behind {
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
	if _, err := c.aux.secure.conn.Write(b); err != nil {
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
	return last.conn == c.index && last.frames == &l.sealed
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
		last.bytes = l.sealed.bytes[from-len(last.bytes):]
		last.messages += int32(messages)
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
	// Only the bytes that CloseWrite produces matter, not its error.
	_ = c.aux.secure.conn.CloseWrite()
	l.sendSealed(c, from)
	l.settle(c)
}
