package channel

import "context"

// Away is implemented by a Sink that can disconnect clients of the subscriber protocol when their
// key moves to another node.
type Away interface {
	// SendAway closes those subscribers of ch that use the subscriber protocol. ref is the sink's
	// number for ch. The count of closed connections is sent on the Go channel named closed.
	// SendAway is called with the bucket locked, and must not block.
	SendAway(ch *Channel, ref uint32, closed chan<- int)
}

// SendAway closes the connections that subscribe to key with the subscriber protocol, so that they
// look up their node again, and returns their number. Connections that use the Redis protocol stay.
// The only error is that of ctx.
func (h *Hub) SendAway(ctx context.Context, key string) (int, error) {
	return h.closeSubscribers(ctx, key, func(sink Sink, c *Channel, ref uint32, closed chan<- int) bool {
		away, ok := sink.(Away)
		if ok {
			away.SendAway(c, ref, closed)
		}
		return ok
	})
}
