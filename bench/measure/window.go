package measure

import "sync"

// sendWindow hands out message numbers, starting at 0, to publishers. It limits the number of
// messages in flight to a window.
type sendWindow struct {
	mu        sync.Mutex
	cond      *sync.Cond
	total     int // total number of messages
	next      int // number of the next message
	delivered int // messages that have reached all their subscribers
	window    int // maximum number of messages in flight; 0 means no limit
	closed    bool
}

// newSendWindow returns a sendWindow for the given number of messages. A window of 0 means no
// limit.
func newSendWindow(messages, window int) *sendWindow {
	g := &sendWindow{total: messages, window: window}
	g.cond = sync.NewCond(&g.mu)
	return g
}

// reserve waits until the window has room for the given minimum of messages, or for all remaining
// messages if they are fewer. It then reserves as many messages as fit, up to the limit, and
// returns the number of the first message and the count. The count is 0 if no messages remain or
// the window is closed.
func (g *sendWindow) reserve(minimum, limit int) (first, n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.closed && g.available() < min(minimum, g.total-g.next) {
		g.cond.Wait()
	}
	if g.closed {
		return g.next, 0
	}
	first, n = g.next, min(limit, g.available(), g.total-g.next)
	g.next += n
	g.cond.Signal() // The window may have room for another publisher.
	return first, n
}

func (g *sendWindow) available() int {
	if g.window == 0 {
		return g.total
	}
	return g.delivered + g.window - g.next
}

// setDelivered records the total number of messages that have reached all their subscribers.
func (g *sendWindow) setDelivered(delivered int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if delivered > g.delivered {
		g.delivered = delivered
		g.cond.Signal()
	}
}

// reservedCount returns how many messages have been reserved so far.
func (g *sendWindow) reservedCount() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.next
}

// close makes all current and future calls of reserve return immediately.
func (g *sendWindow) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	g.cond.Broadcast()
}
