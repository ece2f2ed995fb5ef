package gateway

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"gopush/internal/channel"
	"gopush/internal/wire/ws"
)

// Timeouts for closing a connection. While output remains, the peer must read some of it within
// flushTimeout. After that, the peer must close its side within lingerTimeout. A slow link extends
// both waits (sender.IsFinishing).
//
// Many clients read no answer until they have sent the whole request. The second wait is therefore
// extended while input arrives, up to maxLinger, so that a client can see why its oversized
// request was refused.
const (
	flushTimeout  = 5 * time.Second
	lingerTimeout = 2 * time.Second
	maxLinger     = 20 * time.Second
)

// disconnect closes c once its requests in progress have been answered. The client gets a
// disconnect notice with the reason and the retry time. A retry time of 0 means unknown.
//
// If the reason ends the delivery to a client on a public listener, its requests are not answered.
// The client would otherwise receive messages for as long as a hook or the store delays a request.
func (l *loop) disconnect(c *conn, why Reason, retry time.Duration) {
	switch {
	case c.isClosing():
		return
	case c.state == handshaking:
		l.close(c, why)
		return
	case c.state != open:
		l.closeGracefully(c, why)
		return
	}

	for s := range c.subscriptions() {
		l.fanout.FlushBeforeKick(l, c, s, why)
	}
	if p := c.requestState(); p != nil {
		p.why, p.retry = why, retry
		waits := len(p.calls) > 0 && p.calls[0].delaysClose(c, why)
		l.setReading(c, !p.inputEnded && !waits)
		if waits {
			return
		}
	}

	l.sendDisconnectNotice(c, why, retry, "")
	l.closeGracefully(c, why)
}

// delaysClose reports whether c, which is disconnected for the given reason, stays open until the
// call is answered.
func (call *call) delaysClose(c *conn, why Reason) bool {
	if call.isBackground {
		return why == Draining || why == Shutdown
	}
	return c.kind() != Public || !why.endsDelivery()
}

// sendDisconnectNotice sends the disconnect notice to c, unless it has already been sent.
func (l *loop) sendDisconnectNotice(c *conn, why Reason, retry time.Duration, detail string) {
	if c.flags&noticeSent != 0 {
		return
	}
	l.inspector.ReportEnd(l, c, why, 0)
	c.flags |= noticeSent
	notice := l.encoder.Frame(c, l.protocolOf(c).Bye(Session{l, c}, nil, why, retry), 0)
	if c.flags&isWebSocket != 0 {
		code, text := l.protocolOf(c).(WebSocket).Closing(Session{l, c}, why)
		if code == 0 {
			code, text = closeCode(why), closeReason(why, retry, detail)
		}
		notice = ws.AppendClose(notice, code, text)
	}
	if len(notice) > 0 {
		l.sender.Send(l, c, notice, 1)
	}
}

// closeGracefully ends the subscriptions of c and lets its pending output be written. Then
// loop.linger waits for the peer to close the connection.
func (l *loop) closeGracefully(c *conn, why Reason) {
	l.inspector.ReportEnd(l, c, why, 0)
	l.sender.FlushConn(l, c)
	if c.isClosing() {
		return
	}
	c.why = why
	l.logClose(c, why) // Log before unsubscribing, while the key is still known.
	l.subs.UnsubscribeAll(l, c)
	l.rosters.Forget(l, c)
	l.users.Leave(l, c)
	if c.out == nil {
		l.linger(c)
		return
	}
	c.state = flushing
	l.wheel.set(&l.conns, c, l.deadlineIn(flushTimeout))
}

// linger shuts down the writing side of c and waits briefly for the peer to close.
func (l *loop) linger(c *conn) {
	if state, ok := (Session{l, c}).State().(Truncating); ok && state.IsTruncated() {
		l.lingerAfterPause(c)
		return
	}
	l.shutDown(c)
}

// shutDown is like linger, but never pauses.
func (l *loop) shutDown(c *conn) {
	// If the TLS close alert had to be queued, linger is called again once the alert has been
	// written.
	l.sender.SendCloseAlert(l, c)
	if c.out != nil {
		c.state = flushing
		l.wheel.set(&l.conns, c, l.deadlineIn(flushTimeout))
		return
	}
	c.state = lingering
	c.lastRequest = l.seconds()
	l.engine(c).shutdown(l, c)
	l.wheel.set(&l.conns, c, l.deadlineIn(lingerTimeout))
}

// extendLinger is called when a connection that waits for its peer to close has received more
// input, which is discarded. It extends the wait, to at most maxLinger in total, so that the peer
// can still read the last output.
func (l *loop) extendLinger(c *conn) {
	l.drain.NoteLingeringInput()
	if l.seconds()-c.lastRequest < uint32(maxLinger/tick) {
		l.wheel.set(&l.conns, c, l.deadlineIn(lingerTimeout))
	}
}

// kick closes the connections in the subscriber set with index ref. If the slice "tags" is not
// empty, kick instead ends only the subscriptions whose token has one of these tags (the first 8
// bytes of a token's hash). It sends the number of affected connections on the channel "closed".
func (l *loop) kick(ch *channel.Channel, ref uint32, tags []uint64, closed chan<- int) {
	l.closeSubscribers(ch, ref, func(c *conn) bool {
		s := l.subs.BySet(c, ref)
		switch {
		case len(tags) == 0:
			l.disconnect(c, Kicked, 0)
		case !slices.Contains(tags, s.tag):
			return false
		default:
			l.subs.End(l, c, s, Kicked)
		}
		return true
	}, func(n int) { closed <- n })
}

