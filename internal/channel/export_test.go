package channel

import "time"

// SetEpochInterval sets the minimum time between the starts of two epochs of this node, which is
// otherwise a fraction of StoreTimeout. It lets keys change their owner quickly in tests that have
// a long StoreTimeout. It must be called before the hub is used.
func (h *Hub) SetEpochInterval(d time.Duration) {
	if e := h.clock.epoch; e != nil {
		e.minInterval = d
	}
}

// LockOtherBucket locks a bucket that does not contain the given key. A test cannot choose such a
// bucket by the name of another key, because each hub hashes keys with its own random seed.
func (h *Hub) LockOtherBucket(key string) (unlock func()) {
	b := h.table.bucketOf(^h.table.hash(key))
	b.mu.Lock()
	return b.mu.Unlock
}

// IsChangingEpoch reports whether the hub has left one epoch and not yet entered the next.
func (h *Hub) IsChangingEpoch() bool { return h.clock.isChangingEpoch() }

// CountMissing returns how many messages the safety net has noted as missing from their channels.
func (h *Hub) CountMissing() int {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return len(h.net.missing)
}
