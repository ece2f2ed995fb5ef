package channel

import (
	"cmp"
	"slices"
	"time"
)

// Each bucket of the channel table counts the pushes to a few of its busiest keys. The counts are
// guarded by the bucket's lock, which a push holds anyway. Counting a push thus touches only about
// one cache line, and the memory use does not depend on the number of keys.

const (
	// busySlots is the number of keys whose pushes a bucket counts. With 256 buckets, this is
	// enough to count nearly all of the node's 1,000 busiest keys.
	busySlots = 8
	// busyHalfLife is the interval at which the counts are halved, so that old pushes lose weight.
	busyHalfLife = 10 * time.Second
	// onePush is the amount that one push adds to a key's count. Counts are integers that are
	// halved periodically, so with an amount of 1, a single push would vanish at the first halving.
	onePush = 1 << 8
)

// pushCounts counts the pushes to the busiest keys of a bucket.
type pushCounts struct {
	hashes    [busySlots]uint64 // hash of the key in each slot
	pushes    [busySlots]uint64
	keys      [busySlots]string // key in each slot; empty if the slot is free
	lastDecay int64             // when the counts were last halved, as Unix time / busyHalfLife
}

// count records a push to key, whose hash is keySum. Only a few keys have a counter. Counters are
// halved periodically, so a counter can hold a fraction of a push (see onePush).
//
// If this key has no counter, it competes for the lowest one. It takes over that counter if the
// counter holds less than one whole push, and otherwise lowers the counter by one push. Rarely used
// keys thus lose their counters to keys with frequent pushes.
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
		b.pushes[i] >>= uint64(period - b.lastDecay)
		if b.pushes[i] == 0 {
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

// Busiest returns the keys with the highest push rates, in descending order of rate. The argument
// "limit" is the maximum number of keys to return. The hub tracks about 2,000 keys.
func (h *Hub) Busiest(limit int) (all []BusyKey) {
	now := h.clock.now()
	perPush := ratePerCount(now)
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

// PushRate returns the rate that Busiest reports for key, or 0 if the hub does not track the key.
func (h *Hub) PushRate(key string) float64 {
	now := h.clock.now()
	b := h.table.lock(key).bucket
	defer b.mu.Unlock()
	b.pushCounts.decay(now)
	at := slices.Index(b.pushCounts.keys[:], key)
	if at < 0 {
		return 0
	}
	return float64(b.pushCounts.pushes[at]) * ratePerCount(now)
}

// ratePerCount returns the factor that converts a count to pushes per second.
//
// Counts are halved every busyHalfLife. With a steady rate of r pushes per second, a count thus
// settles at 2*r*busyHalfLife just before a halving, and r*busyHalfLife just after it. It then
// grows by r per second. So the rate is the count divided by the sum of busyHalfLife and the time
// since the last halving.
func ratePerCount(now time.Time) float64 {
	since := time.Duration(now.UnixNano()) % busyHalfLife
	return 1 / (onePush * (busyHalfLife + since).Seconds())
}
