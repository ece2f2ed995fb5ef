package gateway

import (
	"errors"
	"net"
)

// prefixedConn is a connection from which some bytes have already been read. Its Read method
// returns those bytes first.
type prefixedConn struct {
	net.Conn
	unread []byte // owned by the reader
}

// PrefixConn returns a connection whose Read method first returns the bytes in the slice "unread"
// and then reads from conn. PrefixConn takes ownership of the slice.
func PrefixConn(conn net.Conn, unread []byte) net.Conn { return &prefixedConn{conn, unread} }

func (c *prefixedConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) == 0 {
		c.unread = nil
	}
	return n, nil
}

// CloseWrite shuts down the writing side of the connection, for a graceful close.
func (c *prefixedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// forwardedConn is a hijacked connection that a proxy has forwarded.
type forwardedConn struct {
	net.Conn
	origin origin
}

// RemoteAddr returns the address of the client behind the proxy.
func (c *forwardedConn) RemoteAddr() net.Addr { return c.origin.remote(c.Conn) }
