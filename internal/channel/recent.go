package channel

import (
	"sync"
	"time"
)

// recent is the set of keys that this node has recently appended to as their owner. The node may
// have lost such a key before it learned of the change, and the channel may have been forgotten by
// then.
type recent struct {
	mu     sync.Mutex
	keys   map[string]struct{} // keys of the current period; guarded by mu
	before map[string]struct{} // keys of the previous period
	since  time.Time           // when the period began
}

const (
	recentPeriod = 15 * time.Second
	// recentKeys is the most keys per period. For further keys, the new owner finds a missed
	// message only at the next push.
	recentKeys = 1 << 16
)

// add records an append to key.
func (r *recent) add(key string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.since) > recentPeriod {
		r.before, r.keys, r.since = r.keys, map[string]struct{}{}, now
	}
	if len(r.keys) < recentKeys {
		r.keys[key] = struct{}{}
	}
}

// take removes and returns the keys of both periods that another node owns now.
func (r *recent) take(elsewhere func(key string) bool) (left []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, keys := range []map[string]struct{}{r.before, r.keys} {
		for key := range keys {
			if elsewhere(key) {
				left = append(left, key)
				delete(keys, key)
			}
		}
	}
	return left
}
