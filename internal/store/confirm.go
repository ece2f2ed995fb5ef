package store

import (
	"context"
	"fmt"
)

// After a failover, the old server can still answer reads for a moment. It may lack acknowledged
// messages, and have others that are lost. A caller that draws a lasting conclusion from a read
// confirms it with a function of this file. Waiting for the replicas is not enough, because the
// wait would succeed on the new server.

// ErrStaleRead means that a durable read contradicts an earlier one. The key may also simply have
// changed in between, so the caller should repeat its read once. The error wraps ErrUnavailable.
var ErrStaleRead = fmt.Errorf("%w: a server with outdated data has answered", ErrUnavailable)

// ConfirmStored returns nil once a failover cannot lose the message with the given ID.
func ConfirmStored(ctx context.Context, s Store, key string, id int64) error {
	if r, ok := s.(Shared); !ok || !r.WaitsForReplicas() {
		return nil
	}
	return confirm(ctx, s, key, id, func(next int64) bool { return next == id })
}

// ConfirmMissing returns nil if key has no message with the given ID. It reads even if the store
// does not wait for its replicas, because the read may reach the new server.
func ConfirmMissing(ctx context.Context, s Store, key string, id int64) error {
	return confirm(ctx, s, key, id, func(next int64) bool { return next != id })
}

// ConfirmLast returns nil if key has no message after the given ID, which may be 0.
func ConfirmLast(ctx context.Context, s Store, key string, id int64) error {
	if r, ok := s.(Shared); ok && !r.WaitsForReplicas() {
		return nil // An old server answers durable reads too.
	}
	return confirm(ctx, s, key, id+1, func(next int64) bool { return next == 0 })
}

// confirm returns ErrStaleRead unless isExpected accepts the ID of the first durable message with
// ID >= from. That ID is 0 if there is no such message.
func confirm(ctx context.Context, s Store, key string, from int64, isExpected func(next int64) bool) error {
	durable, ok := s.(DurableReader)
	if !ok {
		return nil
	}
	found, err := durable.RangeDurable(ctx, key, from, 1)
	if r, ok := s.(Shared); ok && err == nil && len(found) == 0 && r.WaitsForReplicas() {
		// RangeDurable vouches only for the messages that it returns. An old server cannot complete
		// the wait, so the read after it reaches the current one.
		err = r.AwaitReplicas(ctx, key)
		if err == nil {
			found, err = durable.RangeDurable(ctx, key, from, 1)
		}
	}
	var next int64
	if len(found) > 0 {
		next = found[0].ID
	}
	if err == nil && !isExpected(next) {
		return ErrStaleRead
	}
	return err
}

// RemoveDurably calls remove, which must read items of the given set, delete those that it has
// found, and return their number. RemoveDurably returns once a failover can no longer bring back
// such items.
//
// That needs care if remove finds nothing, and therefore writes nothing. An earlier deletion that
// failed with [ErrUnknown] may be visible although no replica has it. RemoveDurably then waits for
// the replicas, and calls remove again, because a failover may have undone that deletion meanwhile.
func RemoveDurably(ctx context.Context, s Items, set string, remove func() (int, error)) (int, error) {
	removed, err := remove()
	shared, ok := s.(Shared)
	if err != nil || removed > 0 || !ok {
		return removed, err
	}
	if err := shared.AwaitReplicas(ctx, set); err != nil {
		return 0, err
	}
	return remove()
}
