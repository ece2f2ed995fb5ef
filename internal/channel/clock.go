package channel

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// An idClock assigns message IDs. An ID is a timestamp, so IDs and times lie on one line. A new ID
// is normally the current time, but it must stay between two bounds:
//
//	──────┼───────────┼───────────┼───────────┼───────────┼──────> IDs
//	  lowerBound     now       renewAt     reserve      limit
//
// renewAt and reserve are distances below the limit (limitMargins). When the clock passes the
// first, a higher limit is requested. If none can be saved, IDs stop following the clock at the
// second.
//
// The limit is saved in the store before it is used (clock_limit.go). After a restart, the highest
// saved limit becomes the lower bound (clock_leap.go). New IDs are therefore higher than any ID
// that a client has seen, even if the system clock is wrong. While the clock is behind the lower
// bound, IDs creep forward just above that bound, by at most maxLowerBoundOffset.
type idClock struct {
	// These fields do not change once the hub is in use.
	now           func() time.Time
	node          string
	log           *slog.Logger
	store         store.IDLimits // nil if the store cannot save a limit
	timeout       time.Duration  // for a call of the store in the background
	epoch         *epochState    // nil unless the store is shared
	inCluster     bool           // see hasOtherWriters
	isOverlapping func() bool    // see Hub.WatchOverlap
	patterns      *patternSet    // see assignWithoutSubscribers
	// storeCreated is the result of store.Dated.Created at the node's start, or 0. A client that
	// resumes from a lower ID gets a gap notice.
	storeCreated int64

	// The lower bound; see clock_leap.go.
	lowerBound     atomic.Int64 // all new IDs are above it
	clockIDAtRaise atomic.Int64 // the time of the last call of raiseLowerBound, as an ID

	// lastPosition is the highest result of idAt that Hub.Position has used on a single node. It
	// keeps idAt from going back with the system clock. Position cannot raise lowerBound instead,
	// because IDs keep a distance from that bound, and each call would move them further ahead.
	lastPosition atomic.Int64
	// overlapEnd is an ID from just before the last call of Hub.ResyncAll, or 0. The messages of
	// earlier overlaps are below it, although the buckets do not know their IDs.
	overlapEnd atomic.Int64

	// The bound for chosen IDs; see clock_chosen.go.
	chosenStore   store.Items // nil unless this is a single node with a shared store
	highestChosen atomic.Int64
	savedChosen   int64 // owned by run while that is running

	// The ID limit; see clock_limit.go.
	mu            chan struct{} // held while the limit changes; a Go channel, so that a wait can end
	limit         atomic.Int64  // 0 until the first limit is saved
	renewalFailed atomic.Bool   // the last attempt to raise the limit failed
	renew         chan struct{} // asks run to raise the limit; capacity 1
}

// newClock returns a clock whose IDs begin above all ID limits in the store. It also saves this
// node's first limit.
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
			// An earlier process has used the store, and its appends may still be on their way.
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
		// In a new epoch, the store can refuse the delayed appends of the earlier process. No other
		// goroutine has k yet, so k.mu is not needed.
		return k, k.beginEpoch(ctx, 0)
	default:
		return k, k.renewLimit(ctx, 0)
	}
}

// hasOtherWriters reports whether other processes may assign IDs and store messages.
func (k *idClock) hasOtherWriters() bool { return k.inCluster || k.isOverlapping() }

// idAt returns the time "now" as an ID, moved between the bounds. It keeps a reserve below the
// limit. If the bounds leave no room, the lower one wins, and nextID checks the limit.
//
// While the store fails, the limit cannot be raised, so the result stands still and falls behind
// the clock. That is acceptable, because the order of IDs matters more than their time.
func (k *idClock) idAt(now time.Time) int64 {
	lowest := max(k.idAboveLowerBound(now), k.lastPosition.Load())
	highest := k.effectiveLimit() - k.margins().reserve // no bound until the first limit is saved
	return max(lowest, min(message.IDAt(now), highest))
}

// isLagging reports whether the limit keeps new IDs behind the time "now".
func (k *idClock) isLagging(now time.Time) bool { return k.idAt(now) < message.IDAt(now) }

// nextID returns the ID that follows the ID "last" at the time "now". ok is false if the new ID
// exceeds the limit. If the limit is near, nextID requests a higher one.
func (k *idClock) nextID(now time.Time, last int64) (id int64, ok bool) {
	id = alignID(max(k.idAt(now), last+message.IDStep))

	limit := k.limit.Load()
	if message.IDAt(now) > limit-k.margins().renewAt {
		k.requestRenewal()
	}
	return id, id <= limit
}

// highestAssigned returns an upper bound for the IDs that k has taken from the clock.
func (k *idClock) highestAssigned() int64 {
	now := message.IDAt(k.now())

	// Just after a leap, IDs are ahead of the clock, so that only the limit bounds them.
	if now < k.lowerBound.Load()+maxLowerBoundOffset {
		return k.effectiveLimit()
	}
	return min(max(now, k.lastPosition.Load()), k.effectiveLimit())
}

// clusterUpperBound returns an upper bound for the IDs that any process may have assigned, provided
// that its clock is close to this node's.
func (k *idClock) clusterUpperBound() int64 {
	ahead := limitAhead // The other process may have saved its limit while it was alone.
	if k.inCluster {
		ahead = clusterLimitAhead
	}

	// No ID from a clock exceeds the limit of its process, which is about "ahead" above that clock.
	// The same distance is added again as a margin.
	present := max(message.IDAt(k.now()), k.lowerBound.Load())
	return present + 2*idsIn(ahead)
}

// run does the clock's background work until ctx ends. It raises the limit on request, and then
// saves the bound for chosen IDs. Once a day, it makes the node renew its claims, because a shared
// store forgets them after a week.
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

// idsIn converts d to a difference of message IDs.
func idsIn(d time.Duration) int64 { return int64(d / message.IDTick) }

// alignID rounds id down to a multiple of message.IDStep.
func alignID(id int64) int64 { return id &^ (message.IDStep - 1) }
