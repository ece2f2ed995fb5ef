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
	// headLineWeight is about how many bytes net/http needs for a header field besides its text.
	headLineWeight = 100
	// smallHeadWeight is the memory, in bytes, up to which request headers count as part of the
	// usual cost of a connection and are not tracked.
	smallHeadWeight = 8 << 10
	// headLinger is how long a client may go on sending after its headers were refused. Closing
	// earlier would reset the connection, and the client might not see the response.
	headLinger = 500 * time.Millisecond
)

// headMeter measures the headers of the current request of a connection that net/http serves. The
// field "reading" is shared between goroutines. Only the connection's goroutine uses the other
// fields.
type headMeter struct {
	reading atomic.Bool // net/http is reading the headers
	refused bool
	size    int   // bytes read
	weight  int   // bytes of memory
	counted int   // the part of weight that is in Gateway.largeHeadBytes
	seat    *seat // the connection's entry in Gateway.largeHeads
}

// SetHTTPState must be called from http.Server.ConnState. net/http reports StateActive when it has
// read the headers of a request.
func (c *handed) SetHTTPState(state http.ConnState) {
	h := &c.head
	h.reading.Store(state == http.StateNew || state == http.StateIdle)
	if state == http.StateActive {
		return // the headers stay in memory until the request ends
	}
	if h.seat != nil {
		c.g.largeHeads.leave(h.seat)
		c.g.largeHeadBytes.Add(int64(-h.counted))
	}
	h.size, h.weight, h.counted, h.seat = 0, 0, 0, nil
}

// Read reads for net/http. It ends the connection if the headers of a request are too long.
func (c *handed) Read(p []byte) (int, error) {
	if !c.head.reading.Load() {
		return c.begun.Read(p)
	}
	if c.head.size >= c.g.limits.Load().MaxHeadBytes {
		c.refuseHead()
		return 0, io.EOF
	}
	n, err := c.begun.Read(p)
	c.weighHead(p[:n])
	return n, err
}

// weighHead counts a piece of the request headers towards the memory that connections use. If large
// headers exceed their share of the memory budget, weighHead closes one connection. It finds the
// client address that has the most requests with large headers, and closes the connection of the
// oldest such request.
func (c *handed) weighHead(part []byte) {
	h, g := &c.head, c.g
	h.size += len(part)
	h.weight += len(part) + headLineWeight*bytes.Count(part, []byte("\n"))
	if h.weight <= smallHeadWeight {
		return
	}
	if h.seat == nil {
		h.seat = g.largeHeads.enter(c.origin.client, func() { c.socket.Close() })
	}
	total := g.largeHeadBytes.Add(int64(h.weight - h.counted))
	h.counted = h.weight
	if total > g.maxMemory()/withoutShare && g.largeHeads.makeRoom(1) {
		g.Stats.Closed[Memory].Add(1)
		g.logRefusal(Memory, c.RemoteAddr().String())
	}
}

// refuseHead answers headers that are too long. net/http may call Read again afterwards.
func (c *handed) refuseHead() {
	if c.head.refused {
		return
	}
	c.head.refused = true
	c.g.Stats.Closed[TooLong].Add(1)
	c.g.logRefusal(TooLong, c.RemoteAddr().String())
	// Errors do not matter, because the connection is closed next.
	_ = c.SetDeadline(time.Now().Add(headLinger))
	_, _ = c.Write(errHead.answer().Response())
	_ = c.CloseWrite()
	_, _ = io.Copy(io.Discard, c.Conn)
}