// closeSubscribers calls the function "end" for each connection in the subscriber set with index
// ref. It then calls "done" with the number of connections for which "end" returned true.
func (l *loop) closeSubscribers(ch *channel.Channel, ref uint32, end func(*conn) bool, done func(n int)) {
	at, last, closed := uint32(1), l.conns.Top(), 0
	l.startTask(func(budget int) bool {
		for ; budget > 0; budget-- {
			at = l.subs.FindSet(ch, ref).next(at)
			if at == 0 || at > last {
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

// closeAll closes all connections, and makes the loop close new ones immediately.
func (l *loop) closeAll() {
	l.closed = true
	l.eachConn(func(c *conn) { l.close(c, Shutdown) })
}

// close ends c immediately and discards its pending output. Stored messages stay in the store.
func (l *loop) close(c *conn, why Reason) {
	if c.hasEnded() {
		return
	}
	if c.why == 0 { // If c was already closing, it keeps the first reason.
		c.why = why
	}
	l.inspector.ReportEnd(l, c, c.why, 0)
	if c.why != Failed {
		l.sender.SendCloseAlert(l, c)
	}
	l.markEnded(c)
}

// markEnded marks c as ended. The loop removes c only later, at the latest when the turn ends, so
// the running code can still use c.
func (l *loop) markEnded(c *conn) {
	if c.hasEnded() {
		return
	}
	if p := c.requestState(); p != nil && p.job != nil {
		p.job.Store(nil)
	}
	c.flags |= ended
	l.ended = append(l.ended, c.index)
}

// removeEnded removes the connections that have ended. No code up the call stack may be using any
// connection.
func (l *loop) removeEnded() {
	for i := 0; i < len(l.ended); i++ { // Sending the batch may end more connections.
		c := l.conns.At(l.ended[i])
		l.sender.FlushConn(l, c)
		if c.flags&detached == 0 {
			l.closeSocket(c)
		}
		l.remove(c)
	}
	l.ended = l.ended[:0]
}

// closeSocket closes the socket of c, which has ended.
func (l *loop) closeSocket(c *conn) {
	closed := l.g.Stats.Closed[c.why].Add(1)
	logsSlow := c.why == Slow && l.g.memory.SlowCloses.Allow(time.Second)
	switch {
	case logsSlow:
		l.g.cfg.Log.Info("closed a slow connection", "peer", l.peers.AddrText(l, c), l.users.LogAttr(c), "key", l.firstKey(c),
			"pending_bytes", c.out.unsentBytes(), "pending_messages", c.out.pendingMessages(), "closed", closed)
	// In the states flushing and lingering, loop.closeGracefully has already logged the close.
	case c.state != flushing && c.state != lingering:
		l.logClose(c, c.why)
	}
	if p := c.requestState(); p != nil {
		l.requests.Abandon(l, p)
	}
	if c.state == handshaking {
		l.tls.AbortHandshake(c)
	}
	l.sender.Abandon(l, c)
	l.engine(c).close(l, c)
	l.g.limiter.Open.Add(-1)
}

// remove removes c from the loop. Its socket must have been closed or handed over.
func (l *loop) remove(c *conn) {
	if c.protocol != 0 {
		l.g.connsByProtocol[c.protocol].Add(-1)
		if p, ok := l.protocolOf(c).(Releasing); ok {
			p.Release(Session{l, c})
		}
	}
	l.subs.UnsubscribeAll(l, c)
	l.rosters.Forget(l, c)
	l.slow.Forget(c)
	c.tokenCheckAt = 0
	l.wheel.remove(&l.conns, c)
	l.memory.Remove(c)
	l.peers.RemoveOrigin(l, c)
	l.tokens.ForgetFirst(c)
	l.users.Remove(l, c)
	index := c.index
	*c = conn{}
	l.conns.Free(index)
	l.load.Add(-1)
	l.drain.NotifyIfEmpty(l)
}

func (l *loop) logClose(c *conn, why Reason) {
	if log := l.g.cfg.Log; log.Enabled(context.Background(), slog.LevelDebug) {
		log.Debug("connection closed", "reason", why.String(), "peer", l.peers.AddrText(l, c), l.users.LogAttr(c), "key", l.firstKey(c))
	}
}

// firstKey returns the key of c's first subscription, or "" if there is none.
func (l *loop) firstKey(c *conn) string {
	if c.first.ref == 0 {
		return ""
	}
	return l.subs.Set(c.first.ref).channel.Key()
}

// closeDiscarding closes c immediately. The argument "lost" is the number of output bytes that were
// discarded without being queued, and is reported to package records.
func (l *loop) closeDiscarding(c *conn, why Reason, lost int) {
	l.inspector.ReportEnd(l, c, why, lost)
	l.close(c, why)
}

// disconnectEach disconnects the connections with the given ids, a few in each turn of the loop.
func (l *loop) disconnectEach(ids []id, why Reason) {
	l.visitEach(ids, func(c *conn) { l.disconnect(c, why, 0) }, func() {})
}
