package gateway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
)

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
