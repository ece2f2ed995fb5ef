package testkit

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
)

// RawConn is a connection on which a test sends and expects exact bytes.
type RawConn struct {
	T *testing.T
	net.Conn
	Reader *bufio.Reader
}

// Dial opens a TCP connection that is closed when the test ends.
func Dial(t *testing.T, addr string) *RawConn {
	t.Helper()
	c, err := net.DialTimeout("tcp", addr, WaitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	return NewConn(t, c)
}

// DialFrom connects to addr from the local address from. It ends the test if the system lacks that
// address; see [testenv.LocalAddress].
func DialFrom(t *testing.T, from, addr string) *RawConn {
	t.Helper()
	d := net.Dialer{LocalAddr: testenv.LocalAddress(t, from), Timeout: WaitTimeout}
	c, err := d.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return NewConn(t, c)
}

// DialPublic connects to the node's first public listener.
func (n *Node) DialPublic() *RawConn {
	n.T.Helper()
	return Dial(n.T, n.Public[0])
}

// NewConn returns a RawConn that uses c, and closes c when the test ends.
func NewConn(t *testing.T, c net.Conn) *RawConn {
	t.Cleanup(func() { c.Close() })
	timed := &deadlineConn{Conn: c}
	return &RawConn{t, timed, bufio.NewReader(timed)}
}

// OpenIdleConns opens count connections that send nothing.
func OpenIdleConns(t *testing.T, addr string, count int) []net.Conn {
	t.Helper()
	conns := make([]net.Conn, count)
	for i := range conns {
		conns[i] = Dial(t, addr)
	}
	return conns
}

// AcceptsConnections reports whether a server accepts TCP connections at addr.
func AcceptsConnections(addr string) bool {
	c, err := net.DialTimeout("tcp", addr, WaitTimeout)
	if err == nil {
		c.Close()
	}
	return err == nil
}

// Send writes s, and fails the test if the write fails.
func (p *RawConn) Send(s string) {
	p.T.Helper()
	if _, err := io.WriteString(p, s); err != nil {
		p.T.Fatalf("send %.60q: %v", s, err)
	}
}

// TrySend sends s and ignores errors, because the node may close the connection meanwhile.
func (p *RawConn) TrySend(s string) { _, _ = io.WriteString(p, s) }

// SendBytewise sends s byte by byte.
func (p *RawConn) SendBytewise(s string) {
	p.T.Helper()
	for i := range len(s) {
		p.Send(s[i : i+1])
	}
}

// CloseWrite half-closes the connection.
func (p *RawConn) CloseWrite() {
	p.T.Helper()
	if err := p.Conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
		p.T.Fatal(err)
	}
}

// Expect reads len(want) bytes, and fails the test unless they equal want.
func (p *RawConn) Expect(want string) {
	p.T.Helper()
	got := make([]byte, len(want))
	n, err := io.ReadFull(p.Reader, got)
	if string(got) != want {
		p.T.Fatalf("got %.200q (%v), want %.200q", got[:n], err, want)
	}
}

// ExpectEnd reads until the node closes the connection, and checks that the data equals want.
func (p *RawConn) ExpectEnd(want string) {
	p.T.Helper()
	got, err := io.ReadAll(p.Reader)
	if string(got) != want || errors.Is(err, os.ErrDeadlineExceeded) {
		p.T.Fatalf("got %.200q and then %v, want %.200q and the end", got, err, want)
	}
}

// ExpectMatch reads the given number of lines and checks that they match pattern.
func (p *RawConn) ExpectMatch(pattern string, lines int) {
	p.T.Helper()
	var got string
	for range lines {
		line, err := p.Reader.ReadString('\n')
		got += line
		if err != nil {
			p.T.Fatal(err)
		}
	}
	if !regexp.MustCompile(pattern).MatchString(got) {
		p.T.Errorf("got %q, want %s", got, pattern)
	}
}

// ExpectMatchAndEnd reads until the node closes the connection, and checks that the data matches
// the regular expression pattern.
func (p *RawConn) ExpectMatchAndEnd(pattern string) {
	p.T.Helper()
	got, err := io.ReadAll(p.Reader)
	if err != nil || !regexp.MustCompile(pattern).Match(got) {
		p.T.Errorf("got %q and then %v, want %s and the end", got, err, pattern)
	}
}

// ReadRest half-closes the connection and returns everything that arrives until the node closes it.
//
// A subscriber that half-closes has left, so it may miss a message that was just pushed. To expect
// such a message, or to check that the node itself ends the connection, use ExpectMatchAndEnd.
func (p *RawConn) ReadRest() string {
	p.T.Helper()
	// This fails if the server has already closed the connection, which is no error here.
	_ = p.Conn.(interface{ CloseWrite() error }).CloseWrite()
	var all strings.Builder
	for {
		line, err := p.Reader.ReadString('\n')
		all.WriteString(line)
		if err != nil {
			return all.String()
		}
	}
}

// SetReadBuffer sets how many bytes the kernel accepts for a client that does not read.
func (p *RawConn) SetReadBuffer(size int) {
	p.T.Helper()
	if err := p.Conn.(*deadlineConn).Conn.(*net.TCPConn).SetReadBuffer(size); err != nil {
		p.T.Fatal(err)
	}
}

// deadlineConn is a connection on which each read and each write may take as long as WaitTimeout. A
// single deadline for the whole connection would also count the time that a test spends between two
// reads. Once the test sets its own deadline, only that deadline applies.
type deadlineConn struct {
	net.Conn

	mu                    sync.Mutex
	fixedRead, fixedWrite bool // whether the test has set its own read or write deadline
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
