package gateway

// A connection is unproven until it sends a credential, or subscribes on a node that requires none.
// When max_connections is reached, each new connection, on any listener, replaces an unproven one.
// The gateway picks the address with the most unproven connections and closes the oldest of them. A
// well-behaved client is proven long before that could affect it. An HTTP/2 connection becomes
// unproven again when its last subscriber has left.
//
//	accept ─> unproven ─┬─ subscribes, sends an API key or token, or may push ─> proven
//	                    └─ closed in favor of a newer connection

// SetUnproven replaces the origin of c with o, and registers c as a connection without a
// credential. Until Prove is called, c may be closed to make room for a new connection.
func (ps *peers) SetUnproven(l *loop, c *conn, o origin) {
	ps.RemoveOrigin(l, c)
	id := c.id
	c.flags |= isUnproven
	if o.place != nil {
		ps.SetOrigin(c, o) // Closing a connection in the reserve would make no room.
		return
	}
	o.entry = l.g.limiter.Unproven.add(o.client, func() {
		l.do(func(l *loop) {
			if c := l.find(id); c != nil && c.flags&isUnproven != 0 {
				l.close(c, MaxConnections)
			}
			l.removeEnded()
			l.g.limiter.EndEviction()
		})
	})
	ps.SetOrigin(c, o)
}

// addUnproven registers c as a connection without a credential. Until Prove is called, c may be
// closed to make room for a new connection.
func (c *httpConn) addUnproven() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entry != nil || c.isClosed.Load() || c.subscribers.Load() > 0 || c.origin.place != nil {
		return
	}
	c.entry = c.g.limiter.Unproven.add(c.origin.client, func() {
		go func() {
			// Close the socket first, so that sending the TLS close alert cannot block.
			c.socket.Close()
			c.Close()
			c.g.limiter.EndEviction()
		}()
	})
}

// Prove records that the client of c has sent a credential or subscribed. It removes c from
// limiter.Unproven, the connections that are closed first to make room.
func (ps *peers) Prove(l *loop, c *conn) {
	if c.flags&isUnproven == 0 {
		return
	}
	c.flags &^= isUnproven
	if s := c.stream(); s != nil {
		s.Prove()
	}
	o := ps.TakeOrigin(c)
	l.g.limiter.Unproven.remove(o.entry)
	o.entry = nil
	ps.SetOrigin(c, o)
	l.memory.Update(c)
}

// Prove records that the peer of c has sent a valid credential. It removes c from limiter.Unproven,
// the connections that are closed first to make room.
func (c *httpConn) Prove() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.g.limiter.Unproven.remove(c.entry)
	c.entry = nil
}
