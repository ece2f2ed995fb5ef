package gateway

import (
	"context"
	"net"
	"sync"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/base/sleep"
)

// The responses that net/http sends count towards max_memory_bytes, too. A handler that reads
// messages reserves memory as every other reply does. Whatever any handler then writes is counted
// by its connection, until the client has taken it. While these unsent responses use more than a
// quarter of max_memory_bytes, further reads wait. Above a half, their connections are closed.

// ReserveRead waits for the memory with which an HTTP handler reads and encodes a page of maxBytes
// bytes, or one larger message. It fails only if ctx ends. The handler must read with the returned
// context, and call release before it writes. Further calls of release do nothing.
func (g *Gateway) ReserveRead(ctx context.Context, from fair.Address, maxBytes int) (_ context.Context, release func(), err error) {
	size, deadline := reservationFor(max(maxBytes, g.limits.Load().MaxMessageBytes)), time.Now().Add(maxMemoryWait)
	for {
		reserved := make(chan struct{})
		g.replies.Reserve(from, size, func() { close(reserved) })
		// A reservation cannot be cancelled. The wait is limited, because earlier reads time out.
		if <-reserved; ctx.Err() == nil && g.hasRoomForResponse(from, deadline) {
			ctx, cancel := context.WithTimeout(ctx, 2*g.cfg.StoreTimeout)
			return ctx, sync.OnceFunc(func() { cancel(); g.replies.Finish(size) }), nil
		}
		g.replies.Finish(size)
		if err := sleep.For(ctx, memoryPollInterval); err != nil {
			return nil, nil, err
		}
	}
}

// hasRoomForResponse reports whether the unsent responses leave room for another one. It makes room
// after the deadline, or if most of them go to one other address.
func (g *Gateway) hasRoomForResponse(from fair.Address, deadline time.Time) bool {
	limit := g.memory.ReplyLimit()
	if g.memory.UnsentBytes.Load() <= limit {
		return true
	}
	if top := g.memory.Unsent.majority(); time.Now().Before(deadline) && (top == from || top == fair.Address{}) {
		return false
	}
	g.closeUnsentAbove(limit)
	return true
}

// closeUnsentAbove closes connections until the unsent responses have at most "limit" bytes.
func (g *Gateway) closeUnsentAbove(limit int64) {
	for g.memory.UnsentBytes.Load() > limit && g.memory.Unsent.evictAbove(0) {
		if closed := g.Stats.Closed[Memory].Add(1); g.memory.Closes.Allow(time.Second) {
			g.cfg.Log.Warn("unread HTTP responses exceed their share of max_memory_bytes: the oldest are closed", "closed", closed)
		}
	}
}

// countUnsent counts a write of the given size, until the returned function is called.
func (c *httpConn) countUnsent(bytes int) (done func()) {
	m := &c.g.memory
	size := min(int64(bytes), m.ReplyLimit()) // A single response must always be possible.
	m.UnsentBytes.Add(size)
	uncount := sync.OnceFunc(func() { m.UnsentBytes.Add(-size) })
	var from fair.Address // stays zero for a proxy, which has many clients
	if peer, ok := c.RemoteAddr().(*net.TCPAddr); ok && !c.g.limits.Load().trustsProxy(peer.AddrPort().Addr().Unmap()) {
		from = fair.AddressOf(peer.AddrPort().Addr().Unmap())
	}
	entry := m.Unsent.add(from, func() { uncount(); c.socket.Close() })
	c.g.closeUnsentAbove(2 * m.ReplyLimit())
	return func() { m.Unsent.remove(entry); uncount() }
}
