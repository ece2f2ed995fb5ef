package redistest

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

// patience is the timeout for every wait. It is long enough for a machine under load.
const patience = 20 * time.Second

// wire is a connection to one server.
type wire struct {
	net.Conn
	r  *bufio.Reader
	id string // CLIENT ID
}

// dial connects and sends CLIENT ID, which also makes gopush detect the Redis protocol.
func dial(addr string) (*wire, error) {
	conn, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		return nil, err
	}
	c := &wire{Conn: conn, r: bufio.NewReader(conn)}
	id, err := c.ask("CLIENT", "ID")
	if err != nil || id.kind != ':' {
		conn.Close()
		return nil, fmt.Errorf("CLIENT ID = %v, %w", id, err)
	}
	c.id = id.text
	return c, nil
}

func (c *wire) close() {
	if c != nil {
		c.Close()
	}
}

// ask sends a command and returns its reply.
func (c *wire) ask(args ...string) (reply, error) {
	c.write(appendArray(nil, args))
	return c.next()
}

// write sends b. It ignores errors, because the next read detects a closed connection.
func (c *wire) write(b []byte) {
	c.SetWriteDeadline(time.Now().Add(patience))
	_, _ = c.Write(b)
}

// next reads the next reply or delivery.
func (c *wire) next() (reply, error) {
	c.SetReadDeadline(time.Now().Add(patience))
	return readReply(c.r)
}

// silent reports whether no input arrives within a millisecond.
func (c *wire) silent() bool {
	if c.r.Buffered() > 0 {
		return false
	}
	c.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := c.r.Peek(1)
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// appendArray appends a command as a RESP array.
func appendArray(dst []byte, args []string) []byte {
	dst = fmt.Appendf(dst, "*%d\r\n", len(args))
	for _, a := range args {
		dst = fmt.Appendf(dst, "$%d\r\n%s\r\n", len(a), a)
	}
	return dst
}

// line is a pair of connections, one to each server, that carry the same commands.
type line struct {
	wires      [2]*wire
	mark       string     // the argument of the PING that ends the current step
	sent       [][]string // the commands before that PING
	replies    [2][]reply // the replies so far to sent and the PING
	deliveries [2][]reply // not compared yet
	waits      bool       // redis-server is blocked in a read in sent
	closed     bool       // redis-server has closed the connection
}

func (l *line) close() {
	for _, c := range l.wires {
		c.close()
	}
}

// take records r as a reply or a delivery from the given side.
func (l *line) take(side int, r reply) {
	if r.delivery() {
		l.deliveries[side] = append(l.deliveries[side], r)
	} else {
		l.replies[side] = append(l.replies[side], r)
	}
}

// marked reports whether the given side has answered the marker PING, and thus all commands.
func (l *line) marked(side int) bool {
	n := len(l.replies[side])
	if n == 0 {
		return false
	}
	last := l.replies[side][n-1]
	if last.kind == '*' && len(last.elems) == 2 && last.elems[0].is("pong") {
		last = last.elems[1]
	}
	return last.is(l.mark)
}
