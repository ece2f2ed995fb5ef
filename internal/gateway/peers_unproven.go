package gateway

import "time"

// A connection is unproven until it sends a credential, or subscribes on a node that requires none.
// When max_connections is reached, each new connection, on any listener, replaces an unproven one.
// The gateway picks the address with the most unproven connections and closes the oldest of them. A
// well-behaved client is proven long before that could affect it.
//
//	accept ─> unproven ─┬─ subscribes, sends an API key or token, or may push ─> proven
//	                    └─ closed in favor of a newer connection

// toleratedUnproven is the number of connections without a credential that are never closed to make
// room. Without this allowance, clients that connect to a full node at the same time would replace
// each other before they could send their credentials.
const toleratedUnproven = 32

// maxInTransition limits the connections in transition. These are connections that are about to be
// closed in favor of others, and accepted connections that cannot be replaced because they are not
// in a loop yet. Each holds a descriptor while it waits for a loop or goroutine to be scheduled.
// Without a limit, a burst of connections would use up all descriptors.
const maxInTransition = 32

// acceptPause is how long accepting pauses when maxInTransition is reached.
const acceptPause = 5 * time.Millisecond

// mayAccept reports whether another connection may be accepted now.
func (g *Gateway) mayAccept() bool { return g.evicting.Load()+g.assigning.Load() < maxInTransition }

// fitsMaxConnections reports whether a new connection, which is already counted as open, fits
// within max_connections. If necessary, it closes a connection without a credential to make room.
func (g *Gateway) fitsMaxConnections() bool {
	if g.open.Load()-g.evicting.Load() <= int64(g.limits.Load().MaxConnections) {
		return true
	}
	if !g.unproven.evictAbove(toleratedUnproven) {
		return false
	}
	g.evicting.Add(1)
	return true
}

// AddUnproven registers c, whose origin is o, as a connection without a credential. Until Prove is
// called, c may be closed to make room for a new connection.
func (ps *peers) AddUnproven(l *loop, c *conn, o *origin) {
	id := c.id
	c.flags |= isUnproven
	o.entry = l.g.unproven.add(o.client, func() {
		l.do(func(l *loop) {
			if c := l.find(id); c != nil && c.flags&isUnproven != 0 {
				l.close(c, MaxConnections)
			}
			l.removeEnded()
			l.g.evicting.Add(-1)
		})
	})
}

// addUnproven registers c as a connection without a credential. Until Prove is called, c may be
// closed to make room for a new connection.
func (c *httpConn) addUnproven() {
	c.entry = c.g.unproven.add(c.origin.client, func() {
		go func() {
			// Close the socket first, so that sending the TLS close alert cannot block.
			c.socket.Close()
			c.Close()
			c.g.evicting.Add(-1)
		}()
	})
}

// Prove records that the client of c has sent a credential or subscribed. It removes c from
// Gateway.unproven, the connections that are closed first to make room.
func (ps *peers) Prove(l *loop, c *conn) {
	if c.flags&isUnproven == 0 {
		return
	}
	c.flags &^= isUnproven
	o := ps.TakeOrigin(c)
	l.g.unproven.remove(o.entry)
	o.entry = nil
	ps.SetOrigin(c, o)
	l.memory.Update(c)
}

// Prove records that the peer of c has sent a valid credential. It removes c from Gateway.unproven,
// the connections that are closed first to make room.
func (c *httpConn) Prove() { c.g.unproven.remove(c.entry) }
