package gateway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"

	"gopush/internal/gateway/tlsconn"
)

// With the epoll engine, package tlsconn decrypts between the socket and the protocol:
//
//	socket ─> Decrypt ─> loop.input ─> protocol

// tlsSessions is the part of a loop that runs TLS handshakes and decrypts input. It owns the buffer
// for plaintext. Output is encrypted by the sender (sender.go).
type tlsSessions struct {
	plaintext []byte            // buffer for decrypted input
	pending   []id              // connections with buffered input to decrypt
	queued    map[id]*handshake // handshakes that wait in a handshakeQueue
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

// peerCertificates is the certificate chain that a client sent: its own certificate, followed by
// the intermediate ones.
type peerCertificates struct {
	conn  id
	chain []*x509.Certificate
}

// EndUntrusted calls the function "trusts" with the client certificate chain of each TLS connection
// of ln. It closes the connections for which the function returns false, and returns their number.
// Only connections that event loops serve are checked. The function may be slow, because it does
// not run on a loop.
func (g *Gateway) EndUntrusted(ctx context.Context, ln *Listener, trusts func(chain []*x509.Certificate) bool) (closed int) {
	for _, l := range g.loops {
		all, ok := askLoop(ctx, l, func(l *loop, found chan<- []peerCertificates) { l.tls.findCertificates(l, ln, found) })
		if !ok {
			return closed
		}
		var ended []id
		for _, p := range all {
			if !trusts(p.chain) {
				ended = append(ended, p.conn)
			}
		}
		closed += len(ended)
		l.do(func(l *loop) { l.disconnectEach(ended, Kicked) })
	}
	return closed
}

// findCertificates collects the certificate chains of the clients of ln and sends them on the
// channel "found". This may take several turns of the loop.
func (ts *tlsSessions) findCertificates(l *loop, ln *Listener, found chan<- []peerCertificates) {
	var all []peerCertificates
	l.visitConns(func(c *conn) int {
		conn := c.tlsConn()
		if c.listener != ln.number || conn == nil {
			return 0
		}
		all = append(all, peerCertificates{c.id, conn.ConnectionState().PeerCertificates})
		return 1
	}, func() { found <- all })
}

// tlsConn returns the TLS connection of c after its handshake, or nil.
func (c *conn) tlsConn() *tls.Conn {
	// Check that the handshake has finished, because ConnectionState would block the loop until
	// then.
	if c.flags&isEncrypted != 0 {
		return c.aux.tls.TLS()
	}
	if c.aux == nil || c.aux.net == nil {
		return nil
	}
	nc := c.aux.net.nc
	if s := c.stream(); s != nil {
		nc = s.Conn
	}
	conn, _ := nc.(*tls.Conn)
	return conn
}

// PeerCertificates returns the certificate chain that the client sent, its own certificate first. c
// must have been returned by Listener.Accept.
func PeerCertificates(c net.Conn) []*x509.Certificate {
	if h, ok := c.(*httpConn); ok {
		c = h.Conn
	}
	if conn, ok := c.(*tls.Conn); ok {
		return conn.ConnectionState().PeerCertificates
	}
	return nil
}

// A client that uses https:// on a port without TLS, or http:// on a port with TLS, immediately
// gets a plain HTTP answer. Browsers, curl and most libraries then report the mistake. Without an
// answer they would report a broken connection or wait for a timeout.

const tlsHandshake = 22 // the first byte of a TLS connection: RFC 8446, section 5.1

var (
	errPlainPort = newRefusal(http.StatusBadRequest, BadHandshake, "this port does not use TLS: connect with http://, ws:// or tcp://")
	errTLSPort   = newRefusal(http.StatusBadRequest, BadHandshake, "this port uses TLS: connect with https://, wss:// or tls://")
)

// plaintextRefusal returns the answer for a client that does not use TLS on a TLS port, based on
// the first byte that it sent. It returns nil unless the client speaks HTTP or RESP.
func plaintextRefusal(first byte) []byte {
	switch {
	case isUpper(first):
		return errTLSPort.answer().Response()
	case first == '*':
		return []byte("-ERR this port uses TLS: connect with rediss:// or tls://\r\n")
	}
	return nil
}

// refusePlaintext answers a client that does not use TLS on a port with TLS.
func (ts *tlsSessions) refusePlaintext(l *loop, c *conn, b []byte) {
	if answer := plaintextRefusal(b[0]); answer != nil {
		l.sender.Send(l, c, answer, 0)
	}
	ts.failHandshake(l, c, tlsconn.ErrNotTLS)
}

// isUpper reports whether b may begin an HTTP method.
func isUpper(b byte) bool { return b >= 'A' && b <= 'Z' }
