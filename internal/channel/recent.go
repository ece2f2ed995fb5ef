package channel

import (
	"sync"
	"time"
)

// recent is the set of keys that this node has recently appended to as their owner. Such a key may
// already have had a new owner without this node knowing. Reown then reports the key, so that the
// new owner reads the store. The channels cannot provide this list, because they may have been
// dropped by then.
type recent struct {
	mu     sync.Mutex
	keys   map[string]struct{} // keys of the current period; guarded by mu
	before map[string]struct{} // keys of the previous period
	since  time.Time           // when the period began
}

const (
	recentPeriod = 15 * time.Second
	// recentKeys is the maximum number of keys recorded per period. If a key is not recorded, its
	// new owner finds a missed message only at the next push.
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
