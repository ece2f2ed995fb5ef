package gateway

import "time"

// chargeStep is how many bytes a loop writes before it adds them to the shared estimate.
const chargeStep = 64 << 10

// socketMeter is the part of a loop that applies the socketBudget to its connections.
type socketMeter struct {
	mayHold   []bool // by connection index: the socket has not been found empty since its last write
	uncharged int    // bytes that are not in the shared estimate yet
	waiting   []id   // connections whose output waits for the budget, in the order of their turns

	measuredAt time.Time // when the last measurement began
}

// withDescriptor calls f with the descriptor of c, if c has a socket of its own.
func (c *conn) withDescriptor(f func(fd int32)) {
	if c.fd >= 0 {
		f(c.fd)
	} else {
		withDescriptor(c.aux.net.nc, f)
	}
}

// Allow returns how many of the wanted bytes may be written to c now. The caller must call Count
// for the bytes that it writes.
func (sm *socketMeter) Allow(l *loop, c *conn, wanted int) int {
	hasWaited := c.out != nil && c.out.hasWaited
	mustAsk := hasWaited || !l.g.sockets.HasPlenty(wanted)
	if mustAsk && c.kind() == Public {
		c.withDescriptor(func(fd int32) { wanted = l.g.sockets.Allow(fd, wanted, hasWaited) })
	}
	return wanted
}

// Count records that the given number of bytes is being written to c.
func (sm *socketMeter) Count(l *loop, c *conn, bytes int) {
	if c.kind() != Public {
		return
	}

	for int(c.index) >= len(sm.mayHold) {
		sm.mayHold = append(sm.mayHold, false)
	}
	sm.mayHold[c.index] = true

	sm.uncharged += bytes + packetOverhead
	if sm.uncharged >= chargeStep {
		l.g.sockets.Charge(sm.uncharged)
		sm.uncharged = 0
	}
}

// Wait makes the output queue of c wait until the budget allows some of it.
func (sm *socketMeter) Wait(c *conn) {
	if !c.out.isWaiting {
		c.out.isWaiting, c.out.hasWaited = true, true
		sm.waiting = append(sm.waiting, c.id)
	}
}

// continueWaiting tells the engine to write those waiting queues that the budget now allows, and
// then signals done. The other queues keep their places.
func (sm *socketMeter) continueWaiting(l *loop, done chan<- struct{}) {
	// This task can take several turns. It filters the list in place, while a new sm.waiting
	// collects the queues that begin to wait meanwhile. At the end, these go behind the kept ones:
	//
	//	[ kept | free | unvisited ]   [ sm.waiting ]
	unvisited := sm.waiting
	kept := sm.waiting[:0]
	sm.waiting = nil

	l.startTask(func(budget int) (more bool) {
		for len(unvisited) > 0 && budget > 0 {
			c := l.find(unvisited[0])
			unvisited = unvisited[1:]
			stillWaits := c != nil && c.out != nil && c.out.isWaiting
			if !stillWaits {
				continue // c has been closed, or the engine has written its whole queue meanwhile.
			}

			allowedBytes := l.sender.Prepare(l, c) // This calls Allow and Count.
			budget -= 1 + allowedBytes/bytesPerWrite
			if allowedBytes == 0 {
				kept = append(kept, c.id)
				continue
			}
			c.out.isWaiting = false
			l.engine(c).flush(l, c)
		}
		if len(unvisited) > 0 {
			return true
		}

		sm.waiting = append(kept, sm.waiting...)
		done <- struct{}{}
		return false
	})
}
