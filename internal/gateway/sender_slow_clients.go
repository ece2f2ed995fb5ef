package gateway

// ExceedsLimits reports whether adding the given numbers of bytes and messages to c's queue would exceed
// the limits on pending output. A queue without pending messages accepts any single message.
func (sn *sender) ExceedsLimits(l *loop, c *conn, bytes, messages int) bool {
	limits := l.g.limits.Load()
	return messages > 0 && c.out.messages > 0 &&
		(c.out.bytes+bytes > limits.MaxPendingBytes || c.out.messages+messages > limits.MaxPendingMessages)
}
