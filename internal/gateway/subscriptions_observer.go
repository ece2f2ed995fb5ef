package gateway

// Observer is notified when subscriptions start and end, for example to track presence. It sees
// only subscriptions to keys, not to patterns, and only those whose Join.Member is not nil.
//
// Each call of Joined is followed by exactly one call of Left with the same connection and key,
// however the subscription ends, and before Gateway.Run returns. The argument "conn" is the
// connection's Session.Number.
//
// The methods are called under the lock of the connection's event loop, so they must not block or
// call the Gateway. Calls for one connection are in order. Calls from different loops are
// concurrent.
type Observer interface {
	// Joined is called when a connection has subscribed to key, before the client gets its answer.
	// It is not called again if the client repeats the subscription. The argument "member" is
	// Join.Member, and must be copied if it is needed after the call.
	Joined(conn uint64, key string, member []byte)
	// Left is called when the subscription has ended. If the client uses several kinds of
	// subscription to key (see Way), that is when the last of them has ended.
	Left(conn uint64, key string)
}

// observe reports the subscription s of c to the Observer, if the request j asks for that and s has
// not been reported yet.
func (ss *subscriptions) observe(l *loop, c *conn, s *subscription, j *Join) {
	if o := l.g.cfg.Observer; o != nil && j.Member != nil && j.Way != Pattern && s.kinds&observed == 0 {
		s.kinds |= observed
		o.Joined(Session{l, c}.Number(), j.Key, j.Member)
	}
}

// unobserve reports to the Observer that the observed subscription s of c no longer receives pushed
// messages. A blocking read may still keep s in its subscriber set.
func (ss *subscriptions) unobserve(l *loop, c *conn, s *subscription) {
	s.kinds &^= observed
	l.g.cfg.Observer.Left(Session{l, c}.Number(), ss.NameOf(s.ref).name)
}
