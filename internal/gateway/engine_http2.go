package gateway

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"gopush/internal/gateway/poll"
)

const (
	// streamBuffer is how many bytes a stream accepts before output waits in the connection's queue,
	// where the limits on pending output apply.
	streamBuffer = 8 << 10
	// maxIdleStreamBuffer is the largest capacity of a buffer that a stream keeps for reuse.
	maxIdleStreamBuffer = 512
)

// http2Stream implements engine for a subscriber that is an HTTP/2 stream. To the loop, it behaves
// like a socket with a small buffer and no input. Protocols write an HTTP/1.1 response into that
// buffer, and the goroutine of the request passes the response on to net/http.
type http2Stream struct {
	*httpConn       // the connection that carries the stream
	loop      *loop // nil unless the request has subscribed; owned by the request's goroutine
	id        id    // owned by the loop

	// The request's goroutine owns these fields.
	size    int64  // the result of requestMemory
	release func() // stops counting the memory of a subscriber; may be nil

	mu         sync.Mutex // guards the following fields
	changed    sync.Cond
	buffer     []byte
	hasQueue   bool                     // more output waits in the connection's queue
	isEnded    bool                     // no output follows the buffer
	control    *http.ResponseController // not nil while the response is being sent
	abortTimer *time.Timer
}

// stream returns the HTTP/2 stream of c, or nil if c has a socket of its own.
func (c *conn) stream() *http2Stream {
	if c.fd >= 0 {
		return nil
	}
	s, _ := c.aux.net.nc.(*http2Stream)
	return s
}

// update changes the fields that s.mu guards, and wakes the request's goroutine.
func (s *http2Stream) update(change func()) {
	s.mu.Lock()
	change()
	s.mu.Unlock()
	s.changed.Signal()
}

// offer copies b to the buffer if it fits, and reports whether it did. s may be nil.
func (s *http2Stream) offer(b []byte) (fits bool) {
	if s != nil {
		s.update(func() {
			fits = len(s.buffer)+len(b) <= streamBuffer
			if fits {
				s.buffer = append(s.buffer, b...)
			}
		})
	}
	return fits
}

// refill moves output from the connection's queue to the buffer.
func (s *http2Stream) refill(l *loop) {
	c := l.find(s.id)
	if c == nil || c.out == nil {
		return
	}
	moved := 0
	s.update(func() {
		for _, b := range c.out.takeForWriter(streamBuffer - len(s.buffer)) {
			s.buffer = append(s.buffer, b...)
			moved += len(b)
		}
	})
	l.sender.HandleWritten(l, c, moved, nil)
	if c.out != nil {
		s.flush(l, c)
	}
}

// take waits for output, and returns it in exchange for a buffer that the caller no longer needs.
// The result is empty when the output has ended.
func (s *http2Stream) take(spare []byte) (output []byte) {
	if cap(spare) > maxIdleStreamBuffer {
		spare = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.buffer) == 0 && !s.isEnded {
		if !s.hasQueue {
			s.changed.Wait()
			continue
		}
		s.hasQueue = false
		s.loop.post(s.refill)
	}
	output, s.buffer = s.buffer, spare[:0]
	return output
}

// send writes the loop's output to w, until the output or ctx ends.
func (s *http2Stream) send(ctx context.Context, w http.ResponseWriter) {
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Time{}) // HTTP/2 supports deadlines.
	s.update(func() { s.control = control })
	defer context.AfterFunc(ctx, s.end)()
	for output := s.sendHeaders(w); ; {
		if _, err := w.Write(output); err != nil || control.Flush() != nil {
			return
		}
		output = s.take(output)
		if len(output) == 0 {
			return
		}
	}
}

// sendHeaders waits for the headers of the HTTP/1.1 response, passes them to w, and returns the
// output after them. It resets the stream if the loop has closed it without a response.
func (s *http2Stream) sendHeaders(w http.ResponseWriter) (rest []byte) {
	var head []byte
	for headersSize(head) == 0 {
		output := s.take(nil)
		if len(output) == 0 {
			break
		}
		head = append(head, output...)
	}
	size := headersSize(head)
	response, err := http.ReadResponse(bufio.NewReaderSize(bytes.NewReader(head[:size]), size), nil)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	clear(w.Header())
	maps.Copy(w.Header(), response.Header)
	w.Header().Del("Connection")
	if response.StatusCode == http.StatusMisdirectedRequest {
		w.Header().Set("Connection", "close") // A new connection may reach the right node.
	}
	w.WriteHeader(response.StatusCode)
	return bytes.Clone(head[size:])
}

// finish removes the stream from its loop, if it has one, when the request ends.
func (s *http2Stream) finish() {
	if s.release != nil {
		s.release()
	}
	if s.loop == nil {
		return
	}
	s.update(func() {
		s.control, s.isEnded = nil, true
		if s.abortTimer != nil {
			s.abortTimer.Stop()
		}
	})
	s.loop.post(func(l *loop) {
		if c := l.find(s.id); c != nil {
			l.close(c, PeerClosed)
		}
	})
}

// end ends the response after the buffered output, as closing a socket does.
func (s *http2Stream) end() {
	s.update(func() {
		if !s.isEnded {
			s.isEnded, s.abortTimer = true, time.AfterFunc(http2Timeout, s.abort)
		}
	})
}

// abort resets the stream, which interrupts a write that waits for the client.
func (s *http2Stream) abort() {
	s.update(func() {
		if s.control != nil {
			_ = s.control.SetWriteDeadline(time.Unix(1, 0))
		}
	})
}

// close ends the response. A browser keeps its connection after the last subscriber has left, so
// that connection may then be closed to make room.
func (s *http2Stream) close(*loop, *conn) {
	s.end()
	s.subscribers.Add(-1)
	s.addUnproven()
}

func (s *http2Stream) flush(*loop, *conn)                    { s.update(func() { s.hasQueue = true }) }
func (s *http2Stream) shutdown(*loop, *conn)                 { s.end() }
func (s *http2Stream) peerAddr(*conn) netip.AddrPort         { return remoteAddrPort(s.socket) }
func (s *http2Stream) detach(*loop, *conn) (net.Conn, error) { return nil, errors.ErrUnsupported }
func (s *http2Stream) unacknowledged(*conn) int              { return -1 }
func (s *http2Stream) progress(*conn) poll.Progress          { return poll.Progress{} }
func (s *http2Stream) discardAfter(*conn, time.Duration)     {}
func (s *http2Stream) updateReading(*conn)                   {}
func (s *http2Stream) keepAlive(*loop, *conn)                {} // net/http sends pings.
