package channel

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/store"
)

// Message IDs are timestamps, but they must also be above idClock.lowerBound. That bound can lie in
// the future, for example after a restart. Until the current time catches up, a new ID is the bound
// plus an offset. The offset starts at minLowerBoundOffset, grows by the elapsed time divided by
// lowerBoundOffsetDivisor, and stops at maxLowerBoundOffset. See idClock.idAboveLowerBound.
const (
	minLowerBoundOffset     = int64(5 * time.Millisecond / message.IDTick)
	lowerBoundOffsetDivisor = 64
	maxLowerBoundOffset     = int64(35 * time.Millisecond / message.IDTick)
)

// The ID limit is the highest message ID that the node may assign. IDs are based on the time, so
// the limit is also a point in time. A new limit is set to the current time plus limitAhead. The
// limit is renewed when it is less than limitRenew away.
//
// A subscriber without a position starts at an ID from the clock. After an instance of a deploy has
// started or returned, that ID can be about 15 seconds ahead of the IDs of another instance that it
// has not noticed, whose new messages then look older than the subscription. That is the exception
// in docs/reference/guarantees.md#an-instance-that-is-frozen-or-cut-off.
const (
	limitAhead = 10 * time.Second
	limitRenew = 5 * time.Second
	// limitReserve keeps some message IDs available while the ID limit (the highest ID that the
	// node may assign) cannot be raised. A new ID is normally the current time, but the time used
	// for IDs is never later than (limit - limitReserve). After that point, each new ID is just one
	// step above the previous ID, until the IDs reach the limit.
	limitReserve = time.Second
	limitRetry   = time.Second // pause after a failed attempt to raise the ID limit

	// While other processes use the store, the ID limit stays closer to the current time. IDs are
	// timestamps, and whenever a key changes its owner, the others continue with IDs above this
	// node's limit (see epoch.go). A limit far in the future would therefore move their IDs far into
	// the future, too.
	clusterLimitAhead   = 2 * time.Second
	clusterLimitRenew   = time.Second
	clusterLimitReserve = 250 * time.Millisecond
)

// An idClock assigns message IDs, which are based on the time. It assigns none above the ID limit,
// a value that it has written to the store beforehand. After a crash, it begins above that limit.
// New IDs are therefore higher than any ID that a client has seen, even if the system clock is
// wrong.
type idClock struct {
	now   func() time.Time
	node  string
	store store.IDLimits // saves the ID limit; nil if the store cannot do that
	epoch *epochState    // tracks key ownership in a shared store; nil for other stores

	// Rules about other processes ask hasOtherWriters, which combines these two fields.
	inCluster     bool
	isOverlapping func() bool // see Hub.WatchOverlap
	// patterns holds the key patterns that have subscribers. If the node runs out of message IDs,
	// assignWithoutSubscribers may reuse an ID, but only for a key that matches none of these
	// patterns.
	patterns *patternSet

	// timeout is how long a background attempt to raise the ID limit (the highest ID that the node
	// may assign) may take. Pushes may be waiting for that attempt. The field never changes.
	timeout time.Duration

	// storeCreated is the result of store.Dated.Created at the node's start, or 0. A client that
	// resumes from a lower ID gets a gap notice.
	storeCreated int64

	lowerBound atomic.Int64 // all newly assigned IDs are above this value
	// clockIDAtRaise is message.IDAt of the time at which raiseLowerBound was last called.
	clockIDAtRaise atomic.Int64
	// lastPosition is the highest result of idAt that Hub.Position has used on a single node. It
	// keeps idAt from going back with the system clock. Position cannot raise lowerBound instead,
	// because IDs keep a distance from that bound, and each call would move them further ahead.
	lastPosition atomic.Int64
	// overlapEnd is an ID from just before the last call of Hub.ResyncAll, or 0. The messages of
	// earlier overlaps are below it, although the buckets do not know their IDs.
	overlapEnd atomic.Int64

	// These fields keep the bound for chosen IDs; see clock_chosen.go.
	chosenStore   store.Items // nil unless this is a single node with a shared store
	highestChosen atomic.Int64
	savedChosen   int64 // owned by run while that is running

	// lock for changing the ID limit; a Go channel, so that waiting can be canceled
	mu            chan struct{}
	limit         atomic.Int64  // the ID limit: the highest ID that the node may assign
	renewalFailed atomic.Bool   // the last attempt to raise the ID limit failed
	renew         chan struct{} // asks idClock.run to raise the ID limit; capacity 1
	log           *slog.Logger
}

