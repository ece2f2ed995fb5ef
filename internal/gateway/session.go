package gateway

import (
	"context"
	"slices"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// Session is a protocol's view of a connection. It is valid only during the call that it was passed
// to.
type Session struct {
	l *loop
	c *conn
}

// State returns the value last passed to SetState, or nil.
func (s Session) State() any {
	if s.c.aux == nil {
		return nil
	}
	return s.c.aux.state
}

// SetState stores protocol-specific state with the connection. The value must be a pointer or nil.
func (s Session) SetState(state any) {
	s.c.ensureAux().state = state
	s.c.releaseAux()
}

// Period returns the value last passed to SetPeriod.
func (s Session) Period() uint32 { return s.c.period }

// SetPeriod stores a protocol-specific number with the connection. Unlike SetState, it needs no
// extra memory.
func (s Session) SetPeriod(period uint32) { s.c.period = period }

// Kind returns the kind of the connection's listener.
func (s Session) Kind() Kind { return s.c.kind() }

// Number returns the number by which Gateway.Feed finds the connection. It equals Place.Number.
func (s Session) Number() uint64 { return numberOf(slices.Index(s.l.g.loops, s.l), s.c.id) }

// SetBinary makes a WebSocket connection send binary frames instead of text frames.
func (s Session) SetBinary() { s.c.flags |= isBinary }

// IsWebSocket reports whether the connection is a WebSocket.
func (s Session) IsWebSocket() bool { return s.c.flags&isWebSocket != 0 }

// Limits returns the current limits of the gateway.
func (s Session) Limits() *Limits { return s.l.g.limits.Load() }

// ReadTimeout returns the time within which a request must arrive completely once it has begun.
func (s Session) ReadTimeout() time.Duration { return s.l.g.cfg.ReadTimeout }

// IdleTimeout returns how long a client that sends requests may stay silent or leave its answers
// unread.
func (s Session) IdleTimeout() time.Duration { return s.l.g.cfg.IdleTimeout }

// Caller returns the listener's trust information about the client.
func (s Session) Caller() trust.Caller { return s.l.peers.Caller(s.l, s.c) }

// Peer returns the client's address, "IP:PORT".
func (s Session) Peer() string { return s.l.peers.AddrText(s.l, s.c) }

// Local returns the address of the listener.
func (s Session) Local() string { return s.l.listenerOf(s.c).addr.String() }

// Now returns the number of seconds since the event loop started.
func (s Session) Now() uint32 { return s.l.seconds() }

// OpenedAt returns when the client connected. The result may be up to a second too early.
func (s Session) OpenedAt() time.Time { return s.l.start.Add(time.Duration(s.c.connectedAt) * tick) }

// Idle returns how long ago the client sent its last request.
func (s Session) Idle() time.Duration { return time.Duration(s.l.seconds()-s.c.lastRequest) * tick }

// SetDue schedules a call of Protocol.Due after d. If d is 0, it cancels the call.
func (s Session) SetDue(d time.Duration) {
	if d == 0 {
		s.l.wheel.remove(&s.l.conns, s.c)
	} else {
		s.l.wheel.set(&s.l.conns, s.c, s.l.deadlineIn(d))
	}
}

// Prove records that the client has sent a valid credential. When max_connections is reached,
// connections without a credential are closed first.
func (s Session) Prove() { s.l.peers.Prove(s.l, s.c) }

// IsProven reports whether Prove was called, or the client has subscribed.
func (s Session) IsProven() bool { return s.c.flags&isUnproven == 0 }

// SetListenOnly declares that the client sends only heartbeats, or nothing, from now on. The
// gateway then keeps reading the connection even while output is pending.
func (s Session) SetListenOnly() { s.c.flags |= listensOnly }

// ResetIdle resets the idle time, as if the client had just sent a request.
func (s Session) ResetIdle() { s.c.lastRequest = s.l.seconds() }

// KeepAlive enables TCP keep-alive, so that protocols without heartbeats detect dead clients.
func (s Session) KeepAlive() { s.l.engine(s.c).keepAlive(s.l, s.c) }

// Refused returns the retry time and the reason if clients from this address cannot subscribe now.
// The reason is 0 if they can.
func (s Session) Refused() (retry time.Duration, why Reason) {
	return s.l.g.admission.Refuses(s.l.peers.Address(s.l, s.c))
}

// Draining reports whether the node rejects new subscriptions because it is draining. If so, it
// also returns the retry time.
func (s Session) Draining() (retry time.Duration, yes bool) {
	if a := s.l.g.admission.Rejection(); a != nil {
		return a.retryTime(), true
	}
	return 0, false
}

// IsBusy reports whether requests are in progress that have not been answered.
func (s Session) IsBusy() bool {
	p := s.c.requestState()
	return p != nil && (len(p.calls) > 0 || p.exclusive || p.waitsForQueueSpace)
}

// IsPartial reports whether only a part of the next request has arrived.
func (s Session) IsPartial() bool {
	p := s.c.requestState()
	return p != nil && p.partial
}

// HasQueueSpace reports whether the input queues of the event loops have space for another push. If
// not, Protocol.Read must set Step.Later. Read then gets the request again when there is space.
func (s Session) HasQueueSpace() bool { return !s.l.requests.WaitsForQueueSpace(s.l, s.c) }

// UnreadFor returns for how long the client has read none of its pending output, or 0 if no output
// is pending.
func (s Session) UnreadFor() time.Duration {
	if s.c.out == nil {
		return 0
	}
	return max(time.Duration(s.l.seconds()-s.c.out.lastWrite)*tick, 1)
}

// Subscriptions returns how many keys and patterns the client subscribes to.
func (s Session) Subscriptions() int { return s.c.numSubscriptions() }

// Names returns the keys or patterns that the client subscribes to in the given way.
func (s Session) Names(way Way) (names []string) {
	for sub := range s.c.subscriptions() {
		if sub.kinds&kindSet(way) != 0 {
			names = append(names, s.l.subs.NameOf(sub.ref).name)
		}
	}
	return names
}

// Unsubscribe ends the client's subscription of the given kind to a key or pattern, and reports
// whether there was such a subscription.
func (s Session) Unsubscribe(name string, way Way) bool {
	s.l.requests.AddEffort(effortPerName)
	sub := s.l.subs.ByName(s.c, subscriptionName{name, way == Pattern})
	if sub == nil || sub.kinds&kindSet(way) == 0 {
		return false
	}
	if sub.kinds&liveKinds&^kindSet(way) == 0 {
		s.l.inspector.ReportLeft(s.l, s.c, sub, 0)
	}
	s.l.subs.Remove(s.l, s.c, sub, kindSet(way))
	s.l.memory.Update(s.c)
	// If the subscription was catching up, let the next catch-up of the connection continue.
	s.l.catchUp.Advance(s.l, s.c)
	return true
}

// Admit replaces the credential of the client's subscription to the key of g, which determines when
// the subscription expires. The grant must have been issued in this turn of the event loop.
func (s Session) Admit(g grant.Grant) {
	if sub := s.Subscription(g.Key()).find(); sub != nil {
		s.l.tokens.Keep(s.l, s.c, sub, g.Credential())
	}
}

// Subscribes reports whether the client has a subscription of the given kind to a key or pattern.
func (s Session) Subscribes(name string, way Way) bool {
	sub := s.l.subs.ByName(s.c, subscriptionName{name, way == Pattern})
	return sub != nil && sub.kinds&kindSet(way) != 0
}

// UnsubscribeAll ends all subscriptions of the client and its blocking read, if any.
func (s Session) UnsubscribeAll() {
	s.l.inspector.ReportEnd(s.l, s.c, 0, 0)
	s.l.subs.UnsubscribeAll(s.l, s.c)
}

// Encode changes the encoding of all subscriptions. For each key or pattern, it calls the function
// "encoding" to get the new Encoding. The function's argument combines all the kinds of
// subscription that the client has to that key or pattern.
func (s Session) Encode(encoding func(ways Way) Encoding) {
	for sub := range s.c.subscriptions() {
		if ways := sub.kinds &^ (markFlags | follows); ways != 0 {
			sub.encoding = s.l.g.encodings.number(encoding(Way(ways)))
		}
	}
}

// Positions stores the position of each subscription in the given slice. The index is the value of
// Join.Ref with which the subscription was made. A position is a message ID: all messages up to
// that ID have been sent or are not meant for the client.
func (s Session) Positions(at []int64) {
	for sub := range s.c.subscriptions() {
		at[sub.keyIndex] = sub.seen
	}
}

// Position returns the position of the client's only subscription, as Positions does. It returns 0
// if the client has no subscription or several.
func (s Session) Position() int64 {
	if s.c.first.ref == 0 || len(s.c.extraSubscriptions()) > 0 {
		return 0
	}
	return s.c.first.seen
}

// IsWaiting reports whether a blocking read (Step.Wait) is in progress.
func (s Session) IsWaiting() bool {
	w := s.c.blockedRead()
	return w != nil && w.state != following
}

// Disconnect closes the connection on behalf of an operator.
func (s Session) Disconnect() { s.Close(Kicked) }

// Close closes the connection when its requests in progress are answered, or at once if the reason
// ends the client's access. It is for the callback of Gateway.Visit. The methods of a Protocol set
// Step.Close instead.
func (s Session) Close(why Reason) { s.l.disconnect(s.c, why, 0) }

// Visit calls f for each connection that uses the protocol p, loop by loop, until f returns false.
// If p is nil, it visits the connections of all protocols. f runs under the loop's lock and must
// not block.
func (g *Gateway) Visit(p Protocol, f func(Session) (more bool)) {
	number := g.protocols.find(p)
	for _, l := range g.loops {
		more, _ := askLoop(context.Background(), l, func(l *loop, answer chan<- bool) {
			more := true
			l.visitConns(func(c *conn) int {
				if !more || c.state != open || p != nil && c.protocol != number {
					return 0
				}
				work := 1 + c.numSubscriptions()
				more = f(Session{l, c})
				return work
			}, func() { answer <- more })
		})
		if !more {
			return
		}
	}
}

// Limits returns the current limits.
func (g *Gateway) Limits() *Limits { return g.limits.Load() }

// NumUsingProtocol returns how many connections speak p.
func (g *Gateway) NumUsingProtocol(p Protocol) int64 {
	return g.connsByProtocol[g.protocols.number(p)].Load()
}

// Subscription is a protocol's view of a client's subscription to one key. Like a Session, it is
// valid only during the current call. If the client has not subscribed, the methods do nothing and
// return zero values.
type Subscription struct {
	l   *loop
	c   *conn
	key string
}

// Subscription returns the client's subscription to key.
func (s Session) Subscription(key string) Subscription { return Subscription{s.l, s.c, key} }

// find returns the subscription, which may be only that of a blocking read, or nil.
func (s Subscription) find() *subscription {
	return s.l.subs.ByName(s.c, subscriptionName{name: s.key})
}

// findLive is like find, but returns nil unless the client gets the pushed messages of the key.
func (s Subscription) findLive() *subscription {
	if sub := s.find(); sub != nil && sub.kinds&liveKinds != 0 {
		return sub
	}
	return nil
}

// Ref returns the Join.Ref with which the client has subscribed.
func (s Subscription) Ref() uint16 {
	if sub := s.find(); sub != nil {
		return sub.keyIndex
	}
	return 0
}

// Credential returns what the subscription has kept of its credential, which does not include the
// user.
func (s Subscription) Credential() message.Credential {
	if sub := s.find(); sub != nil {
		return s.l.tokens.CredentialOf(s.l, s.c, sub)
	}
	return message.Credential{}
}

// End ends the subscription, and notifies the client through Protocol.Ended. It is for the callback
// of Gateway.Visit.
func (s Subscription) End(why Reason) {
	if sub := s.find(); sub != nil && !s.c.isClosing() {
		s.l.subs.End(s.l, s.c, sub, why)
	}
}

// Expiring is implemented by a Session.State whose protocol ends the client's access in
// Protocol.Due. That call normally waits while the loop postpones the client's requests, so a
// client could keep its access by sending requests without a pause.
type Expiring interface {
	// HasExpired reports whether the client's access has expired, so that Protocol.Due must be
	// called without delay.
	HasExpired() bool
}

func (s Session) hasExpired() bool {
	state, ok := s.State().(Expiring)
	return ok && state.HasExpired()
}

// SetOverdue schedules a call of Protocol.Due as soon as possible. Unlike SetDue, it never
// postpones a call whose time has come.
func (s Session) SetOverdue() {
	if soon := s.l.seconds() + 1; s.c.deadline == 0 || s.c.deadline > soon {
		s.l.wheel.set(&s.l.conns, s.c, soon)
	}
}
