package proof

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"time"
)

const (
	dialTimeout       = 3 * time.Second
	heartbeatInterval = 3 * time.Second  // silence after which the client sends a heartbeat
	idleTimeout       = 15 * time.Second // silence after which the client gives up the connection
)

// clientConn is a subscriber's or a pusher's end of a connection. Only one goroutine may read from
// it.
type clientConn struct {
	net.Conn
	r         *bufio.Reader
	heartbeat string // heartbeat request; "" if the protocol has none
}

// connect dials addr. When ctx ends, the connection is closed, at random either normally or with a
// TCP reset.
func (t *Topology) connect(ctx context.Context, addr string, rng *rand.Rand) (*clientConn, error) {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := t.dial(dialCtx, addr)
	if err != nil {
		return nil, err
	}
	abrupt := rng.IntN(3) == 0
	context.AfterFunc(ctx, func() {
		if tcp, ok := conn.(*net.TCPConn); ok && abrupt {
			tcp.SetLinger(0)
		}
		conn.Close()
	})
	return &clientConn{Conn: conn, r: bufio.NewReader(conn)}, nil
}

// send writes text to the connection, with a timeout of idleTimeout.
func (c *clientConn) send(text string) error {
	c.SetWriteDeadline(time.Now().Add(idleTimeout))
	_, err := io.WriteString(c.Conn, text)
	return err
}

// waitReadable waits until data is available. It sends heartbeats meanwhile, and fails if the
// server stays silent for idleTimeout.
func (c *clientConn) waitReadable() error {
	for silent := time.Duration(0); ; silent += heartbeatInterval {
		c.SetReadDeadline(time.Now().Add(heartbeatInterval))
		_, err := c.r.Peek(1)
		if err == nil {
			c.SetReadDeadline(time.Now().Add(idleTimeout)) // deadline for the rest of the reply
			return nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || silent >= idleTimeout {
			return err
		}
		if err := c.send(c.heartbeat); err != nil {
			return err
		}
	}
}

// readLine reads one line and strips the line ending.
func (c *clientConn) readLine() (string, error) {
	text, err := c.r.ReadString('\n')
	return strings.TrimSuffix(text, "\r\n"), err
}

// readBytes returns the next n bytes, and then discards as many further bytes as the parameter
// "skip" says.
func (c *clientConn) readBytes(n, skip int) (string, error) {
	b := make([]byte, n+skip)
	_, err := io.ReadFull(c.r, b)
	return string(b[:n]), err
}
