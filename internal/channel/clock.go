package channel

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// The floor (the lower bound for message IDs) can be ahead of the clock, for example after a
// restart. During that time, IDs start at floor+minLowerBoundOffset, advance at
// 1/lowerBoundOffsetDivisor of the speed of the clock, and stop at floor+maxLowerBoundOffset. See
// idClock.idAboveLowerBound.
const (
	minLowerBoundOffset     = int64(5 * time.Millisecond / message.IDTick)
	lowerBoundOffsetDivisor = 64
	maxLowerBoundOffset     = int64(35 * time.Millisecond / message.IDTick)
)

// The ID limit is the highest ID that the node may assign. A new limit lies limitAhead in the
// future. It is renewed when less than limitRenew remains.
const (
	limitAhead = 10 * time.Second
	limitRenew = 5 * time.Second
	// limitReserve is the range of IDs just below the limit that is kept free for keys whose IDs
	// are ahead of the clock.
	limitReserve = time.Second
	limitRetry   = time.Second // pause after a failed renewal

	// A cluster uses shorter distances. Whenever a key changes its owner, the other nodes continue
	// above this node's limit (see epoch.go). A distant limit would push their IDs far ahead of the
	// clock.
	clusterLimitAhead   = 2 * time.Second
	clusterLimitRenew   = time.Second
	clusterLimitReserve = 250 * time.Millisecond
)

// An idClock assigns message IDs, which are based on the time. It assigns none above the ID limit,
// a value that it has written to the store beforehand. After a crash, it begins above that limit.
// New IDs are therefore above all that clients have seen, even if the system clock is wrong.
type idClock struct {
	now   func() time.Time
	node  string
	store store.IDLimits // nil if the store keeps no limits
	epoch *epochState    // nil if the store is not shared

	inCluster bool // other nodes assign IDs, too
	// patterns is consulted when no ID is left below the limit; see assignWithoutSubscribers.
	patterns *patternSet

	// ahead, renewAt and reserve are limitAhead, limitRenew and limitReserve, or their cluster
	// variants, in ID units. They never change.
	ahead, renewAt, reserve int64
	// timeout limits a background renewal, because pushes may be waiting for it. It never changes.
	timeout time.Duration

	lowerBound      atomic.Int64  // lower bound: all assigned IDs are above it
	lowerBoundSetAt atomic.Int64  // the time at which floor was last set, as an ID
	mu              chan struct{} // lock for renewals; a channel, so that waiting can be canceled
	limit           atomic.Int64  // upper bound for assigned IDs
	renewalFailed   atomic.Bool   // the last renewal failed
	renew           chan struct{} // requests a renewal; capacity 1
	log             *slog.Logger
}

// newClock reads the stored ID limits and writes this node's first limit.
func newClock(ctx context.Context, cfg Config, patterns *patternSet) (*idClock, error) {
	k := &idClock{
		inCluster: cfg.Owns != nil, patterns: patterns,
		now: cfg.Now, node: cfg.Node, mu: make(chan struct{}, 1), renew: make(chan struct{}, 1), log: cfg.Log, timeout: cfg.StoreTimeout,
		ahead: idsIn(limitAhead), renewAt: idsIn(limitRenew), reserve: idsIn(limitReserve),
	}
	if cfg.Owns != nil {
		k.ahead, k.renewAt, k.reserve = idsIn(clusterLimitAhead), idsIn(clusterLimitRenew), idsIn(clusterLimitReserve)
	}
	limits, ok := cfg.Store.(store.IDLimits)
	if !ok {
		k.limit.Store(math.MaxInt64)
		return k, nil
	}
	k.store = limits
	limit, err := limits.IDLimit(ctx)
	if err != nil {
		return k, err
	}
	k.raiseLowerBound(limit)
	if epochs, ok := cfg.Store.(store.Epochs); ok && !cfg.Instant {
		k.epoch = newEpochState(epochs, cfg.StoreTimeout)
		if limit > 0 {
			// A stored limit shows that an earlier process has used the store. One of its appends
			// may still arrive there.
			k.noteAbandonedAppend()
		}
	}
	switch {
	case cfg.Owns == nil && k.epoch != nil:
		// Begin a new epoch, so that the store can refuse appends of an earlier process that arrive
		// late.
		return k, k.leaveEpoch(ctx, 0)
	case cfg.Owns == nil:
		return k, k.renewLimit(ctx, 0)
	}
	// In a cluster, the first limit is not set ahead of the clock, because other nodes start their
	// IDs above it. This limit still leaves some IDs for the first pushes if the store becomes
	// unreachable. If the write fails, the node starts without a limit.
	_ = k.raiseLimit(ctx, max(limit, message.IDAt(k.now())), 0, 0)
	return k, nil
}

