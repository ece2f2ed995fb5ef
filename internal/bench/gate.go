package bench

import "sync"

// gate hands out message numbers, starting at 0, to publishers. It limits the number of messages in
// flight to a window.
type gate struct {
	mu      sync.Mutex
	opened  *sync.Cond
	end     int // total number of messages
	next    int // number of the next message
	through int // messages that have reached all their subscribers
	window  int // maximum number of messages in flight; 0 means no limit
	closed  bool
}

// newGate returns a gate for the given number of messages. A window of 0 means no limit.
func newGate(messages, window int) *gate {
	g := &gate{end: messages, window: window}
	g.opened = sync.NewCond(&g.mu)
	return g
}

// take waits until the window has room for least messages, or for all remaining ones if they are
// fewer. It then reserves up to most messages. n is 0 if no messages remain or the gate is closed.
func (g *gate) take(least, most int) (first, n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.closed && g.room() < min(least, g.end-g.next) {
		g.opened.Wait()
	}
	if g.closed {
		return g.next, 0
	}
	first, n = g.next, min(most, g.room(), g.end-g.next)
	g.next += n
	g.opened.Signal() // The window may have room for another publisher.
	return first, n
}

func (g *gate) room() int {
	if g.window == 0 {
		return g.end
	}
	return g.through + g.window - g.next
}

// came records the total number of messages that have reached all their subscribers.
func (g *gate) came(through int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if through > g.through {
		g.through = through
		g.opened.Signal()
	}
}

// handedOut is how many messages were taken so far.
func (g *gate) handedOut() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.next
}

// close makes all current and future calls of take return immediately.
func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	g.opened.Broadcast()
}
