package channel

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// To check a key, the safety net compares its last ID in the store with that of its channel. This
// file has two sources of keys to check: a slow scan of all keys (keyScan), and a frequent pass
// over the few keys whose appends may still arrive (unknownKeys). Each step takes some keys from
// next.

const (
	scanPause    = 5 * time.Minute // the pause between two passes over all keys
	unknownPause = 5 * time.Second // the interval between passes over keys with an unknown outcome
)

// A keyScan passes over the keys that this node owns and that have listeners. It takes one bucket
// at a time, so that it needs no memory for each key.
type keyScan struct {
	// neededUntil is the time until which a message may enter the store without this node's
	// knowledge. The last pass begins after that time.
	neededUntil      time.Time
	beganAt, endedAt time.Time // of the latest pass
	buckets          []bucket  // the buckets that the pass has not reached
	keys             []string  // keys of the buckets that it has reached, which next has yet to return
}

func (s *keyScan) isNeeded() bool { return s.beganAt.Before(s.neededUntil) }

// next returns up to limit keys that are due for a check.
func (s *keyScan) next(h *Hub, limit int) []string {
	isBetweenPasses := len(s.buckets) == 0 && len(s.keys) == 0
	if isBetweenPasses {
		if !s.isNeeded() || time.Since(s.endedAt) < scanPause {
			return nil
		}
		s.buckets = h.table.buckets
		s.beganAt = time.Now()
	}

	for len(s.keys) < limit && len(s.buckets) > 0 {
		keys := s.buckets[0].appendKeys(nil, (*Channel).listeners)
		s.keys = append(s.keys, slices.DeleteFunc(keys, h.isRemote)...)
		s.buckets = s.buckets[1:]
	}
	s.endedAt = time.Now() // This may be the last step of the pass.
	return takeFirst(&s.keys, limit)
}

// unknownKeys holds the keys for which an append with an unknown outcome may still reach the store.
// A channel resolves such an append itself only while it has listeners and owns the key.
type unknownKeys struct {
	hasOverflowed atomic.Bool // a key was left out because of maxNetKeys

	mu       sync.Mutex           // may be locked while a bucket is locked
	failedAt map[string]time.Time // the time of each key's last such append; guarded by mu

	// Only next uses these fields.
	beganAt time.Time // of the latest pass
	keys    []string  // the remaining keys of that pass
}

// noteUnknown records that an append to key has an unknown outcome. The caller holds the bucket's
// lock.
func (n *safetyNet) noteUnknown(key string) {
	if !n.isRunning.Load() {
		return
	}

	u := &n.unknown
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.failedAt) < maxNetKeys {
		u.failedAt = with(u.failedAt, key, time.Now())
	} else {
		u.hasOverflowed.Store(true)
	}
}

// next returns up to limit keys that are due for a check.
func (u *unknownKeys) next(h *Hub, limit int) []string {
	if len(u.keys) == 0 && time.Since(u.beganAt) >= unknownPause {
		u.beginPass(h)
	}
	return takeFirst(&u.keys, limit)
}

// beginPass fills u.keys with the keys that need a check.
func (u *unknownKeys) beginPass(h *Hub) {
	u.mu.Lock()
	keys := slices.Collect(maps.Keys(u.failedAt))
	u.mu.Unlock()

	// A key is kept while its append hangs, or while its last check would probably fail.
	mayExpire := len(keys) > 0 && h.appender.abandoned.Load() == 0 && h.reader.isStoreHealthy()
	for _, key := range keys {
		needsCheck := u.review(h, key, mayExpire)
		if needsCheck {
			u.keys = append(u.keys, key)
		}
	}
	u.beganAt = time.Now()
}

// review forgets key if no later pass needs it, and reports whether this pass must check it.
// mayExpire allows it to forget a key merely because maxAppendDelay has passed. Such a key
// still gets its last check in this pass.
func (u *unknownKeys) review(h *Hub, key string, mayExpire bool) (needsCheck bool) {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	u.mu.Lock()
	defer u.mu.Unlock()

	// A channel that can assign IDs has claimed the key again, so a shared store refuses the append.
	c := at.channel
	isResolved := h.shared != nil && c != nil && c.state.canAssignIDs()
	hasExpired := mayExpire && time.Since(u.failedAt[key]) > maxAppendDelay
	if isResolved || hasExpired {
		delete(u.failedAt, key)
	}
	if isResolved || c == nil {
		return false
	}

	// Listeners would miss a late message, and a channel that counts as up to date would not look
	// for it. Any other channel reads the store anyway before its next use.
	return c.listeners() > 0 || c.state.isUpToDate()
}

// takeFirst removes and returns up to n keys from the front of a queue.
func takeFirst(queue *[]string, n int) []string {
	keys := *queue
	if len(keys) <= n {
		*queue = nil
		return keys
	}
	*queue = keys[n:]
	return keys[:n]
}
