package measure

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A TLS connection has its own goroutine during the handshake, which blocks on the socket.
// Afterwards, crypto/tls reads when epoll reports input, and gets a temporary error once the socket
// has no more data.

// socketConn is a subscriber's socket. It implements net.Conn for crypto/tls.
type socketConn struct {
	fd       int
	blocking bool // reads block; true during the handshake
	// arrival is when the kernel received the end of the data that was read last. It is zero if the
	// kernel has not reported a time.
	arrival time.Time
}

// handshakeResult is a connection whose handshake has ended.
type handshakeResult struct {
	i   int
	err error
}

// wouldBlockError is the error of a read when no data is available.
type wouldBlockError struct{}

func (wouldBlockError) Error() string   { return "nothing has come" }
func (wouldBlockError) Timeout() bool   { return true }
func (wouldBlockError) Temporary() bool { return true }

// receive reads from the socket once, and sets l.arrival. See SO_TIMESTAMPNS in socket(7).
func (l *socketConn) receive(p []byte) (int, error) {
	var control struct {
		_  unix.Cmsghdr
		at unix.Timespec
	}
	raw := unsafe.Slice((*byte)(unsafe.Pointer(&control)), unsafe.Sizeof(control))
	n, filled, _, _, err := unix.Recvmsg(l.fd, p, raw, 0)
	if n > 0 {
		l.arrival = time.Time{}
		if filled == len(raw) {
			l.arrival = time.Unix(control.at.Unix())
		}
	}
	return n, err
}

func (l *socketConn) Read(p []byte) (int, error) {
	for {
		n, err := l.receive(p)
		switch {
		case err == unix.EINTR:
		case err == unix.EAGAIN && !l.blocking:
			return 0, wouldBlockError{}
		case err == unix.EAGAIN:
			if err := l.wait(unix.POLLIN); err != nil {
				return 0, err
			}
		case err != nil:
			return 0, err
		case n == 0:
			return 0, io.EOF
		default:
			return n, nil
		}
	}
}

func (l *socketConn) Write(p []byte) (n int, err error) {
	for n < len(p) {
		k, err := unix.Write(l.fd, p[n:])
		switch {
		case err == unix.EINTR:
		case err == unix.EAGAIN:
			if err := l.wait(unix.POLLOUT); err != nil {
				return n, err
			}
		case err != nil:
			return n, err
		}
		n += max(k, 0)
	}
	return n, nil
}

func (l *socketConn) wait(events int16) error {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(l.fd), Events: events}}, int(replyTimeout.Milliseconds()))
	if n == 0 && err == nil {
		return errors.New("no answer in a TLS handshake")
	}
	if err == unix.EINTR {
		return nil
	}
	return err
}

func (l *socketConn) Close() error                     { return nil }
func (l *socketConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (l *socketConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (l *socketConn) SetDeadline(time.Time) error      { return nil }
func (l *socketConn) SetReadDeadline(time.Time) error  { return nil }
func (l *socketConn) SetWriteDeadline(time.Time) error { return nil }

// startHandshake starts a goroutine that performs the TLS handshake of connection i and sends its
// hello. The socket is removed from epoll meanwhile.
func (s *subscriberLoop) startHandshake(i int) error {
	c := &s.subscribers[i]
	if err := unix.EpollCtl(s.epoll, unix.EPOLL_CTL_DEL, c.fd, nil); err != nil {
		return err
	}
	hello, socket := c.hello, c.socket
	socket.blocking = true
	c.hello = nil
	c.tlsConn = tls.Client(socket, &tls.Config{InsecureSkipVerify: true, DynamicRecordSizingDisabled: true})
	conn := c.tlsConn
	go func() {
		_, err := conn.Write(hello)
		socket.blocking = false
		s.handshakes <- handshakeResult{i, err}
		s.wakeUp()
	}()
	return nil
}

// finishHandshakes adds the connections whose handshakes have finished to epoll again.
func (s *subscriberLoop) finishHandshakes() error {
	for {
		select {
		case end := <-s.handshakes:
			c := &s.subscribers[end.i]
			if end.err != nil {
				return fmt.Errorf("connection %d: TLS: %w", s.number(end.i)+1, end.err)
			}
			if c.fd < 0 {
				continue
			}
			if err := unix.EpollCtl(s.epoll, unix.EPOLL_CTL_ADD, c.fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(end.i)}); err != nil {
				return err
			}
			if err := s.serve(end.i, unix.EPOLLIN); err != nil {
				return err
			}
		default:
			return nil
		}
	}
}

// read reads available data. With TLS it reads only one record, and the result more reports whether
// further records may be available.
func (c *subscriber) read(buf []byte) (n int, more bool, err error) {
	if c.tlsConn == nil {
		n, err = c.socket.receive(buf)
		return n, false, err
	}
	n, err = c.tlsConn.Read(buf)
	switch {
	case errors.Is(err, wouldBlockError{}) && n == 0:
		return 0, false, unix.EAGAIN
	case n > 0:
		return n, err == nil, nil
	}
	return n, false, err
}

// write writes text to the connection, through TLS if the connection uses it.
func (c *subscriber) write(text []byte) (n int, err error) {
	if c.tlsConn == nil {
		return unix.Write(c.fd, text)
	}
	return c.tlsConn.Write(text)
}
