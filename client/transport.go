package client

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"
)

const (
	readBytes    = 4 << 10
	writeTimeout = 10 * time.Second
)

// transport is a connection that carries the subscriber protocol, over TCP or WebSocket. Only the
// goroutine of Subscribe calls next. sendHeartbeat and Close may be called concurrently with next.
type transport interface {
	// next waits for the server's next reply and returns its kind ('+', '-' or '$') and its
	// content. The content is valid until the next call.
	next() (kind byte, data []byte, err error)
	// sendHeartbeat sends a heartbeat.
	sendHeartbeat() error
	// setReadTimeout sets the read timeout of next.
	setReadTimeout(time.Duration)
	Close() error
}

// dial connects, and subscribes to the messages after s.lastID.
func (s *subscription) dial(ctx context.Context, token string) (transport, error) {
	conn, err := s.addr().dial(ctx, &s.cfg)
	if err != nil {
		return nil, err
	}
	t, err := s.open(conn, token)
	if err == nil {
		err = readConfirmation(t)
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("subscribe at %s: %w", s.addr().host, err)
	}
	t.setReadTimeout(s.cfg.Heartbeat + heartbeatGrace)
	return t, nil
}

func (s *subscription) open(conn net.Conn, token string) (transport, error) {
	if s.addr().webSocket {
		return s.openWebSocket(conn, token)
	}
	return s.openRESP(conn, token)
}

// readConfirmation reads the server's first reply, and returns nil if it confirms the subscription.
func readConfirmation(t transport) error {
	kind, data, err := t.next()
	switch {
	case err != nil:
		return err
	case kind == '-':
		return parseErrorReply(data)
	case kind == '+' && parseRetryNotice(data) != nil:
		return parseRetryNotice(data)
	case kind != '+' || string(data) != "h":
		return fmt.Errorf("%w: first reply %c%.64q", errProtocol, kind, data)
	}
	return nil
}

// bufferedConn is a connection with a read buffer.
type bufferedConn struct {
	net.Conn
	readTimeout time.Duration // read timeout of fill; if 0, the deadline that dial set applies
	// received bytes; bounded, because the parser refuses messages above Config.MaxMessageBytes
	buf    []byte
	parsed int // number of bytes at the start of buf that are already parsed
}

func (s *bufferedConn) setReadTimeout(d time.Duration) { s.readTimeout = d }

// unparsed returns the buffered bytes that are not parsed yet. They are valid until the next fill.
func (s *bufferedConn) unparsed() []byte { return s.buf[s.parsed:] }

// fill reads from the connection once and appends the bytes to the buffer.
func (s *bufferedConn) fill() error {
	s.buf = append(s.buf[:0], s.unparsed()...)
	s.parsed = 0
	if s.readTimeout > 0 {
		if err := s.SetReadDeadline(time.Now().Add(s.readTimeout)); err != nil {
			return err
		}
	}
	if len(s.buf) == cap(s.buf) {
		s.buf = slices.Grow(s.buf, readBytes)
	}
	n, err := s.Read(s.buf[len(s.buf):cap(s.buf)])
	s.buf = s.buf[:len(s.buf)+n]
	if n > 0 {
		return nil
	}
	return err
}

// send writes p in a single call, so that concurrent writes do not interleave.
func (s *bufferedConn) send(p []byte) error {
	if err := s.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	_, err := s.Write(p)
	return err
}
