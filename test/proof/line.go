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
	dialTime = 3 * time.Second
	beatTime = 3 * time.Second  // silence after which the client sends a heartbeat
	deadTime = 15 * time.Second // silence after which the client gives up the connection
)

// line is a device's or a pusher's end of a connection. One goroutine reads.
type line struct {
	net.Conn
	r    *bufio.Reader
	beat string // heartbeat request; "" if the protocol has none
}

// connect dials addr. When ctx ends, the connection is closed, at random either normally or with a
// TCP reset.
func (t *Topology) connect(ctx context.Context, addr string, draw *rand.Rand) (*line, error) {
	timed, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	conn, err := t.dial(timed, addr)
	if err != nil {
		return nil, err
	}
	abrupt := draw.IntN(3) == 0
	context.AfterFunc(ctx, func() {
		if tcp, ok := conn.(*net.TCPConn); ok && abrupt {
			tcp.SetLinger(0)
		}
		conn.Close()
	})
	return &line{Conn: conn, r: bufio.NewReader(conn)}, nil
}

// say sends text.
func (c *line) say(text string) error {
	c.SetWriteDeadline(time.Now().Add(deadTime))
	_, err := io.WriteString(c.Conn, text)
	return err
}

// await waits until data is available. It sends heartbeats meanwhile, and fails if the server stays
// silent for deadTime.
func (c *line) await() error {
	for silent := time.Duration(0); ; silent += beatTime {
		c.SetReadDeadline(time.Now().Add(beatTime))
		_, err := c.r.Peek(1)
		if err == nil {
			c.SetReadDeadline(time.Now().Add(deadTime)) // deadline for the rest of the reply
			return nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || silent >= deadTime {
			return err
		}
		if err := c.say(c.beat); err != nil {
			return err
		}
	}
}

// text reads one line and strips the line ending.
func (c *line) text() (string, error) {
	text, err := c.r.ReadString('\n')
	return strings.TrimSuffix(text, "\r\n"), err
}

// bytes reads n bytes and discards the next skip bytes.
func (c *line) bytes(n, skip int) (string, error) {
	b := make([]byte, n+skip)
	_, err := io.ReadFull(c.r, b)
	return string(b[:n]), err
}
