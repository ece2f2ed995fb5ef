package centrifuge

import (
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// These delays work around a race in the .NET SDK. It handles the answer to a subscription on a
// different thread than pushes, and then sets its position to the offset in the answer. If it
// handles a push before that answer, the application gets the message out of order, and gets it
// again after the next reconnect. So when missed messages must follow an answer, the server first
// sends a ping. It holds the messages back until delayAfterPong after the client's pong, and for at
// most delayWithoutPong.
const (
	delayAfterPong   = 100 * time.Millisecond
	delayWithoutPong = 2 * time.Second
)

// Joined answers the commands that requested the subscriptions in joins.
func (p *Protocol) Joined(s gateway.Session, dst []byte, joins []gateway.Join) (answer []byte, keepOpen bool) {
	c := s.State().(*client)
	batch, delayed := c.pending, false
	for i := range joins {
		j, a := &joins[i], &batch.subscriptions[i]
		if mustReconnect(j, a) {
			return dst, false
		}
		r := p.answerJoin(s, c, j, a)
		switch {
		case a.id != 0:
			dst = c.format.appendReply(dst, r)
		case r.Subscribe == nil: // The protocol cannot report a failed server-side subscription.
		case batch.answer != nil && batch.answer.Connect != nil:
			batch.answer.Connect.addSub(j.Key, r.Subscribe)
		default:
			dst = c.format.appendReply(dst, &reply{Push: &push{Channel: j.Key, Subscribe: r.Subscribe}})
		}
		if r.Subscribe != nil && (j.More || len(j.Missed) > 0 && c.format.isProtobuf()) {
			s.Delay(j.Key, c.format.delay())
			delayed = true
		}
	}
	if batch.answer != nil {
		dst = c.format.appendReply(dst, batch.answer)
	}
	if delayed && c.format.isFrame() {
		dst = c.format.appendReply(dst, nil)
	}
	c.pending, c.pingPosition, c.confirmed = nil, 0, 0
	return dst, true
}

// delay returns the longest time for which messages are held back after the answer to a
// subscription.
func (f format) delay() time.Duration {
	if f.isFrame() {
		return delayWithoutPong
	}
	return delayAfterPong // Over HTTP, clients do not answer pings.
}

// mustReconnect reports whether the subscription j failed in a way that requires a new connection.
// After a temporary error, clients retry the subscriptions that they requested themselves. They
// retry server-side subscriptions only by reconnecting.
func mustReconnect(j *gateway.Join, a *pendingSubscription) bool {
	switch j.Why {
	case gateway.Draining, gateway.Shutdown:
		return true
	case gateway.Busy, gateway.AuthFailed, gateway.ResumeFailed:
		return a.id == 0
	}
	return false
}

// answerJoin returns the answer for one subscription. If the answer is an error, the client is not
// subscribed afterwards, unless it only tried to refresh the subscription's token.
func (p *Protocol) answerJoin(s gateway.Session, c *client, j *gateway.Join, a *pendingSubscription) *reply {
	switch {
	case a.isRefresh:
		return subRefreshReply(j, a)
	case j.Why != 0:
		return &reply{ID: a.id, Error: joinError(j)}
	// The access rules changed while the gateway was setting up the subscription.
	case j.Ref == byClient && !p.maySubscribe(s, c, j.Key):
		s.Unsubscribe(j.Key, gateway.Live)
		return &reply{ID: a.id, Error: errDenied}
	case j.Ref == byClient && a.recovers && a.wantsState && (j.HasGap || !a.knownEpoch):
		s.Unsubscribe(j.Key, gateway.Live) // The app reloads its state and subscribes again.
		return &reply{ID: a.id, Error: errUnrecoverable}
	}
	r := &subscribeResult{
		Recoverable: true, Positioned: true, Epoch: epoch, Offset: j.From, Data: a.data,
		WasRecovering: a.recovers, Recovered: a.recovers && a.knownEpoch && !j.HasGap,
		Publications: c.format.publications(j.Missed),
	}
	// If the client has recovered, or missed messages are still to be sent, the answer keeps the
	// position from which the subscription starts. A higher position would make the client skip the
	// missed messages if the connection broke before they arrived.
	if isWaiting := len(j.Missed) > 0 || j.More; !isWaiting && (!r.Recovered || r.Offset == 0) {
		r.Offset = max(r.Offset, p.earliestPosition())
	}
	r.Expires, r.TTL = refreshTTL(a.expires)
	return &reply{ID: a.id, Subscribe: r}
}

// positionMargin is a time span that exceeds the difference between the clocks of any two working
// nodes.
const positionMargin = 24 * time.Hour

// earliestPosition returns the lowest position that a new subscriber is given, even for a key
// without messages. Position 0 would not do: if the store later lost the key entirely, a client
// that resumed from 0 would not be told about the gap.
//
// The position lies in the past. IDs are derived from the clock of the key's owner, which may be
// behind this node's clock. With the current time as its position, a client could skip new
// messages.
func (p *Protocol) earliestPosition() int64 {
	return max(p.startPosition, p.cfg.Keys.Position()-int64(positionMargin/message.IDTick))
}

// Gap closes the connection, because the protocol can report a gap only in the answer to a
// subscription. The client reconnects, subscribes again, and learns of the gap from that answer.
func (*Protocol) Gap(_ gateway.Session, dst []byte, _ gateway.Gap) (notice []byte, keepOpen bool) {
	return dst, false
}
