package channel

import (
	"cmp"
	"slices"
	"time"
)

// Each bucket counts the pushes to a few of its busiest keys, under the lock that a push holds
// anyway. Counting thus costs a push about one cache line, and the memory does not depend on the
// number of keys.

const (
	// busySlots is the number of keys whose pushes a bucket counts. With 256 buckets, this is
	// enough to count nearly all of the node's 1,000 busiest keys.
	busySlots = 8
	// busyHalfLife is the interval at which the counts are halved, so that old pushes lose weight.
	busyHalfLife = 10 * time.Second
	// onePush is the amount that one push adds to a count. It is above 1 so that a single push is
	// still visible after several halvings.
	onePush = 1 << 8
)

// pushCounts counts the pushes to the busiest keys of a bucket.
type pushCounts struct {
	hashes    [busySlots]uint64 // hash of the key in each slot
	pushes    [busySlots]uint64
	keys      [busySlots]string // key in each slot; empty if the slot is free
	lastDecay int64             // time of the last halving, in units of busyHalfLife since 1970
}

// count records a push to key, whose hash is keySum. If the key has no counter slot, one push is
// subtracted from the count of the least busy key instead. Once that count is below one push, the
// new key takes over the slot. A key with frequent pushes thus gets a slot regardless of the other
// traffic.
func (b *pushCounts) count(keySum uint64, key string, now time.Time) {
	b.decay(now)
	least := 0
	for i := range b.hashes {
		if b.hashes[i] == keySum {
			b.pushes[i] += onePush
			return
		}
		if b.pushes[i] < b.pushes[least] {
			least = i
		}
	}
	if b.pushes[least] >= onePush {
		b.pushes[least] -= onePush
		return
	}
	b.hashes[least], b.pushes[least], b.keys[least] = keySum, onePush, key
}

// decay halves all counts once for each busyHalfLife interval that has begun since the last
// halving.
func (b *pushCounts) decay(now time.Time) {
	period := now.UnixNano() / int64(busyHalfLife)
	if period <= b.lastDecay {
		return
	}
	for i := range b.pushes {
		if b.pushes[i] >>= uint64(period - b.lastDecay); b.pushes[i] == 0 {
			b.hashes[i], b.keys[i] = 0, ""
		}
	}
	b.lastDecay = period
}

// BusyKey is a key and its rate in pushes per second. A push is counted only on the node that
// assigns its message ID.
type BusyKey struct {
	Key  string
	Rate float64
}

// Busiest returns at most limit keys, sorted by descending push rate. The hub tracks about 2,000
// keys.
func (h *Hub) Busiest(limit int) (all []BusyKey) {
	// Convert counts to rates. A key with a steady rate of r pushes per second has counted
	// r*busyHalfLife pushes just after a halving, and r more for each second since then.
	now := h.clock.now()
	since := time.Duration(now.UnixNano()) % busyHalfLife
	perPush := 1 / (onePush * (busyHalfLife + since).Seconds())
	for i := range h.table.buckets {
		b := &h.table.buckets[i]
		b.mu.Lock()
		b.pushCounts.decay(now)
		for at, key := range b.pushCounts.keys {
			if key != "" {
				all = append(all, BusyKey{key, float64(b.pushCounts.pushes[at]) * perPush})
			}
		}
		b.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b BusyKey) int { return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(a.Key, b.Key)) })
	return all[:min(len(all), limit)]
}
