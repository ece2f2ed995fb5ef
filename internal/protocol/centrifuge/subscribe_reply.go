package centrifuge

import (
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// The .NET SDK handles the answer to a subscription on another thread than pushes, and then sets
// its position to that of the answer. A push that overtakes the answer is delivered out of order,
// and again after the next reconnect. So when messages are waiting behind an answer, the answer is
// followed by a ping, and the messages are held back until shortly after the pong.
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

// delay returns the longest time for which messages are held back behind an answer.
func (f format) delay() time.Duration {
	if f.isFrame() {
		return delayWithoutPong
	}
	return delayAfterPong // Over HTTP, clients do not answer pings.
}

// mustReconnect reports whether j failed in a way that only a new connection can repair. Clients
// repeat their own subscriptions after a temporary error, but not those that the server made.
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
	case j.Ref == byClient && !p.maySubscribe(s, c, j.Key): // The rules changed during the checks.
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
	// A client that has recovered keeps its own position: if the connection breaks before the
	// missed messages have arrived, it asks for them again.
	if isWaiting := len(j.Missed) > 0 || j.More; !isWaiting && (!r.Recovered || r.Offset == 0) {
		r.Offset = max(r.Offset, p.earliestPosition())
	}
	r.Expires, r.TTL = refreshTTL(a.expires)
	return &reply{ID: a.id, Subscribe: r}
}

// positionMargin is more than the clocks of two working nodes differ.
const positionMargin = 24 * time.Hour

// earliestPosition returns the lowest position that a new subscriber is given, even for an empty
// key. A subscriber at position 0 would not be notified if the store lost the key entirely. The
// position is not the current time, because the clock of the node that assigns the key's IDs may be
// behind.
func (p *Protocol) earliestPosition() int64 {
	return max(p.startPosition, p.cfg.Keys.Position()-int64(positionMargin/message.IDTick))
}

// Gap closes the connection, because only the answer to a subscription can report a gap. The
// client reconnects, and gets that answer.
func (*Protocol) Gap(_ gateway.Session, dst []byte, _ gateway.Gap) (notice []byte, keepOpen bool) {
	return dst, false
}