// clusterUpperBound returns an upper bound for the IDs of any node whose clock is close to this
// one.
func (k *idClock) clusterUpperBound() int64 {
	return max(message.IDAt(k.now()), k.lowerBound.Load()) + 2*k.ahead
}

// ensureLimit raises the ID limit if necessary, so that IDs up to id may be assigned. A key's new
// owner needs this if the previous owner had a higher limit.
func (k *idClock) ensureLimit(ctx context.Context, id int64) error {
	if k.isWithinLimit(k.now(), id) {
		return nil
	}
	return k.renewLimit(ctx, id)
}

// isWithinLimit reports whether IDs up to id may be assigned at the time now without raising the
// limit first.
func (k *idClock) isWithinLimit(now time.Time, id int64) bool {
	return id <= k.limit.Load() && !k.isLimitStale(now)
}

// isLimitStale reports whether the ID limit is so old that new IDs would fall behind the time now.
// This happens after a period without pushes. A caller that may block should then call ensureLimit
// first. The result is false if the last renewal of the limit failed.
func (k *idClock) isLimitStale(now time.Time) bool {
	return !k.renewalFailed.Load() && message.IDAt(now) > k.limit.Load()-k.reserve
}

// renewLimit raises the ID limit well above both the current time and id, unless it is high enough
// already.
func (k *idClock) renewLimit(ctx context.Context, id int64) error {
	return k.raiseLimit(ctx, max(message.IDAt(k.now()), k.lowerBound.Load(), id), k.renewAt, k.ahead)
}

// raiseLimit sets the ID limit to least+ahead. It does nothing if the limit is already at least
// minMargin above least.
func (k *idClock) raiseLimit(ctx context.Context, least, minMargin, ahead int64) error {
	if err := k.lock(ctx); err != nil {
		return err
	}
	defer k.unlock()
	if least <= k.limit.Load()-minMargin {
		return nil // another goroutine has raised it in the meantime
	}
	err := k.storeLimit(ctx, least+ahead)
	k.renewalFailed.Store(err != nil)
	return err
}

