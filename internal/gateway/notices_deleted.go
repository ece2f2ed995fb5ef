package gateway

import (
	"context"
	"iter"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// DeletionNotifying is a Protocol that can tell its clients about deleted messages.
type DeletionNotifying interface {
	Protocol
	// AppendDeleted appends the notice, which is JSON, to dst in the format of the connection. It
	// appends nothing unless the client has asked for such notices.
	AppendDeleted(s Session, dst, notice []byte) []byte
	// ListedKeys returns the subscribed keys whose messages the client should load again if notices
	// may have been lost. It returns none unless the client has asked for notices of deletions.
	ListedKeys(s Session) []string
}

var _ channel.DeletionSink = (*loop)(nil)

// NotifyDeleted implements channel.DeletionSink.
func (l *loop) NotifyDeleted(ch *channel.Channel, ref uint32, d *message.Deletion, notified chan<- int) {
	notify := func(l *loop) {
		notice := d.AppendJSON(nil)
		l.closeSubscribers(ch, ref, func(c *conn) bool {
			return !c.isClosing() && l.subs.BySet(c, ref).kinds&liveKinds != 0 && sendDeleted(l, c, notice)
		}, func(n int) { notified <- n })
	}
	// A client would keep showing a deleted message that it gets after the notice.
	l.queue.put(queueItem{do: func(l *loop) { l.fanout.AfterPosted(l, ch, ref, notify) }})
}

// sendDeleted sends the notice if the client wants it, and reports whether it did.
func sendDeleted(l *loop, c *conn, notice []byte) bool {
	p, ok := l.protocolOf(c).(DeletionNotifying)
	if !ok {
		return false
	}
	b := p.AppendDeleted(Session{l, c}, nil, notice)
	if len(b) > 0 {
		l.slow.Flush(l, c) // A deleted message must not follow its notice.
	}
	return !c.isClosing() && sendOrCloseSlow(l, c, b)
}

// sendOrCloseSlow sends the encoded notice b unless it is empty, and reports whether it did.
//
// A client that missed the notice would keep showing a deleted message or a wrong count. So a slow
// client is closed instead of skipped, and then loads its messages again. Messages alone may fill
// the queue up to the limit, so the notices may use as much again.
func sendOrCloseSlow(l *loop, c *conn, b []byte) bool {
	if len(b) == 0 {
		return false
	}
	if l.sender.IsBehind(l, c) && c.out.countNotice(len(b)) > 2*l.g.limits.Load().MaxPendingBytes {
		l.closeDiscarding(c, Slow, len(b))
		return false
	}
	l.sender.Send(l, c, l.encoder.Frame(c, b, 0), 0)
	return true
}

// ReloadLists returns an iterator over the connections that show lists of messages. Each step tells
// one connection to load its lists again, and yields the number of those lists. It sends notices of
// deletions without IDs, which older clients understand too. Connections that open meanwhile are
// left out.
func (g *Gateway) ReloadLists(ctx context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, l := range g.loops {
			for _, number := range findConnsWithLists(ctx, l) {
				sent := 0
				err := g.VisitSessions(ctx, []uint64{number}, func(s Session) { sent = reloadLists(s) })
				if err != nil || !yield(sent) {
					return
				}
			}
		}
	}
}

// findConnsWithLists returns the Session.Number of each connection of l that shows a list.
func findConnsWithLists(ctx context.Context, l *loop) []uint64 {
	numbers, _ := askLoop(ctx, l, func(l *loop, answer chan<- []uint64) {
		var found []uint64
		l.visitConns(func(c *conn) int {
			if s := (Session{l, c}); c.state == open && len(listedKeys(s)) > 0 {
				found = append(found, s.Number())
			}
			return 1 + c.numSubscriptions()
		}, func() { answer <- found })
	})
	return numbers
}

func listedKeys(s Session) []string {
	if p, ok := s.l.protocolOf(s.c).(DeletionNotifying); ok && s.Subscriptions() > 0 {
		return p.ListedKeys(s)
	}
	return nil
}

func reloadLists(s Session) (sent int) {
	for _, key := range listedKeys(s) {
		deletion := message.Deletion{Key: key}
		if !s.c.isClosing() && sendDeleted(s.l, s.c, deletion.AppendJSON(nil)) {
			sent++
		}
	}
	return sent
}
