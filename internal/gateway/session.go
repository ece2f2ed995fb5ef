package gateway

import (
	"context"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/trust"
)

// Session is a connection as its protocol sees it. It is good for the call that it was given to.
type Session struct {
	l *loop
	c *conn
}

// State returns what SetState was given last, or nil.
func (s Session) State() any {
	if s.c.aux == nil {
		return nil
	}
	return s.c.aux.state
}

// SetState has the connection remember something of the protocol. A pointer, or nil.
func (s Session) SetState(state any) {
	s.c.more().state = state
	s.c.tidy()
}

// Period returns what SetPeriod was given: a small number that costs no memory.
func (s Session) Period() uint32 { return s.c.period }

// SetPeriod has the connection remember a small number of the protocol.
func (s Session) SetPeriod(period uint32) { s.c.period = period }

// Kind returns that of the listener.
func (s Session) Kind() Kind { return s.c.kind() }

// Number returns the number by which Gateway.Feed finds the connection. It is that of its Place.
func (s Session) Number() uint64 { return numberOf(slices.Index(s.l.g.loops, s.l), s.c.id) }

// SetBinary has messages be binary frames of a WebSocket.
func (s Session) SetBinary() { s.c.flags |= isBinary }

// IsWebSocket reports whether requests are messages of a WebSocket.
func (s Session) IsWebSocket() bool { return s.c.flags&isWebSocket != 0 }

// Limits returns those of the gateway as they are now.
func (s Session) Limits() *Limits { return s.l.g.limits.Load() }

// ReadTimeout is how long a request may take to come whole, once it has begun.
func (s Session) ReadTimeout() time.Duration { return s.l.g.cfg.ReadTimeout }

// IdleTimeout is how long a client that sends requests may be silent, or read nothing of its answers.
func (s Session) IdleTimeout() time.Duration { return s.l.g.cfg.IdleTimeout }

// Caller returns what the listener knows of the client.
func (s Session) Caller() trust.Caller { return s.l.caller(s.c) }

// Peer returns the client's address, "IP:PORT".
func (s Session) Peer() string { return s.l.peer(s.c) }

// Local returns the address of the listener.
func (s Session) Local() string { return s.l.g.all()[s.c.from].addr.String() }

// Now returns the seconds since the event loop has begun.
func (s Session) Now() uint32 { return s.l.seconds() }

// Idle returns how long ago the client sent its last request.
func (s Session) Idle() time.Duration { return time.Duration(s.l.seconds()-s.c.heard) * tick }

// SetDue has Due called after d; 0: never.
func (s Session) SetDue(d time.Duration) {
	if d == 0 {
		s.l.wheel.remove(&s.l.conns, s.c)
	} else {
		s.l.wheel.set(&s.l.conns, s.c, s.l.in(d))
	}
}

// Prove has the gateway know that the client has sent a good credential. Others are disconnected first when there is no room.
func (s Session) Prove() { s.l.prove(s.c) }

// IsProven reports whether Prove was called, or the client has subscribed.
func (s Session) IsProven() bool { return s.c.flags&isUnproven == 0 }

// Listen says that the client sends only heartbeats from now on, or nothing: they are read whatever waits for it.
func (s Session) Listen() { s.c.flags |= listens }

// Heard says that the client is there, though it has sent nothing.
func (s Session) Heard() { s.c.heard = s.l.seconds() }

// KeepAlive has the system find out whether the client is there still: for protocols without heartbeats.
func (s Session) KeepAlive() { s.l.engine(s.c).keepAlive(s.c) }

// Refused reports why clients of this address cannot subscribe now, and when they may try again; 0: they can.
func (s Session) Refused() (retry time.Duration, why Reason) {
	return s.l.g.unwelcome(s.l.address(s.c))
}

// Draining returns when clients may try again, if the node takes no new subscriptions.
func (s Session) Draining() (retry time.Duration, yes bool) {
	if a := s.l.g.away.Load(); a != nil {
		return a.hint(), true
	}
	return 0, false
}

// IsBusy reports whether requests are in progress that have not been answered.
func (s Session) IsBusy() bool {
	p := s.c.inProgress()
	return p != nil && (len(p.calls) > 0 || p.busy || p.crowded)
}

// IsPartial reports whether a request has begun to come, and not ended.
func (s Session) IsPartial() bool {
	p := s.c.inProgress()
	return p != nil && p.partial
}

// HasRoom reports whether another push may begin. If not, Read gets the request again when there is room: it sets Step.Later.
func (s Session) HasRoom() bool { return !s.l.waitsForRoom(s.c) }

// Unread returns for how long the client has taken nothing of what waits for it; 0: nothing waits.
func (s Session) Unread() time.Duration {
	if s.c.out == nil {
		return 0
	}
	return max(time.Duration(s.l.seconds()-s.c.out.moved)*tick, 1)
}

