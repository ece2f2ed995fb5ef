package gateway

import "gopush/internal/gateway/slab"

// timer is a connection's entry in its loop's timing wheel. Times are seconds since the loop
// started.
type timer struct {
	deadline uint32 // when the connection times out; may be postponed freely; 0 means never
	// slotTime is the second at which the wheel visits the connection, or 0 if the connection is
	// not in the wheel.
	slotTime   uint32
	next, prev uint32 // indexes of the neighboring connections in the slot's list; 0 if none
}

// nextDue returns the earlier of c's deadline and its next token check, or 0 if it has neither.
func (c *conn) nextDue() uint32 {
	isCheckEarlier := c.deadline == 0 || c.tokenCheckAt < c.deadline
	if c.tokenCheckAt != 0 && isCheckEarlier {
		return c.tokenCheckAt
	}
	return c.deadline
}

// wheel is a timing wheel with one slot per second. Postponing a deadline costs nothing: when the
// wheel reaches the connection and finds time left, it moves the connection to a later slot.
type wheel struct {
	slots [wheelSlots]uint32 // index of the first connection in each slot; 0 if empty
	now   uint32             // the second that is being processed
}

// wheelSlots is the number of slots, and thus how many seconds the wheel looks ahead. A connection
// with a later deadline is visited early and inserted again.
const wheelSlots = 512

// set sets the deadline of c.
func (w *wheel) set(conns *slab.Slab[conn], c *conn, deadline uint32) {
	c.deadline = deadline
	w.reschedule(conns, c)
}

// remove clears the deadline of c.
func (w *wheel) remove(conns *slab.Slab[conn], c *conn) { w.set(conns, c, 0) }

// setTokenCheck schedules the check of c's tokens for the given second. A value of 0 cancels the
// check.
func (w *wheel) setTokenCheck(conns *slab.Slab[conn], c *conn, at uint32) {
	c.tokenCheckAt = at
	w.reschedule(conns, c)
}

// takeDeadline reports whether c's deadline has been reached, and clears it if so.
func (w *wheel) takeDeadline(c *conn) bool { return w.take(&c.deadline) }

// takeTokenCheck reports whether c's token check is due, and clears it if so.
func (w *wheel) takeTokenCheck(c *conn) bool { return w.take(&c.tokenCheckAt) }

func (w *wheel) take(at *uint32) bool {
	if *at == 0 || *at > w.now {
		return false
	}
	*at = 0
	return true
}

// reschedule moves c to the slot of its due time, unless it is already in that slot or an earlier
// one.
func (w *wheel) reschedule(conns *slab.Slab[conn], c *conn) {
	due := c.nextDue()
	if due != 0 && c.slotTime != 0 && c.slotTime <= due {
		return
	}
	w.unlink(conns, c)
	if due != 0 {
		w.insert(conns, c, due)
	}
}

func (w *wheel) insert(conns *slab.Slab[conn], c *conn, due uint32) {
	c.slotTime = min(max(due, w.now+1), w.now+wheelSlots-1)
	slot := &w.slots[c.slotTime%wheelSlots]
	c.next, c.prev = *slot, 0
	if c.next != 0 {
		conns.At(c.next).prev = c.index
	}
	*slot = c.index
}

func (w *wheel) unlink(conns *slab.Slab[conn], c *conn) {
	if c.slotTime == 0 {
		return
	}
	if c.prev != 0 {
		conns.At(c.prev).next = c.next
	} else {
		w.slots[c.slotTime%wheelSlots] = c.next
	}
	if c.next != 0 {
		conns.At(c.next).prev = c.prev
	}
	c.slotTime = 0
}

// advance moves the wheel to the second "now". It takes each connection that is due out of the
// wheel and passes it to the function "expired". The budget limits how many connections it visits.
// It reports whether any are left.
func (w *wheel) advance(conns *slab.Slab[conn], now uint32, budget int, expired func(*conn)) (more bool) {
	for {
		for slot := &w.slots[w.now%wheelSlots]; *slot != 0; budget-- {
			if budget == 0 {
				return true
			}
			c := conns.At(*slot)
			w.unlink(conns, c)
			if due := c.nextDue(); due > w.now {
				w.insert(conns, c, due)
			} else {
				expired(c)
			}
		}
		if w.now >= now {
			return false
		}
		w.now++
	}
}

// handleDue handles a connection that the timing wheel has taken out because a token check or its
// deadline is due. It then puts c back into the wheel.
func (l *loop) handleDue(c *conn) {
	if l.wheel.takeTokenCheck(c) {
		l.tokens.QueueCheck(l, c)
	}
	if l.wheel.takeDeadline(c) {
		l.handleDeadline(c)
	}
	l.wheel.reschedule(&l.conns, c)
}

// timeoutReason returns the reason for closing c when it has sent nothing in time.
func (l *loop) timeoutReason(c *conn) Reason {
	if l.listenerOf(c).admittedState() == handshaking {
		return HandshakeFailed
	}
	return FirstPacketTimeout
}

// handleDeadline handles the deadline of c. Depending on the state, it closes c, extends the
// deadline, or notifies the protocol.
func (l *loop) handleDeadline(c *conn) {
	switch c.state {
	case handshaking:
		l.close(c, HandshakeFailed)
	case awaitsAdmission:
		// The node, not the client, causes the wait for admission, so extend the deadline.
		l.wheel.set(&l.conns, c, l.deadlineIn(l.g.limits.Load().FirstPacketTimeout))
	case expectsFirstBytes:
		l.close(c, l.timeoutReason(c))
	case expectsProxyHeader, sniffing, inHeaders, expectsBody:
		l.close(c, FirstPacketTimeout)
	case flushing, lingering:
		if l.sender.IsFinishing(l, c) {
			l.wheel.set(&l.conns, c, l.deadlineIn(lingerTimeout))
			return
		}
		l.close(c, Lingered)
	case open:
		// The client has sent its request in time, but the loop has postponed it. Extend the
		// deadline.
		if p := c.requestState(); p != nil && p.postponed && !(Session{l, c}).hasExpired() {
			l.wheel.set(&l.conns, c, l.deadlineIn(tick))
			return
		}
		l.requests.CallDue(l, c)
	}
}
