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
