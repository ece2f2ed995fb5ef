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

// New message IDs must be above idClock.lowerBound, which can be ahead of the clock, for example
// after a restart. Until the clock catches up, IDs start at lowerBound+minLowerBoundOffset, advance
// at 1/lowerBoundOffsetDivisor of the speed of the clock, and stop at
// lowerBound+maxLowerBoundOffset. See idClock.idAboveLowerBound.
const (
	minLowerBoundOffset     = int64(5 * time.Millisecond / message.IDTick)
	lowerBoundOffsetDivisor = 64
	maxLowerBoundOffset     = int64(35 * time.Millisecond / message.IDTick)
)

// The ID limit is the highest message ID that the node may assign. IDs are based on the time, so
// the limit is also a point in time. A new limit is set to the current time plus limitAhead. The
// limit is renewed when it is less than limitRenew away.
const (
	limitAhead = 10 * time.Second
	limitRenew = 5 * time.Second
	// limitReserve is how far the IDs that are taken from the clock stay below the ID limit. This
	// leaves some IDs for keys whose IDs are already ahead of the clock.
	limitReserve = time.Second
	limitRetry   = time.Second // pause after a failed renewal

	// In a cluster, the ID limit stays closer to the current time. Whenever a key changes its
	// owner, the other nodes continue with IDs above this node's limit (see epoch.go). A limit far
	// in the future would move their IDs far ahead of the clock.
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
	store store.IDLimits // saves the ID limit; nil if the store cannot do that
	epoch *epochState    // nil if the store is not shared

	inCluster bool // other nodes assign message IDs, too
	// patterns holds the patterns that have subscribers. When no ID is left below the ID limit,
	// assignWithoutSubscribers uses it to check whether any subscriber would receive a message.
	patterns *patternSet

	// These fields control the ID limit, the highest ID that the node may assign. They are
	// durations, converted to differences of message IDs, and never change:
	//   - ahead: how far a new limit is ahead of the current time (limitAhead).
	//   - renewAt: how close the time may come to the limit before the limit is renewed
	//     (limitRenew).
	//   - reserve: how far IDs from the clock stay below the limit (limitReserve).
	//
	// A cluster node uses the clusterLimit constants instead.
	ahead, renewAt, reserve int64
	// timeout is the longest time that a background renewal of the ID limit may take, because
	// pushes may be waiting for the renewal. It never changes.
	timeout time.Duration

	lowerBound      atomic.Int64 // all newly assigned IDs are above this value
	lowerBoundSetAt atomic.Int64 // when lowerBound was last set, expressed as a message ID
	// lock for changing the ID limit; a Go channel, so that waiting can be canceled
	mu            chan struct{}
	limit         atomic.Int64  // the ID limit: the highest ID that the node may assign
	renewalFailed atomic.Bool   // the last attempt to raise the ID limit failed
	renew         chan struct{} // asks idClock.run to raise the ID limit; capacity 1
	log           *slog.Logger
}

// newClock returns a clock whose IDs begin above the ID limits that are saved in the store. It also
// saves this node's first limit.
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
			// A saved ID limit shows that an earlier process has used the store. An append of that
			// process may still be on its way to the store.
			k.noteAbandonedAppend()
		}
	}
	switch {
	case cfg.Owns == nil && k.epoch != nil:
		// Begin a new epoch (a numbered period of key ownership; see epoch.go). The store can then
		// recognize and refuse delayed appends that this node sent before it restarted.
		return k, k.leaveEpoch(ctx, 0)
	case cfg.Owns == nil:
		return k, k.renewLimit(ctx, 0)
	}
	// In a cluster, the node's first ID limit (the highest ID that it may assign) is the current
	// time. No margin is added, because other nodes start their IDs above this limit. IDs are still
	// available if the store becomes unreachable now: idAt then starts them k.reserve below the
	// limit.
	//
	// The error is ignored. If the limit cannot be saved now, the node saves a limit before it
	// assigns an ID.
	_ = k.raiseLimit(ctx, max(limit, message.IDAt(k.now())), 0, 0)
	return k, nil
}

// clusterUpperBound returns an upper bound for the message IDs that any node may have assigned,
// provided that its clock is close to this node's clock.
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

// isWithinLimit reports whether the ID limit (the highest ID that the node may assign) covers both
// the given ID and the IDs that the clock yields at the given time. If not, the limit must be
// raised before IDs are assigned.
func (k *idClock) isWithinLimit(now time.Time, id int64) bool {
	return id <= k.limit.Load() && !k.isLimitStale(now)
}

