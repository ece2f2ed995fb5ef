package outbox

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"gopush/internal/store"
)

const (
	leaseDuration = 10 * time.Second
	renewInterval = 2 * time.Second

	// keepRejected is how long a row stays in the table outbox_rejected.
	keepRejected = 7 * 24 * time.Hour

	// identitySet has one item, whose random value identifies the store.
	identitySet = "outbox:identity"
)

// lease is this node's right to read the outbox.
type lease struct {
	store   string    // the identity of this node's store; empty until it has been read
	isHeld  bool      // the database may still have the lease
	renewed time.Time // zero if the lease must be renewed before the next read
	limits  Limits    // the limits that the last renewal has saved
}

// renewLease returns nil if this node may read the outbox. If the lease is due or the limits have
// changed, it renews the lease and saves the limits.
func (r *Relay) renewLease(ctx context.Context) error {
	l, limits := &r.lease, r.cfg.Limits()
	if time.Since(l.renewed) < renewInterval && limits == l.limits {
		return nil
	}
	if err := r.identifyStore(ctx); err != nil {
		return err
	}
	rival, rejectedRows, err := r.table.claim(ctx, l.store, r.cfg.Node, limits)
	if err != nil {
		return err
	}
	if rival != nil {
		r.resign(ctx)
		return fmt.Errorf("node %q, which has another store, reads this outbox; set postgres.outbox only on one node or cluster, or give each its own postgres.schema", *rival)
	}
	l.isHeld, l.renewed, l.limits = true, time.Now(), limits
	r.cfg.Stats.rejectedRows.Store(rejectedRows)
	return nil
}

func (r *Relay) identifyStore(ctx context.Context) error {
	if r.lease.store != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	item, _, err := r.cfg.Items.CreateItem(ctx, store.Item{Set: identitySet, Value: []byte(rand.Text())})
	if err != nil {
		return fmt.Errorf("read the identity of the store: %w", err)
	}
	r.lease.store = string(item.Value)
	return nil
}

// releaseLease lets a node with another store take over at once.
func (r *Relay) releaseLease(ctx context.Context) {
	if r.lease.isHeld {
		_ = r.table.release(ctx, r.lease.store, r.cfg.Node) // If this fails, the lease expires.
		r.lease = lease{store: r.lease.store}
	}
}
