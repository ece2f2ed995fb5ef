package gateway

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/base/fair"
)

// newPipeStream returns a loop with the given memory limit, and a stream that is not in it yet.
func newPipeStream(t *testing.T, maxMemory int64) (*redisLoop, *http2Stream) {
	f, limits := newRedisLoop(t), testLimits()
	limits.MaxMemory = maxMemory
	f.g.SetLimits(limits)
	f.g.loops = loopSet{f.loop}
	socket, _ := net.Pipe()
	return f, &http2Stream{httpConn: &httpConn{Conn: socket, socket: socket, g: f.g}, size: streamMemory}
}

func TestHTTP2RefusesWhatDoesNotFitIntoItsShares(t *testing.T) {
	t.Parallel()
	_, s := newPipeStream(t, 3*streamMemory)
	w := httptest.NewRecorder()
	s.serveStream(http.NotFoundHandler(), w, httptest.NewRequest(http.MethodGet, "/", nil))
	if w.Code != http.StatusServiceUnavailable {
		t.Errorf("a request gets the status %d, want 503", w.Code)
	}

	f, s := newPipeStream(t, streamMemory)
	if err := f.ln.adoptStream(s, origin{}, func(*loop, *conn) {}); err != errHTTP2Memory || f.g.MemoryUsed() != 0 {
		t.Errorf("a subscriber gets %v and leaves %d bytes in use, want %v and 0", err, f.g.MemoryUsed(), errHTTP2Memory)
	}
}

func TestHTTP2ConnectionOutlastsOnlyRefusalsOfOneRequest(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]string{
		http.StatusForbidden: "", http.StatusUnauthorized: "close", http.StatusMisdirectedRequest: "close", http.StatusServiceUnavailable: "close",
	} {
		w := http2Writer{ResponseWriter: httptest.NewRecorder()}
		w.Header().Set("Connection", "close")
		w.WriteHeader(status)
		if got := w.Header().Get("Connection"); got != want {
			t.Errorf("status %d: the header Connection is %q, want %q", status, got, want)
		}
	}
}

// watchedResponse records the gateway's memory use during a write, and the write deadline.
type watchedResponse struct {
	http.ResponseWriter
	g        *Gateway
	used     int64
	deadline time.Time
}

func (w *watchedResponse) Write(p []byte) (int, error) {
	w.used = w.g.MemoryUsed()
	return len(p), nil
}

func (w *watchedResponse) SetWriteDeadline(deadline time.Time) error {
	w.deadline = deadline
	return nil
}

func TestLargeHTTP2ResponseCountsAsMemoryWhileItIsWritten(t *testing.T) {
	t.Parallel()
	const size = 2 * streamBuffer
	f, s := newPipeStream(t, 0)
	w := &watchedResponse{g: f.g}
	http2Writer{w, s}.Write(make([]byte, size))
	if after := f.g.MemoryUsed(); w.used != size || after != 0 {
		t.Errorf("%d bytes are in use during the write and %d afterwards, want %d and 0", w.used, after, size)
	}
}

func TestAbortInterruptsTheWriteOfAStream(t *testing.T) {
	t.Parallel()
	w := new(watchedResponse)
	s := &http2Stream{control: http.NewResponseController(w)}
	s.abort()
	if w.deadline.IsZero() || w.deadline.After(time.Now()) {
		t.Errorf("the write deadline is %v, want one in the past", w.deadline)
	}
}

func TestStreamThatReachesAStoppedLoopIsReset(t *testing.T) {
	t.Parallel()
	f, s := newPipeStream(t, 0)
	f.closeAll()
	if err := f.ln.adoptStream(s, origin{}, func(*loop, *conn) { t.Error("the stream has subscribed") }); err != nil {
		t.Fatal(err)
	}
	f.turn()
	if !s.isEnded {
		t.Fatal("the stream is still open")
	}

	defer func() {
		if cause := recover(); cause != http.ErrAbortHandler {
			t.Errorf("the handler ends with %v, want %v", cause, http.ErrAbortHandler)
		}
	}()
	s.send(t.Context(), httptest.NewRecorder())
}

// The loop gets the request for more output some time after the stream has made it.
func TestLateRefillOfAStreamDoesNothing(t *testing.T) {
	t.Parallel()
	f, s := newPipeStream(t, 0)
	if err := f.ln.adoptStream(s, origin{}, func(*loop, *conn) {}); err != nil {
		t.Fatal(err)
	}
	f.turn()
	s.refill(f.loop)
	f.closeNow(f.find(s.id), PeerClosed)
	s.refill(f.loop)
	if output := s.take(nil); len(output) > 0 {
		t.Errorf("the stream has the output %q, want none", output)
	}
}

// A running timer would keep the stream and its connection in memory.
func TestFinishedStreamLeavesNoTimer(t *testing.T) {
	t.Parallel()
	f, s := newPipeStream(t, 0)
	if err := f.ln.adoptStream(s, origin{}, func(*loop, *conn) {}); err != nil {
		t.Fatal(err)
	}
	f.turn()
	s.end()
	s.finish()
	f.turn()
	if wasRunning := s.abortTimer.Stop(); wasRunning {
		t.Error("the timer that resets the stream still runs after the request has ended")
	}
}

func TestIdleStreamKeepsNoLargeBuffer(t *testing.T) {
	t.Parallel()
	s := &http2Stream{buffer: []byte("last message")}
	s.take(make([]byte, streamBuffer))
	if got := cap(s.buffer); got > maxIdleStreamBuffer {
		t.Errorf("the stream keeps %d bytes, want at most %d", got, maxIdleStreamBuffer)
	}
}

// brokenResponse is a response whose methods return the given errors.
type brokenResponse struct {
	http.ResponseWriter
	writeErr, flushErr error
}

func (w brokenResponse) Write([]byte) (int, error) { return 0, w.writeErr }
func (w brokenResponse) FlushError() error         { return w.flushErr }

// If send waits for more output, synctest reports a deadlock.
func TestStreamStopsSendingAfterAnError(t *testing.T) {
	t.Parallel()
	for _, w := range []brokenResponse{{writeErr: net.ErrClosed}, {flushErr: net.ErrClosed}} {
		synctest.Test(t, func(t *testing.T) {
			s := &http2Stream{buffer: []byte("HTTP/1.1 200 OK\r\n\r\nmessage")}
			s.changed.L = &s.mu
			w.ResponseWriter = httptest.NewRecorder()
			s.send(t.Context(), w)
		})
	}
}

func TestStreamTakesOutputUntilItsBufferIsFull(t *testing.T) {
	t.Parallel()
	s := new(http2Stream)
	if !s.offer(make([]byte, streamBuffer)) || s.offer([]byte("x")) {
		t.Errorf("the stream has taken %d bytes, want %d", len(s.buffer), streamBuffer)
	}
}

func TestStreamsCountTowardsTheLimitOfTheirAddress(t *testing.T) {
	t.Parallel()
	f, s := newPipeStream(t, 0)
	limits := testLimits()
	limits.MaxPerAddress = 1
	f.g.SetLimits(limits)
	s.isCounted, s.origin.client = true, fair.AddressOf(netip.MustParseAddr("192.0.2.1"))
	if err := f.ln.adoptStream(s, origin{}, func(*loop, *conn) {}); err != nil {
		t.Fatal(err)
	}

	err := f.ln.adoptStream(&http2Stream{httpConn: s.httpConn}, origin{}, func(*loop, *conn) {})
	if refusal, ok := errors.AsType[*Refusal](err); !ok || refusal.why != AddressLimit {
		t.Errorf("the second stream gets %v, want a refusal for %v", err, AddressLimit)
	}
}
