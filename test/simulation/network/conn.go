package network

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"gopush/test/simulation/kernel"
)

// socket is the common part of connections and listeners.
type socket struct {
	owner    *Endpoint
	port     uint16
	changed  *sync.Cond // wakes Read or Accept
	deadline time.Time
	timer    *time.Timer // signals the deadline; may be nil
	isClosed bool
}

// noLock is enough for a sync.Cond, because only one goroutine runs at a time.
type noLock struct{}

func (noLock) Lock()   {}
func (noLock) Unlock() {}

func (e *Endpoint) newSocket(port uint16) *socket {
	return &socket{owner: e, port: port, changed: sync.NewCond(noLock{})}
}

func (s *socket) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(s.owner.host.Addr(s.port)) }

func (s *socket) SetWriteDeadline(time.Time) error { return nil }

func (s *socket) SetReadDeadline(t time.Time) error { return s.SetDeadline(t) }

func (s *socket) SetDeadline(t time.Time) error {
	if s.timer != nil {
		s.timer.Stop()
	}
	s.deadline = t
	if !t.IsZero() {
		s.timer = kernel.After(t.Sub(kernel.Now()), s.changed.Broadcast)
	}
	return nil
}

func (s *socket) isPastDeadline() bool {
	return !s.deadline.IsZero() && !kernel.Now().Before(s.deadline)
}

func (s *socket) close() {
	s.isClosed = true
	s.changed.Broadcast()
}

// conn is one end of a connection. It implements net.Conn.
type conn struct {
	*socket
	peer     *conn
	input    []byte
	err      error    // follows the input
	inFlight [][]byte // written, but not yet arrived; nil stands for the end of the output
	isShut   bool     // the output has ended
}

func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

func (c *conn) Read(b []byte) (int, error) {
	for {
		switch {
		case c.isClosed:
			return 0, net.ErrClosed
		case c.isPastDeadline():
			return 0, os.ErrDeadlineExceeded
		case len(c.input) > 0:
			n := copy(b, c.input)
			c.input = c.input[n:]
			return n, nil
		case c.err != nil:
			return 0, c.err
		}
		c.changed.Wait()
	}
}

func (c *conn) Write(b []byte) (int, error) {
	switch {
	case c.isClosed:
		return 0, net.ErrClosed
	case c.isShut || c.err == syscall.ECONNRESET:
		return 0, syscall.EPIPE
	case len(b) > 0:
		c.transmit(slices.Clone(b))
	}
	return len(b), nil
}

func (c *conn) CloseWrite() error {
	if !c.isShut {
		c.isShut = true
		c.transmit(nil)
	}
	return nil
}

func (c *conn) Close() error {
	n := c.owner.network
	n.conns = slices.DeleteFunc(n.conns, func(other *conn) bool { return other == c })
	c.close()
	return c.CloseWrite()
}

func (c *conn) transmit(b []byte) {
	c.inFlight = append(c.inFlight, b)
	c.owner.Send(c.peer.owner.host, c.deliverOldest)
}

// deliverOldest is called for each packet that arrives. So the data keeps its order, although the
// packets do not.
func (c *conn) deliverOldest() {
	b := c.inFlight[0]
	c.inFlight = c.inFlight[1:]

	switch {
	case c.peer.err != nil:
	case b == nil:
		c.peer.err = io.EOF
	case c.peer.owner.hasVanished: // The machine is back, and does not know the connection.
		c.reset()
	default:
		c.peer.input = append(c.peer.input, b...)
	}
	c.peer.changed.Broadcast()
}

func (c *conn) reset() {
	c.err = syscall.ECONNRESET
	c.changed.Broadcast()
}