func (k *idClock) lock(ctx context.Context) error {
	select {
	case k.mu <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (k *idClock) unlock() { <-k.mu }

// storeLimit stores limit durably, and then allows IDs up to it. The caller holds mu.
func (k *idClock) storeLimit(ctx context.Context, limit int64) error {
	if k.epoch != nil {
		return k.storeLimitInEpoch(ctx, store.Epoch{Number: k.epoch.owner.Load().Epoch}, limit)
	}
	if err := k.store.SetIDLimit(ctx, k.node, limit); err != nil {
		return err
	}
	k.limit.Store(limit)
	return nil
}

// idsIn converts d to a difference of message IDs.
func idsIn(d time.Duration) int64 { return int64(d / message.IDTick) }

// idAt converts the time now to a message ID. The result stays k.reserve below the ID limit, which
// leaves IDs for keys that are ahead of the clock. If the limit cannot be raised because the store
// fails, IDs fall behind the clock instead of passing the limit: their order matters more than
// their time.
func (k *idClock) idAt(now time.Time) int64 {
	return max(k.idAboveLowerBound(now), min(message.IDAt(now), k.effectiveLimit()-k.reserve))
}

// isLagging reports whether new IDs are behind the time now, because the ID limit is too low.
func (k *idClock) isLagging(now time.Time) bool { return k.idAt(now) < message.IDAt(now) }

// raiseLowerBound ensures that all later IDs are above floor.
func (k *idClock) raiseLowerBound(lowerBound int64) {
	k.lowerBoundSetAt.Store(message.IDAt(k.now()))
	k.lowerBound.Store(max(k.lowerBound.Load(), lowerBound))
}

// idAboveLowerBound returns the lowest ID to assign while the floor (the lower bound for IDs) is
// ahead of the clock. The result starts somewhat above the floor and advances slowly, which leaves
// unused IDs between consecutive messages.
//
// Those IDs are needed if it is unknown whether a message was stored. Unstored messages must then
// get IDs below that message's.
func (k *idClock) idAboveLowerBound(now time.Time) int64 {
	lowerBound := k.lowerBound.Load()
	if lowerBound == 0 {
		return 0
	}
	return lowerBound + min(max(message.IDAt(now)-k.lowerBoundSetAt.Load(), 0)/lowerBoundOffsetDivisor+minLowerBoundOffset, maxLowerBoundOffset)
}

// effectiveLimit returns the ID limit, or the highest possible ID if no limit has been written yet.
// That is safe, because a limit above the current time is written before the first ID is assigned.
func (k *idClock) effectiveLimit() int64 {
	return cmp.Or(k.limit.Load(), math.MaxInt64)
}

// highestAssigned returns the highest ID that k may have assigned. Normally that is the current
// time as an ID, capped by the ID limit. While k.floor, the lower bound for IDs, is ahead of the
// current time or barely behind it, the result is the limit itself.
func (k *idClock) highestAssigned() int64 {
	now := message.IDAt(k.now())
	if now < k.lowerBound.Load()+maxLowerBoundOffset {
		return k.effectiveLimit()
	}
	return min(now, k.effectiveLimit())
}

// nextID returns the ID to assign at the time now, given that the previous ID was last. ok is false
// if the new ID exceeds the limit.
func (k *idClock) nextID(now time.Time, last int64) (id int64, ok bool) {
	// k.idAt is above k.floor, so the new ID is, too
	id = alignID(max(k.idAt(now), last+message.IDStep))
	limit := k.limit.Load()
	if message.IDAt(now) > limit-k.renewAt {
		k.requestRenewal()
	}
	return id, id <= limit
}

// requestRenewal asks the goroutine in idClock.run to raise the ID limit. It does not block.
func (k *idClock) requestRenewal() {
	select {
	case k.renew <- struct{}{}:
	default:
	}
}

// alignID rounds id down to a multiple of message.IDStep.
func alignID(id int64) int64 { return id &^ (message.IDStep - 1) }

// run renews the ID limit on request until ctx ends. Once a day it also makes all channels register
// this node as their owner again, because the store forgets such a claim after a week.
func (k *idClock) run(ctx context.Context) {
	daily := time.NewTicker(claimInterval)
	defer daily.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-daily.C:
			if k.epoch != nil && !k.renewalFailed.Load() {
				k.epoch.invalidateClaims()
			}
			continue
		case <-k.renew:
		}
		if err := k.renewWithTimeout(ctx); err != nil && ctx.Err() == nil {
			k.log.Warn("mid limit not renewed: message ids fall behind the clock until the store works", "err", err)
			select {
			case <-ctx.Done():
			case <-time.After(limitRetry):
			}
		}
	}
}

// renewWithTimeout renews the limit with a timeout, because pushes may be waiting for it.
func (k *idClock) renewWithTimeout(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	return k.renewLimit(ctx, 0)
}
