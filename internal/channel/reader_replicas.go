package channel

import (
	"context"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// failoverTime is the age above which a stored message is delivered without waiting for the store's
// replicas. The wait is needed for recent messages, because a failover loses a message that only
// the master has. An older message is considered safe: if the master had been cut off from its
// replicas for this long, a failover would already have happened. Without this age limit, no client
// could resume while a replica is down.
const failoverTime = time.Minute

// awaitLastReplicated waits until the store's replicas have the messages of key, so that
// subscribers do not get a message that a failover could still lose. The argument "last" is the ID
// of the key's newest message, which the store has just returned. No wait is needed if that message
// is older than failoverTime, or if this node has already recorded it as stored
// (Channel.lastStored).
func (r *reader) awaitLastReplicated(ctx context.Context, h *Hub, key string, last int64) error {
	backend, ok := r.store.(store.Replicated)
	if !ok || last < message.IDAt(h.clock.now().Add(-failoverTime)) || last <= h.table.snapshotOf(key).lastStored {
		return nil
	}
	return backend.AwaitReplicas(ctx, key)
}

// confirmedInfo is like Store.Info, but also waits for the store's replicas if necessary (see
// awaitLastReplicated). A failover can then no longer lose the key's last message, so its ID
// (Info.Last) is a safe starting point for subscribers.
func (r *reader) confirmedInfo(ctx context.Context, h *Hub, key string) (store.Info, error) {
	info, err := r.info(ctx, key)
	if err == nil {
		err = r.awaitLastReplicated(ctx, h, key, info.Last)
	}
	return info, err
}
