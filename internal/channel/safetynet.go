package channel

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

// A channel learns of a stored message from its own append, from the feed, or from a notification.
// If all of these fail, the message would wait for the key's next push. The safety net limits that
// wait, whatever its cause. It compares the last IDs of channels with the store:
//
//	a resume has read the store ──────────────┐
//	a blocking read has trusted the channel ──┤  the store      the channel is still
//	an append has an unknown outcome ─────────┼─ is ahead ───>  behind after a delay ──> Resync
//	the scan has reached the key ─────────────┘
//
// The scan passes over the keys with listeners, a few hundred per step. It covers only the keys
// that this node owns, so that a cluster checks each key once. The relays get the repaired messages
// through their feeds.
//
// The scan runs only while a message may enter the store unnoticed, and for one pass more. That is
// so until maxAppendDelay after any of these (keyScan.neededUntil):
//   - This node has started on a shared store that an earlier process has used.
//   - Another process uses the store.
//   - Too many keys have an append with an unknown outcome to list them all.

const (
	netInterval = time.Second // the pause between two steps of the safety net
	// repairDelay is how long a channel may be behind the store. That is normal while the answer to
	// an append or a message of the feed is on its way. A relay that read the store at once would
	// also skip the unstored messages that are on their way.
	repairDelay = 2 * time.Second
	// clusterChecks is how many keys all nodes together check per step, apart from those that
	// CheckSoon has requested.
	clusterChecks = 500
	// maxNetKeys limits each map of the safety net. Further keys are left to the scan.
	maxNetKeys = 1 << 16
)

// A safetyNet finds and repairs channels that have missed a stored message.
type safetyNet struct {
	isRunning atomic.Bool // nothing is recorded unless the net runs
	unknown   unknownKeys

	mu        sync.Mutex             // guards the following fields
	missing   map[storedID]time.Time // messages that channels lacked, and when that was noticed
	requested map[string]bool        // the keys that CheckSoon has recorded in this step
	loaded    map[string]bool        // the keys that Load has read in this step
}

// storedID identifies a stored message.
type storedID struct {
	key string
	id  int64
}

// RunSafetyNet delivers the stored messages that channels have missed, until ctx ends. The function
// countNodes returns how many running processes use the store, including this one.
func (h *Hub) RunSafetyNet(ctx context.Context, countNodes func() int) {
	n := &h.net
	n.isRunning.Store(true)
	defer n.isRunning.Store(false)

	scan := keyScan{endedAt: time.Now()}
	mayGetOldAppends := h.clock.epoch != nil && h.clock.epoch.abandonedUntil.Load() > 0
	if mayGetOldAppends {
		// Any key may still get an append of the previous process.
		scan.neededUntil = time.Now().Add(maxAppendDelay)
	}
	for sleep.For(ctx, sleep.Aligned(netInterval)) == nil {
		n.repairOverdue(h)

		keys := n.dueKeys(h, &scan, countNodes())
		// The store reports its own failures, and the next pass reads the failed keys again.
		_ = h.readInfos(ctx, keys, func(key string, info store.Info) {
			n.compare(h, key, info.Last, info.Since)
		})
	}
}

// dueKeys returns the keys that this step compares with the store. "nodes" is the number of
// processes that use the store.
func (n *safetyNet) dueKeys(h *Hub, scan *keyScan, nodes int) []string {
	hasOverflowed := n.unknown.hasOverflowed.Swap(false)
	isStoreInOtherUse := nodes > 1 || h.clock.isOverlapping()
	if isStoreInOtherUse || hasOverflowed {
		scan.neededUntil = time.Now().Add(maxAppendDelay)
	}

	// The keys of CheckSoon need a check only if a message may enter the store unnoticed.
	requested := n.takeRequested()
	if !scan.isNeeded() {
		requested = nil
	}

	// Keys with an unknown outcome get up to half of this node's share, and the scan gets the rest.
	const minBudget = 2 // one key of each kind
	budget := max(clusterChecks/nodes, minBudget)
	unknown := n.unknown.next(h, budget/2)
	return slices.Concat(requested, unknown, scan.next(h, budget-len(unknown)))
}

// CheckSoon makes the safety net compare key with the store. Call it if a client waits for messages
// after the last ID that Follow has returned, without a read of the store. It does not block.
func (h *Hub) CheckSoon(key string) {
	n := &h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isRunning.Load() && !n.loaded[key] && len(n.requested) < maxNetKeys {
		n.requested = with(n.requested, key, true)
	}
}

// noteLoaded records that the channel of key has just got its last ID from the store, so that
// CheckSoon need not read that ID again.
func (n *safetyNet) noteLoaded(key string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isRunning.Load() && len(n.loaded) < maxNetKeys {
		n.loaded = with(n.loaded, key, true)
	}
}

// takeRequested removes and returns the keys that CheckSoon has recorded. It also forgets the keys
// that noteLoaded has recorded.
func (n *safetyNet) takeRequested() []string {
	n.mu.Lock()
	requested := n.requested
	n.requested, n.loaded = nil, nil
	n.mu.Unlock()
	return slices.Collect(maps.Keys(requested))
}

// compare adds the last message of key to n.missing if its channel has not emitted that message.
// The arguments "last" and "since" are the fields of a store.Info.
func (n *safetyNet) compare(h *Hub, key string, last, since int64) {
	// After a loss, the store reports the ID of the loss as the last ID of every older key. That is
	// no message, and a repair would disconnect all subscribers of the cluster.
	isIDOfLoss := last == since
	if !n.isRunning.Load() || isIDOfLoss {
		return
	}
	if h.reconcileLast(key, last) == caughtUp {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	m := storedID{key, last}
	if _, isKnown := n.missing[m]; !isKnown && len(n.missing) < maxNetKeys {
		n.missing = with(n.missing, m, time.Now())
	}
}

// repairOverdue repairs the channels that have lacked a message for repairDelay.
func (n *safetyNet) repairOverdue(h *Hub) {
	n.mu.Lock()
	missing := n.missing
	n.missing = nil
	n.mu.Unlock()

	for m, noticedAt := range missing {
		if time.Since(noticedAt) >= repairDelay {
			isDone := n.repair(h, m)
			if isDone {
				continue
			}
		}

		// Keep the message for the next step.
		n.mu.Lock()
		n.missing = with(n.missing, m, noticedAt)
		n.mu.Unlock()
	}
}

// repair makes a channel read the store if it still lacks m. It returns false if the caller must
// try again later, because the channel is waiting for the store and may yet find m itself.
func (n *safetyNet) repair(h *Hub, m storedID) (done bool) {
	at := h.table.lock(m.key)
	c := at.channel
	if !c.lacks(m.id) {
		at.bucket.mu.Unlock()
		return true
	}
	isBusy := c.state.hasAny(scheduled | needsSync)
	hasListeners := c.listeners() > 0
	at.bucket.mu.Unlock()
	if isBusy {
		return false
	}

	if hasListeners {
		h.Stats.Repairs.Add(1)
	}
	h.Resync(m.key)
	return true
}

// with sets an entry of m, which may be nil, and returns the map.
func with[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	if m == nil {
		m = map[K]V{}
	}
	m[key] = value
	return m
}
