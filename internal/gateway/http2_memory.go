package gateway

import (
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// HTTP/2 has two shares of max_memory_bytes: half for connections and subscribers, and a quarter
// for other requests. When a share is full, new connections or requests are refused. Browsers
// rarely notice that, because they get HTTP/1.1 before the first share is full.

const (
	// http2ConnMemory is about how many bytes a connection needs for its goroutines and buffers.
	http2ConnMemory = 36 << 10
	// streamMemory is about how many bytes a stream needs besides its request's headers and body.
	streamMemory = 24 << 10
	// toleratedStreams is the number of entries that an address may have in a share without the
	// risk that its connections are evicted.
	toleratedStreams = 16
)

var errHTTP2Memory = &Refusal{http.StatusServiceUnavailable, "busy", "HTTP/2 has used up its share of max_memory_bytes, connect again", time.Second, Busy}

// IsHTTP2Full reports whether new clients should get HTTP/1.1. The last quarter of the share
// remains for further subscribers on the existing connections.
func (g *Gateway) IsHTTP2Full() bool {
	return g.memory.Streams.bytes.Load() > g.memory.Limit()/8*3
}

// requestMemory estimates the bytes of memory that the stream of r needs.
func requestMemory(r *http.Request) int64 {
	size := streamMemory + len(r.RequestURI) + len(r.Host)
	for name, values := range r.Header {
		for _, value := range values {
			size += len(name) + len(value) + headerFieldOverhead
		}
	}
	if r.ContentLength < 0 {
		return int64(size) + streamWindow
	}
	return int64(size) + min(r.ContentLength, streamWindow)
}

// streamShare is a share of max_memory_bytes for HTTP/2. Streams need a limit of their own, because
// a stream costs its client neither a socket nor a handshake.
type streamShare struct {
	bytes   atomic.Int64
	holders evictionSet
}

// hold charges memory to the share on behalf of c, until release is called for the first time.
func (s *streamShare) hold(c *httpConn, size int64) (release func()) {
	s.bytes.Add(size)
	uncount := sync.OnceFunc(func() { s.bytes.Add(-size) })
	entry := s.holders.add(c.origin.client, func() {
		uncount()
		c.closeFor(Memory)
	})
	return func() {
		s.holders.remove(entry)
		uncount()
	}
}

// shrinkTo tries to bring the share within limit, and reports whether it has succeeded. It closes
// connections of an address that has far more entries than other addresses, as long as mayEvict
// returns true.
func (s *streamShare) shrinkTo(limit int64, mayEvict func(*evictable) bool) bool {
	hasVictim := func(holders *evictable) bool {
		_, count := holders.Top()
		return count > toleratedStreams && count >= holders.Len()/dominantDivisor && mayEvict(holders)
	}
	for s.bytes.Load() > limit {
		if !s.holders.evictIf(hasVictim) {
			return false
		}
	}
	return true
}

// fitsStreams reports whether c or its new subscriber, which is already counted, may stay. To make
// room, it evicts only connections of an address that has more than twice as many entries as the
// address of c.
func (c *httpConn) fitsStreams(limit int64) bool {
	return c.g.memory.Streams.shrinkTo(limit, func(holders *evictable) bool {
		_, count := holders.Top()
		return count > 2*holders.Count(c.origin.client)
	})
}

// fitsRequests reports whether a new request, which is already counted, may be served.
func (c *httpConn) fitsRequests() bool {
	return c.g.memory.Requests.shrinkTo(c.g.memory.Limit()/4, func(holders *evictable) bool {
		top, _ := holders.Top()
		return !c.g.limiter.IsBackend(top)
	})
}

// refuseStream answers a request that does not fit into its share. The answer has no body, so flow
// control cannot delay it. If answers pile up nevertheless, refuseStream closes the connection.
func (c *httpConn) refuseStream(w http2Writer) {
	if m := &c.g.memory; m.Requests.bytes.Load() > m.Limit()/2 {
		c.closeFor(Memory)
		return
	}
	c.g.refusals.Log(Memory, c.RemoteAddr().String())
	w.Header().Set("Retry-After", "1")
	w.WriteHeader(http.StatusServiceUnavailable)
	w.Flush()
}

// newHTTP2Conn counts the memory of c. It closes the socket if the share has no room for it.
func newHTTP2Conn(c *httpConn) *http2Conn {
	m := &c.g.memory
	release := m.Streams.hold(c, http2ConnMemory)
	limit := m.Limit() / 2
	if c.g.limiter.IsBackend(c.origin.client) {
		limit += limit / 4
	}
	if !c.fitsStreams(limit) {
		release()
		c.closeFor(Memory)
	}
	return &http2Conn{c, release}
}

// Close closes the connection, and stops counting its memory.
func (c *http2Conn) Close() error {
	defer c.release()
	return c.httpConn.Close()
}