// newClock returns an idClock for this node. Each node saves an ID limit, the highest message ID
// that it may assign, in the store. The new clock's IDs begin above all limits found there.
// newClock also saves this node's first limit.
func newClock(ctx context.Context, cfg Config, shared store.Shared, patterns *patternSet) (*idClock, error) {
	k := &idClock{
		inCluster:     cfg.Owns != nil,
		isOverlapping: func() bool { return false },
		patterns:      patterns,
		now:           cfg.Now,
		node:          cfg.Node,
		mu:            make(chan struct{}, 1),
		renew:         make(chan struct{}, 1),
		log:           cfg.Log,
		timeout:       cfg.StoreTimeout,
		storeCreated:  store.Created(cfg.Store),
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

	if shared != nil {
		k.epoch = newEpochState(shared, cfg.StoreTimeout)
		if limit > 0 {
			// The store has a saved limit for message IDs, so an earlier process has used the
			// store. An append that this earlier process sent may still be on its way to the store.
			k.noteAbandonedAppend()
		}
	}

	switch {
	case k.inCluster:
		k.saveFirstClusterLimit(ctx)
		return k, nil
	case shared != nil:
		if err := k.loadChosen(ctx, shared); err != nil {
			return k, err
		}
		// Begin a new epoch (a numbered period of key ownership; see epoch.go). The store can then
		// recognize and refuse delayed appends that this node sent before it restarted.
		return k, k.leaveEpoch(ctx, 0)
	default:
		return k, k.renewLimit(ctx, 0)
	}
}

// saveFirstClusterLimit saves the current time as the first ID limit of a node in a cluster. Other
// nodes start their IDs above this limit, so a limit in the future would move their IDs into the
// future, too.
//
// A moment later the limit lies in the past, so the node must soon raise it. If the store is
// unreachable then, the node uses the IDs just below the limit; see idAt. This cannot repeat an ID
// from before a restart, because all new IDs are also above k.lowerBound, the highest limit of
// earlier processes.
func (k *idClock) saveFirstClusterLimit(ctx context.Context) {
	limit := max(k.lowerBound.Load(), message.IDAt(k.now()))
	// If the limit cannot be saved now, the node saves a limit before it assigns an ID.
	_ = k.raiseLimit(ctx, limit, limit)
}

// hasOtherWriters reports whether other processes may assign IDs and store messages.
func (k *idClock) hasOtherWriters() bool { return k.inCluster || k.isOverlapping() }

// limitMargins has limitAhead, limitRenew and limitReserve, or their counterparts for a cluster, in
// the unit of IDs.
type limitMargins struct{ ahead, renewAt, reserve int64 }

func (k *idClock) margins() limitMargins {
	if k.hasOtherWriters() {
		return limitMargins{idsIn(clusterLimitAhead), idsIn(clusterLimitRenew), idsIn(clusterLimitReserve)}
	}
	return limitMargins{idsIn(limitAhead), idsIn(limitRenew), idsIn(limitReserve)}
}

// clusterUpperBound returns an upper bound for the message IDs that any node may have assigned,
// provided that its clock is close to this node's clock.
func (k *idClock) clusterUpperBound() int64 {
	ahead := limitAhead // The other process may have saved its limit while it was alone.
	if k.inCluster {
		ahead = clusterLimitAhead
	}
	return max(message.IDAt(k.now()), k.lowerBound.Load()) + 2*idsIn(ahead)
}

// ensureLimit raises the ID limit (the highest ID that the node may assign) if necessary, so that
// the given ID may be assigned. This is needed, for example, when this node takes over a key whose
// previous owner has assigned IDs above this node's limit.
func (k *idClock) ensureLimit(ctx context.Context, id int64) error {
	if k.isWithinLimit(k.now(), id) {
		return nil
	}
	return k.renewLimit(ctx, id)
}

// isWithinLimit reports whether the node can go on without raising its ID limit (the highest ID
// that it may assign). Two conditions must hold:
//   - The given ID does not exceed the limit.
//   - The limit is not stale. IDs are timestamps, so the limit must also stay ahead of the current
//     time; see isLimitStale.
func (k *idClock) isWithinLimit(now time.Time, id int64) bool {
	return id <= k.limit.Load() && !k.isLimitStale(now)
}

// isLimitStale reports whether the ID limit (the highest ID that the node may assign) is too low
// for new IDs, which are timestamps, to keep up with the time "now". This happens after a period
// without pushes, because only pushes cause the limit to be raised. If the result is true, a caller
// that is allowed to block should call ensureLimit before it assigns IDs.
//
// If the last attempt to raise the limit failed, the result is false, so that pushes do not wait
// for a failing store.
func (k *idClock) isLimitStale(now time.Time) bool {
	return !k.renewalFailed.Load() && message.IDAt(now) > k.limit.Load()-k.margins().reserve
}

// renewLimit raises the ID limit (the highest ID that the node may assign) above both the given
// ID and the ID for the current time, unless the limit is high enough already.
func (k *idClock) renewLimit(ctx context.Context, id int64) error {
	now := message.IDAt(k.now())
	used := max(k.lowerBound.Load(), id)
	m := k.margins()
	if !k.hasOtherWriters() {
		highest := max(now, used)
		return k.raiseLimit(ctx, highest+m.renewAt, highest+m.ahead)
	}

	// The next epoch begins above this limit. If the whole margin were added to an ID that is ahead
	// of the clock, each change of a key's owner would move all IDs further into the future.
	needed := max(now+m.renewAt, used+maxLowerBoundOffset)
	limit := max(now+m.ahead, used+idsIn(firstLimitMargin))
	return k.raiseLimit(ctx, needed, limit)
}

// raiseLimit sets the ID limit, the highest ID that the node may assign, to the given limit. It
// does nothing if the present limit already allows the ID "needed".
func (k *idClock) raiseLimit(ctx context.Context, needed, limit int64) error {
	if err := k.lock(ctx); err != nil {
		return err
	}
	defer k.unlock()
	if needed <= k.limit.Load() {
		return nil // another goroutine has raised the limit in the meantime
	}
	err := k.storeLimit(ctx, limit)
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

// idAt converts the given time to a message ID, which is a timestamp. The time used is at most
// (limit - reserve), where limit is the highest ID that the node may assign. This leaves some IDs
// for further messages, each of which needs a higher ID than the previous message of its key.
//
// While the store fails, the limit cannot be raised, so the result stops increasing and lies in the
// past. That is acceptable, because the order of IDs matters more than the accuracy of their time.
func (k *idClock) idAt(now time.Time) int64 {
	lowest := max(k.idAboveLowerBound(now), k.lastPosition.Load())
	fromClock := min(message.IDAt(now), k.effectiveLimit()-k.margins().reserve)
	return max(lowest, fromClock)
}

// isLagging reports whether new message IDs, which are timestamps, would be earlier than the given
// time because the ID limit (the highest ID that the node may assign) is too low.
func (k *idClock) isLagging(now time.Time) bool { return k.idAt(now) < message.IDAt(now) }

// raiseLowerBound ensures that all IDs assigned from now on are above lowerBound.
func (k *idClock) raiseLowerBound(lowerBound int64) {
	k.clockIDAtRaise.Store(message.IDAt(k.now()))
	k.lowerBound.Store(max(k.lowerBound.Load(), lowerBound))
}

// idAboveLowerBound returns the ID that idAt uses in place of the current time while k.lowerBound
// lies in the future. (IDs are timestamps, but must exceed that bound.) The result starts somewhat
// above the bound and increases slowly, so that some IDs remain unused between consecutive
// messages.
//
// assignBelow takes its IDs from these gaps. It needs them when a message must be sent to
// subscribers ahead of an earlier message that may or may not be stored. Subscribers get messages
// in ID order, so the message that is sent first needs the lower ID.
func (k *idClock) idAboveLowerBound(now time.Time) int64 {
	lowerBound := k.lowerBound.Load()
	if lowerBound == 0 {
		return 0
	}
	elapsed := max(message.IDAt(now)-k.clockIDAtRaise.Load(), 0)
	offset := minLowerBoundOffset + elapsed/lowerBoundOffsetDivisor
	return lowerBound + min(offset, maxLowerBoundOffset)
}

// effectiveLimit returns the ID limit (the highest ID that the node may assign), or math.MaxInt64
// if the node has not saved a limit in the store yet. Callers use the result to cap IDs, which are
// timestamps of the current time. No cap is needed without a limit: before the node assigns its
// first ID, it saves a limit that lies in the future.
func (k *idClock) effectiveLimit() int64 {
	return cmp.Or(k.limit.Load(), math.MaxInt64)
}

// highestAssigned returns an upper bound for the message IDs that k has derived from the time. IDs
// are timestamps, so the result is normally the current time, capped by the ID limit (the highest
// ID that the node may assign).
//
// After a restart or a change of key ownership, however, k.lowerBound can lie in the future. New
// IDs exceed that bound by as much as maxLowerBoundOffset, so they can lie in the future, too. The
// result is therefore the ID limit itself until the current time reaches k.lowerBound +
// maxLowerBoundOffset.
func (k *idClock) highestAssigned() int64 {
	now := message.IDAt(k.now())
	if now < k.lowerBound.Load()+maxLowerBoundOffset {
		return k.effectiveLimit()
	}
	return min(max(now, k.lastPosition.Load()), k.effectiveLimit())
}

// nextID returns the ID to assign at the given time. The new ID is above the argument "last", which
// is the previous ID. ok is false if the new ID exceeds the ID limit.
func (k *idClock) nextID(now time.Time, last int64) (id int64, ok bool) {
	// The result of k.idAt is above k.lowerBound, so the new ID is above that bound, too.
	id = alignID(max(k.idAt(now), last+message.IDStep))
	limit := k.limit.Load()
	if message.IDAt(now) > limit-k.margins().renewAt {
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

// run raises the ID limit whenever requestRenewal asks for it, until ctx ends. After each attempt,
// it also saves the bound for chosen IDs.
//
// run also has a daily task. A shared store records which node owns each key, but forgets the
// record after a week. So once a day, run sets the notClaimed bit in all channels, which makes this
// node register again as a key's owner when a push needs that.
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
		case <-k.renew:
			k.renewOrPause(ctx)
			k.saveChosen(ctx)
		}
	}
}

// renewOrPause raises the ID limit. If that fails, it logs the error and waits for limitRetry.
func (k *idClock) renewOrPause(ctx context.Context) {
	err := k.renewWithTimeout(ctx)
	isStopping := ctx.Err() != nil
	if err != nil && !isStopping {
		k.log.Warn("mid limit not renewed: message ids fall behind the clock until the store works", "err", err)
		sleep.For(ctx, limitRetry)
	}
}

// renewWithTimeout raises the ID limit (the highest ID that the node may assign). It gives up after
// k.timeout, because pushes may be waiting for the new limit.
func (k *idClock) renewWithTimeout(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	return k.renewLimit(ctx, 0)
}
