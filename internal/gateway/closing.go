package gateway

import (
	"slices"
	"time"

	"gopush/internal/channel"
	"gopush/internal/wire/ws"
)

// Timeouts for closing a connection. While output remains, the peer must read some of it within
// flushTimeout. After that, the peer must close its side within lingerTimeout.
//
// Many clients read no answer until they have sent the whole request. The second wait is therefore
// extended while input arrives, up to lingerMost, so that a client can see why its oversized
// request was refused.
const (
	flushTimeout  = 5 * time.Second
	lingerTimeout = 2 * time.Second
	lingerMost    = 20 * time.Second
)

// refuseHTTP answers an HTTP request with the refusal r and closes c.
func (l *loop) refuseHTTP(c *conn, r *Refusal) {
	l.send(c, r.answer().Response(), 1)
	l.finish(c, r.why)
}

// dismiss closes c once its requests in progress have been answered. The client gets a disconnect
// notice with the reason and the retry time. A retry time of 0 means unknown.
func (l *loop) dismiss(c *conn, why Reason, retry time.Duration) {
	switch {
	case c.closing():
		return
	case c.state == handshaking:
		l.close(c, why)
		return
	case c.state != open:
		l.finish(c, why)
		return
	}
	if p := c.inProgress(); p != nil {
		p.why, p.retry = why, retry
		if l.read(c, !p.ended && len(p.calls) == 0); len(p.calls) > 0 {
			return
		}
	}
	l.sayBye(c, why, retry, "")
	l.finish(c, why)
}

// sayBye sends the disconnect notice to c, unless it has already been sent.
func (l *loop) sayBye(c *conn, why Reason, retry time.Duration, detail string) {
	if c.flags&saidBye != 0 {
		return
	}
	l.reportEnd(c, why, 0)
	c.flags |= saidBye
	bye := l.framed(c, l.protocolOf(c).Bye(Session{l, c}, nil, why, retry), 0)
	if c.flags&isWebSocket != 0 {
		code, text := l.protocolOf(c).(WebSocket).Closing(Session{l, c}, why)
		if code == 0 {
			code, text = closeCode(why), closeReason(why, retry, detail)
		}
		bye = ws.AppendClose(bye, code, text)
	}
	if len(bye) > 0 {
		l.send(c, bye, 1)
	}
}

// Public returns the name of the reason as clients see it. It hides KeyUnknown, because a client
// without a token must not learn whether a key has tokens.
func (why Reason) Public() string {
	if why == KeyUnknown {
		why = TokenRefused
	}
	return why.String()
}

// finish closes c gracefully. It lets the pending output be written, and then calls linger.
func (l *loop) finish(c *conn, why Reason) {
	l.reportEnd(c, why, 0)
	if l.settle(c); c.closing() {
		return
	}
	c.why = why
	l.debugClose(c, why) // Log before unsubscribing, while the key is still known.
	l.unsubscribe(c)
	if c.out == nil {
		l.linger(c)
		return
	}
	c.state = flushing
	l.wheel.set(&l.conns, c, l.in(flushTimeout))
}

// linger shuts down the writing side of c and waits briefly for the peer to close.
func (l *loop) linger(c *conn) {
	// If the TLS close alert had to be queued, linger is called again once the alert has been
	// written.
	if l.goodbye(c); c.out != nil {
		c.state = flushing
		l.wheel.set(&l.conns, c, l.in(flushTimeout))
		return
	}
	c.state = lingering
	c.heard = l.seconds()
	l.engine(c).shutdown(l, c)
	l.wheel.set(&l.conns, c, l.in(lingerTimeout))
}

// ignore is called when input of a lingering connection is discarded. It extends the connection's
// deadline, up to lingerMost, so that the peer can still read the last output.
func (l *loop) ignore(c *conn) {
	if l.seconds()-c.heard < uint32(lingerMost/tick) {
		l.wheel.set(&l.conns, c, l.in(lingerTimeout))
	}
}

// kick closes the connections in the subscriber set with index ref. If tags is not empty, kick
// instead ends only the subscriptions whose token has one of these tags. It sends the number of
// affected connections on the channel "closed".
func (l *loop) kick(ch *channel.Channel, ref uint32, tags []uint64, closed chan<- int) {
	l.closeThose(ch, ref, func(c *conn) bool {
		s := l.subscriptionIn(c, ref)
		switch {
		case len(tags) == 0:
			l.dismiss(c, Kicked, 0)
		case !slices.Contains(tags, s.tag):
			return false
		default:
			l.endSubscription(c, s, Kicked)
		}
		return true
	}, func(n int) { closed <- n })
}

// closeThose calls the function "end" for each connection in the subscriber set with index ref. It
// then calls "done" with the number of connections for which "end" returned true.
func (l *loop) closeThose(ch *channel.Channel, ref uint32, end func(*conn) bool, done func(n int)) {
	at, last, closed := uint32(1), l.conns.Top(), 0
	l.begin(func(budget int) bool {
		for ; budget > 0; budget-- {
			if at = l.group(ch, ref).next(at); at == 0 || at > last {
				done(closed)
				return false
			}
			if c := l.conns.At(at); !c.hasEnded() && end(c) {
				closed++
			}
			at++
		}
		return true
	})
}

// drainAll delivers the messages that have already been posted and then disconnects every client.
// It signals the channel "left" when all connections are closed. After the call, the loop drops new
// messages and refuses new subscriptions.
func (l *loop) drainAll(left chan<- struct{}) {
	l.draining, l.leaving, l.calls.stopped = true, left, true
	l.begin(func(int) bool {
		if l.delivering() {
			return true
		}
		l.through(func(c *conn) int {
			l.dismiss(c, Shutdown, 0)
			return 1
		}, l.tellLeft)
		return false
	})
}

// tellLeft notifies the caller of drainAll if the loop has no connections left.
func (l *loop) tellLeft() {
	if l.leaving != nil && l.load.Load() == 0 {
		l.leaving <- struct{}{}
		l.leaving = nil
	}
}
