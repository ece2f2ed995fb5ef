package channel

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Among the nodes that share a store, only one owns a key at a time. Before a node assigns the IDs
// of a key, it claims the key: it registers itself in the store as the owner. The claim lasts for
// one epoch, a numbered period that all nodes share. A node takes a key from another node by
// beginning a new epoch:
//
//	notClaimed ─ claim ─> claimed ─ a new epoch begins ─> notClaimed
//	               └─ *OwnedError: another node owns the key; begin a new epoch and try again
//
// After an append with an unknown outcome, the node increments a counter, its generation, and
// claims the key again. From then on the store refuses that append if it has not applied it yet.
// Only then can the node conclude that a message that is missing from the store will never appear.
//
// Within an epoch, one process assigns the IDs of a key. They are above all IDs of earlier epochs,
// because the ID limits of those epochs can no longer be raised. The process also knows every
// message stored in earlier epochs, because the store refuses appends of former owners. So no
// unstored message overtakes a stored message that its node has not seen.
//
// The store's check of Entry.Prev is not enough, because the store does not see unstored messages.
// While two nodes acted as owner, one could give an unstored message a higher ID than a stored
// message of the other, and connected clients missed the stored message without notice. In one
// minute of faults with a static list of nodes, 50,000 deliveries had 112 lost messages and 248
// unreported gaps. The alternative, a lease in the registry, needs synchronized clocks, a wait for
// the whole lease at each change, and a registry that all nodes can reach.

const (
	// maxEpochsPerTimeout is how many epochs a node may begin per store_timeout. If two nodes both
	// believe that they own a key, each takes it from the other by beginning a new epoch. The pause
	// between epochs gives each node time to work. It also keeps IDs from running ahead of the
	// clock, because every new epoch raises their lower bound.
	maxEpochsPerTimeout = 8
	// claimInterval is the interval at which the node registers again as the owner of its keys, so
	// that the store does not forget the registrations.
	claimInterval = 24 * time.Hour
	// maxAppendDelay is how long an append may still reach the store after the node has stopped
	// waiting for it, or after its process has ended. TCP retransmits for about 15 minutes.
	maxAppendDelay = 20 * time.Minute
	// firstLimitMargin is the minimum distance between the floor of an epoch (the lower bound of
	// its IDs) and the first ID limit in it. The distance is small, so that new epochs do not drive
	// IDs ahead of the clock.
	firstLimitMargin = 50 * time.Millisecond
)

// epochState is a node's view of the current epoch, the period in which each key has at most one
// owner.
type epochState struct {
	store store.Epochs
	// owner identifies this process in claims and entries. Its Epoch is 0 before the first epoch
	// and while the node changes epochs.
	owner atomic.Pointer[store.Owner]
	// invalidateClaims makes all channels register this node as their owner again.
	invalidateClaims func()
	// abandonedUntil is the time, as an ID, until which an append may still reach the store
	// although no process waits for it any more.
	abandonedUntil atomic.Int64
	minInterval    time.Duration // between two epochs that this node begins; never changes
	lastBegun      time.Time     // when this node last began an epoch; guarded by idClock.mu
}

func newEpochState(backend store.Epochs, timeout time.Duration) *epochState {
	e := &epochState{store: backend, invalidateClaims: func() {}, minInterval: timeout / maxEpochsPerTimeout}
	e.owner.Store(&store.Owner{Name: rand.Text()})
	return e
}

// storeLimitInEpoch durably stores limit as the node's ID limit in the given epoch, and then allows
// IDs up to it. If that epoch is over, the node enters the current epoch instead. The caller holds
// k.mu.
func (k *idClock) storeLimitInEpoch(ctx context.Context, epoch store.Epoch, limit int64) error {
	for {
		current, err := k.epoch.store.SetLimitIn(ctx, epoch.Number, k.node, limit)
		if err != nil {
			return err
		}
		if current.Number <= epoch.Number {
			if !k.wasLimitLost(epoch) {
				k.enterEpoch(epoch, limit)
				return nil
			}
			if current, err = k.epoch.store.BeginEpoch(ctx, epoch.Number); err != nil {
				return err
			}
		}
		epoch, limit = current, max(limit, k.firstLimit(current))
	}
}

// firstLimit returns the ID limit with which this node enters the given epoch.
func (k *idClock) firstLimit(epoch store.Epoch) int64 {
	// When the node has just started, its own lower bound can be higher than the epoch's.
	lowerBound := max(epoch.LowerBound, k.lowerBound.Load())
	return max(k.limit.Load(), lowerBound+idsIn(firstLimitMargin), message.IDAt(k.now())+k.ahead)
}

// wasLimitLost reports whether the store had lost this node's ID limit when the given epoch began.
// The epoch's Floor, at which other nodes begin their IDs, is then too low: they could assign IDs
// that are not above those of this node. The caller holds k.mu.
func (k *idClock) wasLimitLost(epoch store.Epoch) bool {
	return epoch.Number != k.epoch.owner.Load().Epoch && epoch.LowerBound < k.limit.Load()
}

