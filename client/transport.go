package client

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"
)

const (
	version      = "1" // asks for payloads as JSON values
	readBytes    = 4 << 10
	writeTimeout = 10 * time.Second
)

// transport is a connection that carries the subscriber protocol, over TCP or WebSocket. Only the
// goroutine of Subscribe calls next. beat and Close may be called concurrently with next.
type transport interface {
	// next waits for the server's next reply and returns its kind ('+', '-' or '$') and its
	// content. The content is valid until the next call.
	next() (kind byte, data []byte, err error)
	// beat sends a heartbeat.
	beat() error
	// patience sets the read timeout of next.
	patience(time.Duration)
	Close() error
}

// dial connects and subscribes after the last position.
func (s *subscription) dial(ctx context.Context) (transport, error) {
	conn, err := s.addr().dial(ctx, &s.cfg)
	if err != nil {
		return nil, err
	}
	t, err := s.open(conn)
	if err == nil {
		err = welcome(t)
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("subscribe at %s: %w", s.addr().host, err)
	}
	t.patience(s.cfg.Heartbeat + replyGrace)
	return t, nil
}

func (s *subscription) open(conn net.Conn) (transport, error) {
	if s.addr().webSocket {
		return s.openWebSocket(conn)
	}
	return s.openRESP(conn)
}

// welcome reads the server's first reply, and returns nil if it confirms the subscription.
func welcome(t transport) error {
	kind, data, err := t.next()
	switch {
	case err != nil:
		return err
	case kind == '-':
		return refusal(data)
	case kind == '+' && retryNotice(data) != nil:
		return retryNotice(data)
	case kind != '+' || string(data) != "h":
		return fmt.Errorf("%w: first reply %c%.64q", errProtocol, kind, data)
	}
	return nil
}

// stream is a connection with a read buffer.
type stream struct {
	net.Conn
	wait time.Duration // read timeout of fill; if 0, the deadline that dial set applies
	buf  []byte        // the parser limits its size to Config.MaxMessageBytes
	used int           // number of bytes at the start of buf that are already parsed
}

func (s *stream) patience(d time.Duration) { s.wait = d }

// unused returns the buffered bytes that are not parsed yet. They are valid until the next fill.
func (s *stream) unused() []byte { return s.buf[s.used:] }

// fill reads from the connection once and appends the bytes to the buffer.
func (s *stream) fill() error {
	s.buf = append(s.buf[:0], s.unused()...)
	s.used = 0
	if s.wait > 0 {
		if err := s.SetReadDeadline(time.Now().Add(s.wait)); err != nil {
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
func (s *stream) send(p []byte) error {
	if err := s.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	_, err := s.Write(p)
	return err
}
