package command

import (
	"context"
	"slices"

	"gopush/internal/message"
)

// A store delivers the control messages of a stream (see message.Message.IsControl) to a consumer
// group like any other message. Clients must not get them, so XREADGROUP acknowledges them itself.

// readVisible is like Groups.ReadGroup, but returns no control messages.
func (l *groupRead) readVisible(ctx context.Context, read message.GroupRead) ([]message.Message, error) {
	for {
		found, err := l.groups.ReadGroup(ctx, read)
		if err != nil || len(found) == 0 {
			return found, err
		}
		if found = l.dropControl(ctx, read.Key, found); len(found) > 0 {
			return found, nil
		}
	}
}

// dropControl removes the control messages from a delivery of key, and acknowledges them.
func (l *groupRead) dropControl(ctx context.Context, key string, delivered []message.Message) []message.Message {
	var ids []int64
	delivered = slices.DeleteFunc(delivered, func(m message.Message) bool {
		if m.IsControl() {
			ids = append(ids, m.ID)
		}
		return m.IsControl()
	})
	if len(ids) > 0 && !l.read.NoAck {
		// The client must get the other messages even if this fails. It then finds the control
		// messages among its pending entries, and can acknowledge them.
		_, _ = l.groups.Ack(ctx, key, l.read.Group, ids...)
	}
	return delivered
}
