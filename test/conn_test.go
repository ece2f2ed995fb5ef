package test

import (
	"errors"
	"net"
	"sync"
	"time"
)

// deadlineConn is a connection on which each read and each write may take as long as patience.
// A single deadline for the whole connection would also limit all that a test does between two
// reads. A deadline that the test sets replaces this rule.
type deadlineConn struct {
	net.Conn

	mu                    sync.Mutex
	fixedRead, fixedWrite bool // the test has set the deadline
}

func (c *deadlineConn) Read(p []byte) (int, error) {
	c.mu.Lock()
	if !c.fixedRead {
		c.Conn.SetReadDeadline(time.Now().Add(WaitTimeout))
	}
	c.mu.Unlock()
	return c.Conn.Read(p)
}

func (c *deadlineConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	if !c.fixedWrite {
		c.Conn.SetWriteDeadline(time.Now().Add(WaitTimeout))
	}
	c.mu.Unlock()
	return c.Conn.Write(p)
}

func (c *deadlineConn) SetReadDeadline(deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fixedRead = true
	return c.Conn.SetReadDeadline(deadline)
}

func (c *deadlineConn) SetWriteDeadline(deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fixedWrite = true
	return c.Conn.SetWriteDeadline(deadline)
}

func (c *deadlineConn) SetDeadline(deadline time.Time) error {
	return errors.Join(c.SetReadDeadline(deadline), c.SetWriteDeadline(deadline))
}

// CloseWrite half-closes the connection.
func (c *deadlineConn) CloseWrite() error {
	return c.Conn.(interface{ CloseWrite() error }).CloseWrite()
}

// SetReadBuffer sets how many bytes the kernel accepts for a peer that does not read.
func (p *RawConn) SetReadBuffer(size int) {
	p.T.Helper()
	if err := p.Conn.(*deadlineConn).Conn.(*net.TCPConn).SetReadBuffer(size); err != nil {
		p.T.Fatal(err)
	}
}
