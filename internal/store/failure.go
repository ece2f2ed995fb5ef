package store

import (
	"context"

	"gopush/internal/message"
)

// DurableReader is implemented by a store whose contents can change without an append. A replicated
// store can lose unacknowledged messages in a failover. A store on a failed disk may have
// additional messages when it is opened again.
type DurableReader interface {
	// RangeDurable is like Range for all messages with ID >= from, oldest first. A node uses it for
	// messages that it will send to subscribers, so they must be as durable as an acknowledged
	// append. If the store cannot guarantee that, the error is ErrUnavailable.
	RangeDurable(ctx context.Context, key string, from int64, maxBytes int) ([]message.Message, error)
}

// Replicated is a store whose reads may return messages that its replicas do not have yet. A
// failover would lose such a message, and a retry of its push would store it under a new ID.
type Replicated interface {
	// AwaitReplicas waits until all messages that earlier reads of key have returned are as safe as
	// an acknowledged append. Its error wraps ErrUnavailable. If appends do not wait for replicas,
	// it returns nil at once. The key may also be the name of a set of items. The wait then covers
	// the writes and deletions of items that earlier reads of that set have seen.
	AwaitReplicas(ctx context.Context, key string) error

	// WaitsForReplicas reports whether appends wait for replicas, or have done so since the store
	// was opened. If not, an ordinary read is as safe as an acknowledged append.
	WaitsForReplicas() bool
}

// Health is implemented by a store that can report why it refuses pushes.
type Health interface {
	// Healthy returns nil if the store accepts appends, and otherwise the reason why it does not.
	Healthy() error
}
