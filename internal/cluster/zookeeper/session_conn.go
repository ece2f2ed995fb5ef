package zookeeper

import (
	"encoding/binary"
	"net"
	"time"

	"gopush/internal/cluster/registry"
)

// sessionConn is a connection that shortens the wait for a session. Without it, the ZooKeeper
// client would wait several session timeouts for a server that accepts the connection but never
// answers. That is too long: the client needs two thirds of the session timeout to notice that its
// server is silent, so it must try all other servers in the remaining third.
//
// sessionConn also extracts the granted session timeout, which the client does not expose.
type sessionConn struct {
	net.Conn
	timeout             *registry.Timeout
	sessionSetupTimeout time.Duration // timeout for establishing the session
	head                []byte        // the first bytes that the server has sent
}

// minSessionSetupTimeout is the minimum time that a server gets to establish a session.
const minSessionSetupTimeout = 250 * time.Millisecond

// wrapConn returns conn as a sessionConn. All servers together get a third of the session timeout
// to establish a session.
func (d *dialer) wrapConn(conn net.Conn) net.Conn {
	third := d.timeout.Get() / 3
	return &sessionConn{Conn: conn, timeout: d.timeout, sessionSetupTimeout: max(third/time.Duration(len(d.servers)), minSessionSetupTimeout)}
}

// grantedTimeoutOffset is the offset of the granted session timeout, in milliseconds, in the
// server's first response. It follows the length and the protocol version.
const grantedTimeoutOffset = 8

// Read reads from the connection, and records the granted timeout from the first response.
func (c *sessionConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	const headBytes = grantedTimeoutOffset + 4 // The timeout is an int32.
	if missing := headBytes - len(c.head); missing > 0 {
		c.head = append(c.head, b[:min(n, missing)]...)
		if len(c.head) == headBytes {
			millis := int32(binary.BigEndian.Uint32(c.head[grantedTimeoutOffset:]))
			c.timeout.SetGranted(time.Duration(millis) * time.Millisecond)
		}
	}
	return n, err
}

// SetReadDeadline sets the read deadline, but shortens it if it is zero or more than a session
// timeout away.
func (c *sessionConn) SetReadDeadline(t time.Time) error {
	// The ZooKeeper client sets a deadline more than a session timeout away only while it
	// establishes a session. Such a deadline is therefore replaced by sessionSetupTimeout.
	now, timeout := time.Now(), c.timeout.Get()
	switch {
	case t.IsZero():
		t = now.Add(timeout)
	case t.After(now.Add(timeout)):
		t = now.Add(c.sessionSetupTimeout)
	}
	return c.Conn.SetReadDeadline(t)
}