// enterEpoch moves the node into the given epoch and allows IDs up to limit. It raises the lower
// bound for IDs first and the limit last. In between, no ID can be assigned, and all channels are
// marked as not claimed in the new epoch. The caller holds k.mu.
func (k *idClock) enterEpoch(epoch store.Epoch, limit int64) {
	if before := k.epoch.owner.Load(); epoch.Number != before.Epoch {
		// Use epoch 0 until all channels are marked. If a key has a registered owner, the store
		// refuses every append to it that is made in epoch 0.
		k.epoch.owner.Store(&store.Owner{Name: before.Name})
		k.raiseLowerBound(epoch.LowerBound)
		k.epoch.invalidateClaims()
		defer k.epoch.owner.Store(&store.Owner{Name: before.Name, Epoch: epoch.Number})
	}
	k.limit.Store(limit)
}

// isChangingEpoch reports whether the node is between epochs. It then assigns no IDs, and raising
// the limit does not help.
func (k *idClock) isChangingEpoch() bool { return k.epoch != nil && k.epoch.owner.Load().Epoch == 0 }

// advanceGeneration is called when an append that was made as owner has an unknown outcome. It
// increments the node's generation (see store.Owner). Once the node has registered again as the
// key's owner, the store refuses that append if it arrives late. owner is nil if the store has no
// epochs.
func (k *idClock) advanceGeneration(owner *store.Owner) {
	if owner == nil {
		return
	}
	k.noteAbandonedAppend()
	for {
		current := k.epoch.owner.Load()
		next := store.Owner{Name: current.Name, Epoch: current.Epoch, Generation: owner.Generation + 1}
		if current.Epoch != owner.Epoch || current.Generation > owner.Generation || k.epoch.owner.CompareAndSwap(current, &next) {
			return
		}
	}
}

// noteAbandonedAppend records that an append, for which no process waits any more, may still be on
// its way to the store.
func (k *idClock) noteAbandonedAppend() {
	k.epoch.abandonedUntil.Store(message.IDAt(k.now().Add(maxAppendDelay)))
}

// leaveEpoch moves this node to a newer epoch after the store has refused to register it as the
// owner of a key. owned is the epoch of the key's present owner. If this node is in an earlier
// epoch than that, it enters the store's current epoch. If it is in the same epoch, it begins a new
// one. The caller then tries to register again, which may again be refused.
func (k *idClock) leaveEpoch(ctx context.Context, owned int64) error {
	if err := k.lock(ctx); err != nil {
		return err
	}
	defer k.unlock()
	ownEpoch := k.epoch.owner.Load().Epoch
	if ownEpoch < owned {
		if err := k.storeLimit(ctx, k.limit.Load()); err != nil {
			return err
		}
		ownEpoch = k.epoch.owner.Load().Epoch
		if ownEpoch >= owned {
			return nil
		}
	}
	if ownEpoch > owned {
		return nil
	}
	return k.beginEpoch(ctx, owned)
}

// beginEpoch begins a new epoch with a number greater than the argument known, and enters it. If
// this node has recently begun another epoch, it waits first; see maxEpochsPerTimeout. The caller
// holds k.mu.
func (k *idClock) beginEpoch(ctx context.Context, known int64) error {
	wait := time.NewTimer(k.epoch.minInterval - time.Since(k.epoch.lastBegun))
	defer wait.Stop()
	select {
	case <-wait.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	epoch, err := k.epoch.store.BeginEpoch(ctx, known)
	if err != nil {
		return err
	}
	k.epoch.lastBegun = time.Now()
	return k.storeLimitInEpoch(ctx, epoch, k.firstLimit(epoch))
}

// confirmClaim is the final step of becoming a key's owner: it clears notClaimed in the channel's
// state, so that pushes may get IDs. owner and last are the results of loader.claimChannel.
//
// It returns errSyncFailed if the channel has not yet read the stored messages up to the ID last.
// It returns nil, but leaves notClaimed set, if the epoch has changed since claimChannel or if the
// store may again have unread messages. The caller holds the bucket's lock.
func (k *idClock) confirmClaim(c *Channel, owner *store.Owner, last int64) error {
	if c.state&loaded == 0 || c.lastStored < last {
		return errSyncFailed
	}
	if c.state&needsSync == 0 && k.epoch.owner.Load().Epoch == owner.Epoch {
		c.state &^= notClaimed
	}
	return nil
}

// currentOwner returns this process's identity for appends, or nil if the store has no epochs.
func (k *idClock) currentOwner() *store.Owner {
	if k.epoch == nil {
		return nil
	}
	return k.epoch.owner.Load()
}

// isSoleWriter reports whether nobody else can add messages to the store: this node is not in a
// cluster, and no append with an unknown outcome can still arrive. While the store is unreachable,
// the node may then emit unstored messages even for keys of which it is not the registered owner.
func (k *idClock) isSoleWriter() bool {
	return !k.inCluster && message.IDAt(k.now()) >= k.epoch.abandonedUntil.Load()
}

// needsClaimToResolve reports whether c has an append with an unknown outcome, and the node must
// register again as the key's owner to end the uncertainty. After that, the store refuses the
// append if it has not applied it yet. The caller holds the bucket's lock.
func (k *idClock) needsClaimToResolve(c *Channel) bool {
	return k.epoch != nil && c.state&(outcomeUnknown|relayed) == outcomeUnknown
}