// isLimitStale reports whether the ID limit is so old that new IDs would fall behind the given
// time. This happens after a period without pushes. A caller that may block should then call
// ensureLimit before it assigns IDs. If the last attempt to raise the limit failed, the result is
// false, so that pushes do not wait for a failing store.
func (k *idClock) isLimitStale(now time.Time) bool {
	return !k.renewalFailed.Load() && message.IDAt(now) > k.limit.Load()-k.reserve
}

// renewLimit raises the ID limit well above both the current time and the given ID, unless the
// limit is high enough already.
func (k *idClock) renewLimit(ctx context.Context, id int64) error {
	return k.raiseLimit(ctx, max(message.IDAt(k.now()), k.lowerBound.Load(), id), k.renewAt, k.ahead)
}

// raiseLimit sets the ID limit, the highest ID that the node may assign, to least+ahead. It does
// nothing if the limit is already least+minMargin or higher.
func (k *idClock) raiseLimit(ctx context.Context, least, minMargin, ahead int64) error {
	if err := k.lock(ctx); err != nil {
		return err
	}
	defer k.unlock()
	if least <= k.limit.Load()-minMargin {
		return nil // another goroutine has raised the limit in the meantime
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

// storeLimit durably saves the given ID limit in the store, and then allows IDs up to that limit.
// The caller holds k.mu.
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

// idAt converts the given time to a message ID, but stays k.reserve below the ID limit (the highest
// ID that the node may assign). The IDs in between are left for keys whose IDs are ahead of the
// clock. If the store fails, the limit cannot be raised, and the result falls behind the clock.
// That is acceptable, because the order of IDs matters more than the accuracy of their time.
func (k *idClock) idAt(now time.Time) int64 {
	return max(k.idAboveLowerBound(now), min(message.IDAt(now), k.effectiveLimit()-k.reserve))
}

// isLagging reports whether new IDs are behind the given time, because the ID limit is too low.
func (k *idClock) isLagging(now time.Time) bool { return k.idAt(now) < message.IDAt(now) }

// raiseLowerBound ensures that all IDs assigned from now on are above lowerBound.
func (k *idClock) raiseLowerBound(lowerBound int64) {
	k.lowerBoundSetAt.Store(message.IDAt(k.now()))
	k.lowerBound.Store(max(k.lowerBound.Load(), lowerBound))
}

// idAboveLowerBound returns the lowest ID to assign while k.lowerBound, which all new IDs must
// exceed, is ahead of the clock. The result starts somewhat above k.lowerBound and rises slowly
// with the time, so that some IDs remain unused between consecutive messages.
//
// The unused IDs are needed if the node does not know whether a message M was stored. If M turns
// out to be stored, it can be emitted only if no higher ID has been emitted. So unstored messages
// that are pushed in the meantime get the unused IDs below the ID of M.
func (k *idClock) idAboveLowerBound(now time.Time) int64 {
	lowerBound := k.lowerBound.Load()
	if lowerBound == 0 {
		return 0
	}
	return lowerBound + min(max(message.IDAt(now)-k.lowerBoundSetAt.Load(), 0)/lowerBoundOffsetDivisor+minLowerBoundOffset, maxLowerBoundOffset)
}

// effectiveLimit returns the ID limit, or math.MaxInt64 if no limit has been saved in the store
// yet. Treating a missing limit as unlimited is safe, because the node saves a limit above the
// current time before it assigns its first ID.
func (k *idClock) effectiveLimit() int64 {
	return cmp.Or(k.limit.Load(), math.MaxInt64)
}

// highestAssigned returns an upper bound for the IDs that k has taken from the clock. Normally that
// is the current time as an ID, capped by the ID limit (the highest ID that the node may assign).
//
// After a restart or a change of epoch, however, IDs can be ahead of the time, because they start
// up to maxLowerBoundOffset above k.lowerBound. Until the clock has passed that range, the result
// is the ID limit.
func (k *idClock) highestAssigned() int64 {
	now := message.IDAt(k.now())
	if now < k.lowerBound.Load()+maxLowerBoundOffset {
		return k.effectiveLimit()
	}
	return min(now, k.effectiveLimit())
}

// nextID returns the ID to assign at the given time. The new ID is above the argument "last", which
// is the previous ID. ok is false if the new ID exceeds the ID limit.
func (k *idClock) nextID(now time.Time, last int64) (id int64, ok bool) {
	// The result of k.idAt is above k.lowerBound, so the new ID is above that bound, too.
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

// run raises the ID limit (the highest ID that the node may assign) on request, until ctx ends.
// Once a day, it also marks all channels as notClaimed, so that this node registers again in the
// store as the owner of their keys. The store would otherwise forget those registrations after a
// week.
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

// renewWithTimeout raises the ID limit. It gives up after k.timeout, because pushes may be waiting
// for the result.
func (k *idClock) renewWithTimeout(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	return k.renewLimit(ctx, 0)
}
