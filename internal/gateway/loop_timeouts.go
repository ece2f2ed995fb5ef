package gateway

// expired handles a connection that the timing wheel has taken out because a token check or its
// deadline is due. It then puts c back into the wheel.
func (l *loop) expired(c *conn) {
	if l.wheel.takeLook(c) {
		l.lookAtTokens(c)
	}
	if l.wheel.takeDeadline(c) {
		l.closeSilent(c)
	}
	l.wheel.place(&l.conns, c)
}

// tooLate returns the reason for closing c when it has sent nothing in time.
func (l *loop) tooLate(c *conn) Reason {
	if l.g.all()[c.from].speaks() == handshaking {
		return HandshakeFailed
	}
	return FirstPacketTimeout
}

// closeSilent handles the deadline of c. Depending on the state, it closes c, extends the deadline,
// or notifies the protocol.
func (l *loop) closeSilent(c *conn) {
	switch c.state {
	case handshaking:
		l.close(c, HandshakeFailed)
	case queued:
		// The client waits for admission, which is the node's fault, so extend the deadline.
		l.wheel.set(&l.conns, c, l.in(l.g.limits.Load().FirstPacketTimeout))
	case arriving:
		l.close(c, l.tooLate(c))
	case announced, sniffing, inHead:
		l.close(c, FirstPacketTimeout)
	case flushing, lingering:
		l.close(c, Lingered)
	case open:
		// The request has arrived and waits for a turn, so the client is not at fault.
		if p := c.inProgress(); p != nil && p.waits {
			l.wheel.set(&l.conns, c, l.in(tick))
			return
		}
		l.due(c)
	}
}
