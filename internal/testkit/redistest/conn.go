package redistest

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

// waitTimeout is the timeout for every wait. It is long enough for a machine under load.
const waitTimeout = 20 * time.Second

// serverConn is a connection to one server.
type serverConn struct {
	net.Conn
	r  *bufio.Reader
	id string // the server's reply to CLIENT ID
}

// dial connects and sends CLIENT ID, which also makes gopush detect the Redis protocol.
func dial(addr string) (*serverConn, error) {
	conn, err := net.DialTimeout("tcp", addr, waitTimeout)
	if err != nil {
		return nil, err
	}
	c := &serverConn{Conn: conn, r: bufio.NewReader(conn)}
	id, err := c.call("CLIENT", "ID")
	if err != nil || id.kind != ':' {
		conn.Close()
		return nil, fmt.Errorf("CLIENT ID = %v, %w", id, err)
	}
	c.id = id.text
	return c, nil
}

func (c *serverConn) close() {
	if c != nil {
		c.Close()
	}
}

// call sends a command and returns its reply.
func (c *serverConn) call(args ...string) (reply, error) {
	c.write(appendArray(nil, args))
	return c.read()
}

// write sends b. It ignores errors, because the next read detects a closed connection.
func (c *serverConn) write(b []byte) {
	c.SetWriteDeadline(time.Now().Add(waitTimeout))
	_, _ = c.Write(b)
}

// read reads the next reply or delivery.
func (c *serverConn) read() (reply, error) {
	c.SetReadDeadline(time.Now().Add(waitTimeout))
	return readReply(c.r)
}

// isSilent reports whether no input arrives within a millisecond.
func (c *serverConn) isSilent() bool {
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

// connPair is a pair of connections, one to each server, that carry the same commands.
type connPair struct {
	conns      [2]*serverConn
	marker     string     // the argument of the PING that ends the current step
	sent       [][]string // the commands before that PING
	replies    [2][]reply // each server's replies so far to these commands and the PING
	deliveries [2][]reply // each server's Pub/Sub messages that are not compared yet
	blocked    bool       // one of the sent commands is blocked in redis-server
	closed     bool       // redis-server has closed the connection
}

func (l *connPair) close() {
	for _, c := range l.conns {
		c.close()
	}
}

// record records r as a reply or a delivery from the given side.
func (l *connPair) record(side int, r reply) {
	if r.isDelivery() {
		l.deliveries[side] = append(l.deliveries[side], r)
	} else {
		l.replies[side] = append(l.replies[side], r)
	}
}

// sawMarker reports whether the server on the given side has answered the PING that ends the step.
// If so, it has also answered all commands of the step.
func (l *connPair) sawMarker(side int) bool {
	n := len(l.replies[side])
	if n == 0 {
		return false
	}
	last := l.replies[side][n-1]
	if last.kind == '*' && len(last.elems) == 2 && last.elems[0].is("pong") {
		last = last.elems[1]
	}
	return last.is(l.marker)
}
