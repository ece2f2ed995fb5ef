package channel

import (
	"context"

	"gopush/internal/message"
)

// DeletionSink is implemented by a Sink that can tell its clients about deleted messages.
type DeletionSink interface {
	// NotifyDeleted sends d to the subscribers of ch that have asked for such notices, and then
	// sends their number on the Go channel "notified". ref is the number by which the sink
	// identifies ch. NotifyDeleted is called with the bucket locked, and must not block.
	NotifyDeleted(ch *Channel, ref uint32, d *message.Deletion, notified chan<- int)
}

// NotifyDeleted passes d to the sinks that have subscribers of d.Key, and returns how many
// connections they have notified. It fails only if ctx ends.
func (h *Hub) NotifyDeleted(ctx context.Context, d message.Deletion) (int, error) {
	if h.LocalSubscribers(d.Key) == 0 {
		return 0, nil
	}
	return h.closeSubscribers(ctx, d.Key, func(sink Sink, c *Channel, ref uint32, notified chan<- int) bool {
		s, ok := sink.(DeletionSink)
		if ok {
			s.NotifyDeleted(c, ref, &d, notified)
		}
		return ok
	})
}
