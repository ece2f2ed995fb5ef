package gateway

// A connection is closed with the reason Slow in these cases:
//
//  1. New output would exceed max_pending_bytes or max_pending_messages (ExceedsLimits, called from
//     sender.go and sender_tls.go). This is the usual case. The node logs "closed a slow
//     connection" with the size of the output queue.
//  2. The setting slow_consumers keeps slow subscribers of the key connected, but a stored message
//     does not fit and the subscription is to a pattern, which cannot catch up from the store
//     (fanout_slow_policy.go).
//  3. A subscriber is catching up, some of its missed messages no longer exist, and its protocol
//     cannot report the gap (catchup.go).
//  4. A client that sends requests has read none of its answers for Config.IdleTimeout. Its
//     protocol decides that in Protocol.Due, from Session.UnreadFor.
//
// A slow client may also be closed with the reason Memory, if all connections together exceed
// max_memory_bytes (memory.go).

// ExceedsLimits reports whether adding the given numbers of bytes and messages to c's queue would
// exceed the limits on pending output. A queue without pending messages accepts any single message.
func (sn *sender) ExceedsLimits(l *loop, c *conn, bytes, messages int) bool {
	limits := l.g.limits.Load()
	return messages > 0 && c.out.messages > 0 &&
		(c.out.bytes+bytes > limits.MaxPendingBytes || c.out.messages+messages > limits.MaxPendingMessages)
}
