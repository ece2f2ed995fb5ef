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
func (p *Protocol) Joined(s gateway.Session, dst []byte, joins []gateway.Join) (answer []byte, stays bool) {
	c := s.State().(*client)
	asking, delayed := c.asking, false
	for i := range joins {
		j, a := &joins[i], &asking.all[i]
		if mustReconnect(j, a) {
			return dst, false
		}
		r := p.answerJoin(s, c, j, a)
		switch {
		case a.id != 0:
			dst = c.form.append(dst, r)
		case r.Subscribe == nil: // The protocol cannot report a failed server-side subscription.
		case asking.answer != nil && asking.answer.Connect != nil:
			asking.answer.Connect.addSub(j.Key, r.Subscribe)
		default:
			dst = c.form.append(dst, &reply{Push: &push{Channel: j.Key, Subscribe: r.Subscribe}})
		}
		if r.Subscribe != nil && (j.More || len(j.Missed) > 0 && c.form.isProtobuf()) {
			s.Delay(j.Key, c.form.delay())
			delayed = true
		}
	}
	if asking.answer != nil {
		dst = c.form.append(dst, asking.answer)
	}
	if delayed && c.form.isFrame() {
		dst = c.form.append(dst, nil)
	}
	c.asking, c.pingedAt, c.confirmed = nil, 0, 0
	return dst, true
}

// delay returns the longest time for which messages are held back behind an answer.
func (f form) delay() time.Duration {
	if f.isFrame() {
		return delayWithoutPong
	}
	return delayAfterPong // Over HTTP, clients do not answer pings.
}

// mustReconnect reports whether j failed in a way that only a new connection can repair. Clients
// repeat their own subscriptions after a temporary error, but not those that the server made.
func mustReconnect(j *gateway.Join, a *asked) bool {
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
func (p *Protocol) answerJoin(s gateway.Session, c *client, j *gateway.Join, a *asked) *reply {
	switch {
	case a.refreshes:
		return refreshed(j, a)
	case j.Why != 0:
		return &reply{ID: a.id, Error: failureOfJoin(j)}
	case j.Ref == byClient && !p.maySubscribe(s, c, j.Key): // The rules changed during the checks.
		s.Unsubscribe(j.Key, gateway.Live)
		return &reply{ID: a.id, Error: errDenied}
	case j.Ref == byClient && a.recovers && a.wantsState && (j.Gone || !a.known):
		s.Unsubscribe(j.Key, gateway.Live) // The app reloads its state and subscribes again.
		return &reply{ID: a.id, Error: errGone}
	}
	r := &subscribeResult{
		Recoverable: true, Positioned: true, Epoch: epoch, Offset: j.From, Data: a.data,
		WasRecovering: a.recovers, Recovered: a.recovers && a.known && !j.Gone,
		Publications: c.form.publications(j.Missed),
	}
	// A client that has recovered keeps its own position: if the connection breaks before the
	// missed messages have arrived, it asks for them again.
	if isWaiting := len(j.Missed) > 0 || j.More; !isWaiting && (!r.Recovered || r.Offset == 0) {
		r.Offset = max(r.Offset, p.earliestPosition())
	}
	r.Expires, r.TTL = ttl(a.expires)
	return &reply{ID: a.id, Subscribe: r}
}

// positionMargin is more than the clocks of two working nodes differ.
const positionMargin = 24 * time.Hour

// earliestPosition returns the lowest position that a new subscriber is given, even for an empty
// key. A subscriber at position 0 would not be notified if the store lost the key entirely. The
// position is not the current time, because the clock of the node that assigns the key's IDs may be
// behind.
func (p *Protocol) earliestPosition() int64 {
	return max(p.started, p.cfg.Keys.Position()-int64(positionMargin/message.MidTick))
}

// Gap closes the connection, because only the answer to a subscription can report a gap. The
// client reconnects, and gets that answer.
func (*Protocol) Gap(_ gateway.Session, dst []byte, _ gateway.Gap) (notice []byte, stays bool) {
	return dst, false
}
