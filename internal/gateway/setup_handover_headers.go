package gateway

import (
	"bytes"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

// net/http has one fixed limit for request headers, and no limit for the headers of all connections
// together. So the connections that are handed over to net/http enforce max_head_bytes and
// max_memory_bytes themselves.

const (
	// headerFieldOverhead is about how many bytes net/http needs for a header field besides its
	// text.
	headerFieldOverhead = 100
	// smallHeaderMemory is the memory, in bytes, up to which request headers count as part of the
	// usual cost of a connection and are not tracked.
	smallHeaderMemory = 8 << 10
	// headerLinger is how long a client may go on sending after its headers were refused. Closing
	// earlier would reset the connection, and the client might not see the response.
	headerLinger = 500 * time.Millisecond
)

// headerMeter measures the headers of the current request of a connection that net/http serves. The
// field "reading" is shared between goroutines. Only the connection's goroutine uses the other
// fields.
type headerMeter struct {
	reading atomic.Bool // net/http is reading the headers
	refused bool
	size    int            // bytes of headers read so far
	memory  int            // estimated bytes of memory that net/http uses for the headers
	counted int            // the part of the field "memory" that is in memoryBudget.LargeHeaderBytes
	entry   *evictionEntry // the connection's entry in memoryBudget.LargeHeaders
}

// SetHTTPState must be called from http.Server.ConnState. net/http reports StateActive when it has
// read the headers of a request.
func (c *httpConn) SetHTTPState(state http.ConnState) {
	h := &c.headers
	h.reading.Store(state == http.StateNew || state == http.StateIdle)
	if state == http.StateActive {
		return // the headers stay in memory until the request ends
	}
	if state == http.StateIdle {
		c.endTrial()
	}
	if h.entry != nil {
		c.g.memory.LargeHeaders.remove(h.entry)
		c.g.memory.LargeHeaderBytes.Add(int64(-h.counted))
	}
	h.size = 0
	h.memory = 0
	h.counted = 0
	h.entry = nil
}

// Read reads for net/http. It ends the connection if the headers of a request are too long.
func (c *httpConn) Read(p []byte) (int, error) {
	if !c.headers.reading.Load() {
		return c.prefixedConn.Read(p)
	}
	if c.headers.size >= c.g.limits.Load().MaxHeadBytes {
		c.refuseHeaders()
		return 0, io.EOF
	}
	n, err := c.prefixedConn.Read(p)
	c.countHeaders(p[:n])
	return n, err
}

// countHeaders counts a piece of the request headers towards the memory that connections use. If
// large headers exceed their share of the memory budget, countHeaders closes one connection. It
// finds the client address that has the most requests with large headers, and closes the connection
// of the oldest such request.
func (c *httpConn) countHeaders(part []byte) {
	h, g := &c.headers, c.g
	h.size += len(part)
	h.memory += headerMemory(part)
	if h.memory <= smallHeaderMemory {
		return
	}
	if h.entry == nil {
		h.entry = g.memory.LargeHeaders.add(c.origin.client, func() { c.socket.Close() })
	}
	total := g.memory.LargeHeaderBytes.Add(int64(h.memory - h.counted))
	h.counted = h.memory
	if total > g.memory.Limit()/unprovenDivisor && g.memory.LargeHeaders.evictAbove(1) {
		g.Stats.Closed[Memory].Add(1)
		g.refusals.Log(Memory, c.RemoteAddr().String())
	}
}

// headerMemory estimates the bytes of memory that net/http uses for a piece of request headers.
func headerMemory(part []byte) int {
	return len(part) + headerFieldOverhead*bytes.Count(part, []byte("\n"))
}

// refuseHeaders answers headers that are too long. net/http may call Read again afterwards.
func (c *httpConn) refuseHeaders() {
	if c.headers.refused {
		return
	}
	c.headers.refused = true
	c.g.Stats.Closed[TooLong].Add(1)
	c.g.refusals.Log(TooLong, c.RemoteAddr().String())
	// Errors do not matter, because the connection is closed next.
	_ = c.SetDeadline(time.Now().Add(headerLinger))
	_, _ = c.Write(errHeadersTooLong.answer().Response())
	_ = c.CloseWrite()
	_, _ = io.Copy(io.Discard, c.Conn)
}
