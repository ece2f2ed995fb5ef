package channel

import (
	"sync"
	"time"
)

// recentKeys is the set of keys to which this node has recently appended messages as their owner.
// The node may learn only after an append that the key had already moved to another node. The new
// owner may then be unaware of the appended messages. So Hub.UpdateOwnership checks which of these
// keys have moved, and their new owners are told to read the store. The set is kept apart from the
// keys' channels, because an unused channel may be removed before UpdateOwnership runs.
type recentKeys struct {
	mu       sync.Mutex
	keys     map[string]struct{} // keys appended to in the current recentPeriod; guarded by mu
	previous map[string]struct{} // keys appended to in the previous recentPeriod
	since    time.Time           // when the current period began
}

const (
	recentPeriod = 15 * time.Second
	// maxRecentKeys is the maximum number of keys recorded per recentPeriod. Further keys are not
	// recorded. If an unrecorded key moves to another node, the new owner is not told to read the
	// store. Until the key's next push, the new owner is then unaware of this node's latest
	// messages.
	maxRecentKeys = 1 << 16
)

// add records an append to key.
func (r *recentKeys) add(key string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.since) > recentPeriod {
		r.previous, r.keys, r.since = r.keys, map[string]struct{}{}, now
	}
	if len(r.keys) < maxRecentKeys {
		r.keys[key] = struct{}{}
	}
}

// take removes and returns all recorded keys that another node owns now.
func (r *recentKeys) take(isRemote func(key string) bool) (movedKeys []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, keys := range []map[string]struct{}{r.previous, r.keys} {
		for key := range keys {
			if isRemote(key) {
				movedKeys = append(movedKeys, key)
				delete(keys, key)
			}
		}
	}
	return movedKeys
}
