package gateway

import "gopush/internal/message"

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

// Pass returns what the subscription has kept of its credential, which does not include the user.
func (s Subscription) Pass() message.VerifiedToken {
	if sub := s.find(); sub != nil {
		return s.l.tokens.PassOf(s.c, sub)
	}
	return message.VerifiedToken{}
}

// End ends the subscription, and notifies the client through Protocol.Ended. It is for the callback
// of Gateway.Visit.
func (s Subscription) End(why Reason) {
	if sub := s.find(); sub != nil && !s.c.isClosing() {
		s.l.subs.End(s.l, s.c, sub, why)
	}
}
