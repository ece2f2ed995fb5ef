package centrifuge

import (
	"time"

	"gopush/internal/clients"
	"gopush/internal/gateway"
)

// These delays work around a race in the .NET SDK. The SDK handles the answer to a subscribe
// command on one thread, and published messages on another. When it handles the answer, it sets its
// position to the offset in that answer. If a message overtakes the answer, the application gets
// the message out of order, and gets it again after the next reconnect.
//
// So when missed messages must follow an answer, the server first sends a ping and holds the
// messages back. It sends them when delayAfterPong has passed since the client's pong, or at the
// latest after delayWithoutPong.
const (
	delayAfterPong   = 100 * time.Millisecond
	delayWithoutPong = 2 * time.Second
)

// Joined answers the commands that requested the subscriptions in joins.
func (p *Protocol) Joined(s gateway.Session, dst []byte, joins []gateway.Join) (answer []byte, keepOpen bool) {
	c := s.State().(*client)
	c.forgetPositions()
	var outer *reply // the answer to the connect or refresh command that started the subscriptions
	delayed := false
	keepOpen = p.cfg.Clients.Joined(s, joins, func(sub clients.Subscribed) {
		j, r := sub.Join, c.format.subscribeReply(&sub)
		outer, _ = sub.Note.(*reply)
		switch {
		case sub.ID != 0:
			dst = c.format.appendAnswer(dst, sub.ID, r, sub.Err)
		// A subscription from the connection token has failed. The protocol has no way to report
		// that, so nothing is sent.
		case r.Subscribe == nil:
		case outer != nil && outer.Connect != nil:
			outer.Connect.addSub(j.Key, r.Subscribe)
		default:
			dst = c.format.appendSubscribePush(dst, j, r.Subscribe)
		}
		if r.Subscribe != nil && (j.More || len(j.Missed) > 0 && c.format.isProtobuf()) {
			s.Delay(j.Key, c.format.delay())
			delayed = true
		}
	})
	if keepOpen && outer != nil {
		dst = c.format.appendReply(dst, outer)
	}
	if keepOpen && delayed && c.format.isFrame() {
		dst = c.appendPing(dst)
	}
	return dst, keepOpen
}

// subscribeReply returns the answer for one subscription. It is empty if the subscription has
// failed.
func (f format) subscribeReply(sub *clients.Subscribed) *reply {
	expires, ttl := ttlUntil(sub.RefreshAt)
	switch {
	case sub.Err != nil:
		return &reply{}
	case sub.IsRefresh:
		return &reply{SubRefresh: &refreshResult{Expires: expires, TTL: ttl}}
	}
	r := &subscribeResult{
		Expires: expires, TTL: ttl, Recoverable: !sub.IsLiveOnly, Positioned: !sub.IsLiveOnly, Epoch: Epoch, Offset: sub.Position, Data: f.data(sub.Data),
		WasRecovering: sub.WasRecovering, Recovered: sub.HasRecovered,
	}
	if d, hasDeltas := sub.Join.Encoding.(deltaFormat); hasDeltas {
		r.Delta, r.Publications = true, d.publications(sub.Join.Missed)
	} else {
		r.Publications = f.publications(sub.Join.Missed)
	}
	if sub.IsUnstored {
		r.Epoch = unstoredEpoch
	}
	return &reply{Subscribe: r}
}

// appendSubscribePush appends the push that announces a server-side subscription to a client that
// is already connected. That push cannot contain messages, so the first missed messages follow it.
func (f format) appendSubscribePush(dst []byte, j *gateway.Join, r *subscribeResult) []byte {
	r.Publications = nil
	dst = f.appendReply(dst, &reply{Push: &push{Channel: j.Key, Subscribe: r}})
	for i := range j.Missed {
		if j.Missed[i].IsControl() {
			continue
		}
		if dst = f.Append(dst, j.Key, &j.Missed[i]); f == frameJSON {
			dst = append(dst, '\n')
		}
	}
	return dst
}

// delay returns the longest time for which messages are held back after the answer to a
// subscription.
func (f format) delay() time.Duration {
	if f.isFrame() {
		return delayWithoutPong
	}
	return delayAfterPong // Over HTTP, no ping is sent for this, so only the short delay applies.
}

// Gap closes the connection, because the protocol can report a gap only in the answer to a
// subscription. The client reconnects, subscribes again, and learns of the gap from that answer.
func (*Protocol) Gap(_ gateway.Session, dst []byte, _ gateway.Gap) (notice []byte, keepOpen bool) {
	return dst, false
}
