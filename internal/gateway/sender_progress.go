package gateway

import (
	"time"

	"gopush/internal/gateway/poll"
)

// On a slow link, a ping or a disconnect notice can wait behind other output for minutes, mostly in
// the kernel. A client that has vanished has such output too. Only TCP's acknowledgements tell the
// two apart, so the gateway asks the kernel for them when a client is late, and when it closes a
// socket.

const (
	// RecheckInterval is the time after which a protocol should repeat Session.IsReceiving.
	RecheckInterval = 5 * time.Second
	// maxStall is how long a living client may acknowledge nothing. It allows for a few
	// retransmissions on a link with long queues.
	maxStall = 25 * time.Second
	// maxTransfer limits the wait for the last output of a closing connection, and for queued output
	// on a system that does not report acknowledgements.
	maxTransfer = 5 * time.Minute
	// maxAbandoned is how many bytes the kernel may keep for a closed connection whose client
	// probably will not read them. It leaves room for the disconnect notice.
	maxAbandoned = 4 << 10
)

// lateClient describes the output that was on its way when a client was first found to be late.
// Later output is no excuse, because a busy key always has some.
type lateClient struct {
	end      uint64 // the value of poll.Progress.Acknowledged when that output has arrived
	since    uint32 // in loop.seconds
	isBehind bool   // the output had not arrived at the last check

	// The description is valid while these fields of the connection do not change.
	lastRequest uint32
	state       state
}

// IsReceiving reports whether a client whose pong is overdue is still receiving output, behind
// which the ping may wait. It needs system calls, so it is not meant for every ping.
func (s Session) IsReceiving() bool {
	p := s.l.engine(s.c).progress(s.c)
	if !p.IsKnown {
		return s.c.out != nil && s.UnreadFor() <= maxTransfer
	}
	return s.l.sender.isReceiving(s.l, s.c, p)
}

func (sn *sender) isReceiving(l *loop, c *conn, p poll.Progress) bool {
	waitsForNode := p.Unacknowledged == 0 && c.out != nil && c.out.isWaiting
	if p.Stalled >= maxStall && !waitsForNode {
		return false
	}

	late, ok := sn.late[c.index]
	isSameWait := ok && late.lastRequest == c.lastRequest && late.state == c.state
	if !isSameWait {
		end := p.Acknowledged + uint64(p.Unacknowledged+sn.Unsent(c))
		late = lateClient{end: end, since: l.seconds(), lastRequest: c.lastRequest, state: c.state}
	}

	// The client gets one more interval to handle the output that has just arrived.
	wasBehind := late.isBehind
	isInTransit := p.Unacknowledged > 0 && p.Acknowledged < late.end
	// If the socket stays full, the peer may be a proxy that has yet to pass on what it acknowledged.
	late.isBehind = isInTransit || c.out != nil
	sn.late = with(sn.late, c.index, late)
	return late.isBehind || wasBehind
}

// IsFinishing reports whether c, which is closing, needs more time because its link is slow. If the
// socket were closed, the client's next heartbeat would reset the connection, and the client would
// not get its disconnect notice.
func (sn *sender) IsFinishing(l *loop, c *conn) bool {
	// A client that has caused the end needs no notice.
	if c.why == PeerClosed {
		return false
	}
	// The clients of a node that stops return anyway.
	nodeStops := l.g.admission.Rejection() != nil || l.drain.IsShuttingDown()
	if nodeStops {
		return false
	}
	// Waiting helps only if the link, and not the client's program, limits the speed.
	p := l.engine(c).progress(c)
	isLimitedByLink := p.IsKnown && !p.IsBlocked
	if !isLimitedByLink || !sn.isReceiving(l, c, p) {
		return false
	}

	waited := time.Duration(l.seconds()-sn.late[c.index].since) * tick
	return waited < maxTransfer
}

// Abandon is called before the socket of c is closed. It limits how much of the remaining output
// the kernel keeps, and for how long. The first matching row applies:
//
//	Client                    | Remaining output          | The kernel discards it
//	has vanished, or given up | above maxAbandoned        | now
//	is slow                   | refused by MayOrphan      | now
//	has an open window        | any                       | after twice maxStall
//	does not read             | any                       | after about orphanLifetime, by itself
func (sn *sender) Abandon(l *loop, c *conn) {
	sn.late = without(sn.late, c.index)

	p := l.engine(c).progress(c)
	hasVanished := !p.IsBlocked && p.Stalled >= maxStall
	// Output for a client that has given up would compete with its next connection.
	hasGivenUp := c.why == PeerClosed && c.flags&isWebSocket != 0
	isUnwanted := hasVanished || hasGivenUp
	isSlow := p.IsBlocked || c.why == Slow || c.why == Memory

	switch {
	case isUnwanted && p.Unacknowledged > maxAbandoned:
		l.engine(c).discardAfter(c, 0)
	case isSlow && !l.g.sockets.MayOrphan(p.Unacknowledged):
		l.engine(c).discardAfter(c, 0)
	case !p.IsBlocked && p.Unacknowledged > 0:
		l.engine(c).discardAfter(c, 2*maxStall)
	}
}
