package outbox

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/timed"
)

const (
	leaseDuration = 10 * time.Second
	renewInterval = 2 * time.Second

	// keepRejected is how long a row stays in the table outbox_rejected.
	keepRejected = 7 * 24 * time.Hour

	// identitySet names a set of items (small records) in the node's store. The set has one item,
	// whose random value identifies the store.
	identitySet = "outbox:identity"
)

// lease is this node's right to read the outbox.
type lease struct {
	store   string    // the identity of this node's store; empty until it has been read
	isHeld  bool      // the database may still list this node as the holder
	renewed time.Time // zero if the lease must be renewed before the next read
	limits  Limits    // the limits that the last renewal wrote to the database
}

// renewLease returns nil if this node may read the outbox. If renewInterval has passed or the
// limits have changed, it first takes or renews the lease, and writes the limits to the database.
func (r *Relay) renewLease(ctx context.Context) error {
	l, limits := &r.lease, r.cfg.Limits()
	if time.Since(l.renewed) < renewInterval && limits == l.limits {
		return nil
	}
	if err := r.identifyStore(ctx); err != nil {
		return err
	}
	if err := r.env.check(ctx); err != nil {
		r.resign(ctx)
		return err
	}
	rival, rejectedRows, err := r.table.claim(ctx, l.store, r.cfg.Nodes.Self(), limits)
	if err != nil {
		return err
	}
	if rival != nil {
		r.resign(ctx)
		return fmt.Errorf("node %q, which has another store, reads this outbox; set postgres.outbox only on one node or cluster, or give each its own postgres.schema", *rival)
	}
	l.isHeld = true
	if err := r.env.claim(ctx); err != nil {
		return err
	}
	l.renewed, l.limits = time.Now(), limits
	r.cfg.Stats.rejectedRows.Store(rejectedRows)
	return nil
}

func (r *Relay) identifyStore(ctx context.Context) error {
	if r.lease.store != "" {
		return nil
	}
	item, _, err := timed.Items(r.cfg.Items, queryTimeout).CreateItem(ctx, store.Item{Set: identitySet, Value: []byte(rand.Text())})
	if err != nil {
		return fmt.Errorf("read the identity of the store: %w", err)
	}
	r.lease.store = string(item.Value)
	return nil
}

// releaseLease gives up the lease, so that a node with a different store can take over without
// waiting for the lease to expire.
func (r *Relay) releaseLease(ctx context.Context) {
	if r.lease.isHeld {
		_ = r.table.release(ctx, r.lease.store, r.cfg.Nodes.Self()) // If this fails, the lease expires.
		r.lease = lease{store: r.lease.store}
	}
}
