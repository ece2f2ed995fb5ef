package channel

import (
	"context"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// failoverTime is the age from which a message is delivered without waiting for the replicas. If
// the master had lost its replicas that long ago, a failover would already have replaced it.
// Without this bound, no client could resume while a replica is missing.
const failoverTime = time.Minute

// awaitLastReplicated returns nil if subscribers may get the messages of key up to last, an ID that
// the store has just returned. It waits for the replicas only if that message is recent and the
// channel does not know it yet.
func (r *reader) awaitLastReplicated(ctx context.Context, h *Hub, key string, last int64) error {
	backend, ok := r.store.(store.Replicated)
	if !ok || last < message.IDAt(h.clock.now().Add(-failoverTime)) || last <= h.table.snapshotOf(key).lastStored {
		return nil
	}
	return backend.AwaitReplicas(ctx, key)
}

// confirmedInfo is like Store.Info, but also calls awaitLastReplicated, so that the returned
// Info.Last is safe to use as the position of subscribers.
func (r *reader) confirmedInfo(ctx context.Context, h *Hub, key string) (store.Info, error) {
	info, err := r.info(ctx, key)
	if err == nil {
		err = r.awaitLastReplicated(ctx, h, key, info.Last)
	}
	return info, err
}
