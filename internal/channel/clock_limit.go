package channel

import (
	"cmp"
	"context"
	"math"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/store"
)

// The ID limit runs ahead of the clock, and is raised before the clock reaches it. On a single
// node, a limit that is saved at the time 0 goes through these stages:
//
//	0 s                 5 s                           9 s             10 s
//	├───────────────────┼─────────────────────────────┼───────────────┤ limit
//	  nothing happens     a push requests a renewal,    the reserve
//	                      and does not wait for it
//
// If the clock reaches the reserve, there are two cases:
//   - The node was idle, so that nothing requested a renewal. The limit is then called stale, and
//     the next push waits for a new one.
//   - The renewal has failed. Pushes then do not wait. Each takes the next free ID of the reserve.
const (
	limitAhead   = 10 * time.Second // from the clock to a new limit
	limitRenew   = 5 * time.Second  // from the first request for a renewal to the limit
	limitReserve = time.Second      // from the start of the reserve to the limit

	// While other processes use the store, the distances are shorter. In each new epoch, the IDs of
	// all nodes leap above this node's limit, which must not take them far into the future.
	clusterLimitAhead   = 2 * time.Second
	clusterLimitRenew   = time.Second
	clusterLimitReserve = 250 * time.Millisecond

	limitRetry = time.Second // the pause after a failed renewal
)

// limitMargins has the three distances that apply to a node, in the unit of IDs.
type limitMargins struct{ ahead, renewAt, reserve int64 }

func (k *idClock) margins() limitMargins {
	if k.hasOtherWriters() {
		return limitMargins{idsIn(clusterLimitAhead), idsIn(clusterLimitRenew), idsIn(clusterLimitReserve)}
	}
	return limitMargins{idsIn(limitAhead), idsIn(limitRenew), idsIn(limitReserve)}
}

// effectiveLimit returns the limit, or math.MaxInt64 if none is saved yet. In that case, the node
// saves a limit in the future before it assigns an ID.
func (k *idClock) effectiveLimit() int64 {
	return cmp.Or(k.limit.Load(), math.MaxInt64)
}

// isLimitStale reports whether a push at the time "now" should wait for a new limit.
func (k *idClock) isLimitStale(now time.Time) bool {
	if k.renewalFailed.Load() {
		return false
	}
	return message.IDAt(now) > k.limit.Load()-k.margins().reserve
}

// isWithinLimit reports whether the node can assign IDs up to id without waiting for a new limit.
func (k *idClock) isWithinLimit(now time.Time, id int64) bool {
	return id <= k.limit.Load() && !k.isLimitStale(now)
}

// ensureLimit renews the limit if that is needed to assign IDs up to id.
func (k *idClock) ensureLimit(ctx context.Context, id int64) error {
	if k.isWithinLimit(k.now(), id) {
		return nil
	}
	return k.renewLimit(ctx, id)
}

// requestRenewal asks the goroutine in idClock.run to call renewOrPause. It does not block.
func (k *idClock) requestRenewal() {
	select {
	case k.renew <- struct{}{}:
	default:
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

// renewWithTimeout renews the limit. It gives up after k.timeout, because pushes may be waiting.
func (k *idClock) renewWithTimeout(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	return k.renewLimit(ctx, 0)
}

// A renewal is a request for a higher limit. On a single node whose clock shows 100 s, it needs
// 105 s and saves 110 s, so that the requests of the next five seconds cause no write.
type renewal struct {
	needed int64 // nothing is saved if the present limit is at least this high
	limit  int64 // the new limit otherwise
}

// renewLimit raises the limit above both id and the clock, unless it is far enough above them.
func (k *idClock) renewLimit(ctx context.Context, id int64) error {
	return k.raiseLimit(ctx, k.renewalFor(id))
}

// renewalFor returns the renewal that allows IDs up to id, and those of the near future.
func (k *idClock) renewalFor(id int64) renewal {
	now := message.IDAt(k.now())
	used := max(k.lowerBound.Load(), id) // All new IDs are above lowerBound, so it counts as used.
	m := k.margins()
	if !k.hasOtherWriters() {
		highest := max(now, used)
		return renewal{needed: highest + m.renewAt, limit: highest + m.ahead}
	}

	// The next epoch begins above this limit. So an ID that is ahead of the clock gets only a small
	// margin, or each change of a key's owner would move all IDs further ahead:
	//
	//	        the higher of
	//	needed  now + 1 s    used + 35 ms, the range of new IDs after a leap
	//	limit   now + 2 s    used + 50 ms
	return renewal{
		needed: max(now+m.renewAt, used+maxLowerBoundOffset),
		limit:  max(now+m.ahead, used+idsIn(firstLimitMargin)),
	}
}

// saveFirstClusterLimit saves the first limit of a node in a cluster. That limit is not ahead of
// the clock, because other nodes may leap above it. If the store fails before the first renewal,
// the node can still assign the IDs of the reserve, which lies just below the limit.
func (k *idClock) saveFirstClusterLimit(ctx context.Context) {
	limit := max(k.lowerBound.Load(), message.IDAt(k.now()))
	// If the limit cannot be saved now, the node saves a limit before it assigns an ID.
	_ = k.raiseLimit(ctx, renewal{needed: limit, limit: limit})
}

// raiseLimit saves r.limit, unless the present limit already allows r.needed.
func (k *idClock) raiseLimit(ctx context.Context, r renewal) error {
	if err := k.lock(ctx); err != nil {
		return err
	}
	defer k.unlock()
	if r.needed <= k.limit.Load() {
		return nil // another goroutine has raised the limit in the meantime
	}
	err := k.storeLimit(ctx, r.limit)
	k.renewalFailed.Store(err != nil)
	return err
}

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

// lock acquires k.mu, which is a Go channel so that the wait can end with ctx.
func (k *idClock) lock(ctx context.Context) error {
	select {
	case k.mu <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (k *idClock) unlock() { <-k.mu }