// Subscriptions returns how many keys and patterns the client subscribes to.
func (s Session) Subscriptions() int { return s.c.count() }

// Names returns what the client subscribes to in one way.
func (s Session) Names(way Way) (names []string) {
	for sub := range s.c.subscriptions() {
		if sub.how&how(way) != 0 {
			names = append(names, s.l.nameOf(sub.ref).name)
		}
	}
	return names
}

// Unsubscribe ends one way of a subscription, and reports whether there was one.
func (s Session) Unsubscribe(name string, way Way) bool {
	s.l.calls.effort += effortOfName
	sub := s.l.subscriptionTo(s.c, subscriptionName{name, way == Pattern})
	if sub == nil || sub.how&how(way) == 0 {
		return false
	}
	if sub.how&lively&^how(way) == 0 {
		s.l.reportLeft(s.c, sub, 0)
	}
	s.l.part(s.c, sub, how(way))
	s.l.weigh(s.c)
	s.l.readMissed(s.c) // of the others: they take turns
	return true
}

// Admit has the client's subscription to key end with another token than before.
func (s Session) Admit(key string, pass message.Pass) {
	if sub := s.l.subscriptionTo(s.c, subscriptionName{name: key}); sub != nil {
		s.l.keepPass(s.c, sub, pass)
	}
}

// Subscribes reports whether the client subscribes to name in that way.
func (s Session) Subscribes(name string, way Way) bool {
	sub := s.l.subscriptionTo(s.c, subscriptionName{name, way == Pattern})
	return sub != nil && sub.how&how(way) != 0
}

// HasToken reports whether the client subscribes to key with a token.
func (s Session) HasToken(key string) bool {
	sub := s.l.subscriptionTo(s.c, subscriptionName{name: key})
	return sub != nil && sub.tag != 0
}

// UnsubscribeAll ends all subscriptions and what the client waits for.
func (s Session) UnsubscribeAll() {
	s.l.reportEnd(s.c, 0, 0)
	s.l.unsubscribe(s.c)
}

// Encode changes how messages of all subscriptions look. encoding is given all ways in which the client subscribes to a name.
func (s Session) Encode(encoding func(ways Way) Encoding) {
	for sub := range s.c.subscriptions() {
		if ways := sub.how &^ (marks | follows); ways != 0 {
			sub.encoding = s.l.g.encodings.number(encoding(Way(ways)))
		}
	}
}

// Positions sets at[Join.Ref] for each subscription: all messages up to this ID have been sent, or are not for the client.
func (s Session) Positions(at []int64) {
	for sub := range s.c.subscriptions() {
		at[sub.nth] = sub.seen
	}
}

// Position returns the position of the client's only subscription, as Positions does; 0: it has none, or others.
func (s Session) Position() int64 {
	if s.c.first.ref == 0 || len(s.c.further()) > 0 {
		return 0
	}
	return s.c.first.seen
}

// IsWaiting reports whether a Wait is in progress.
func (s Session) IsWaiting() bool {
	w := s.c.waits()
	return w != nil && w.state != follower
}

// Disconnect closes the connection, as an operator has asked for.
func (s Session) Disconnect() { s.Close(Kicked) }

// Close closes the connection when its requests in progress are answered. It is for the callback
// of Gateway.Visit. The methods of a Protocol set Step.Close instead.
func (s Session) Close(why Reason) { s.l.dismiss(s.c, why, 0) }

// End ends the subscription to key, and notifies the client through Protocol.Ended. It is for the
// callback of Gateway.Visit.
func (s Session) End(key string, why Reason) {
	if sub := s.l.subscriptionTo(s.c, subscriptionName{name: key}); sub != nil && !s.c.closing() {
		s.l.endSubscription(s.c, sub, why)
	}
}

// Ref returns the Join.Ref with which the client subscribed to key, or 0 if it has not subscribed.
func (s Session) Ref(key string) uint16 {
	if sub := s.l.subscriptionTo(s.c, subscriptionName{name: key}); sub != nil {
		return sub.nth
	}
	return 0
}

// Visit calls f for the connections that speak p, loop by loop, until it returns false. f has the lock of the loop: it does not block.
func (g *Gateway) Visit(p Protocol, f func(Session) (more bool)) {
	number := g.protocols.number(p)
	for _, l := range g.loops {
		more, _ := ask(context.Background(), l, func(l *loop, answer chan<- bool) {
			more := true
			l.through(func(c *conn) int {
				if !more || c.state != open || c.protocol != number {
					return 0
				}
				more = f(Session{l, c})
				return 1
			}, func() { answer <- more })
		})
		if !more {
			return
		}
	}
}

// Limits returns those that are in force.
func (g *Gateway) Limits() *Limits { return g.limits.Load() }

// Speaking returns how many connections speak p.
func (g *Gateway) Speaking(p Protocol) int64 { return g.speaking[g.protocols.number(p)].Load() }
