package channel

import (
	"slices"
	"strings"
)

// SubscribedAfter returns, in sorted order, up to limit keys that have subscribers on this node. It
// returns the lowest keys that begin with prefix and are greater than the argument after. It scans
// all channels, locking one bucket at a time.
func (h *Hub) SubscribedAfter(prefix, after string, limit int) (keys []string) {
	last := "" // upper bound for the keys of the result; empty until one is known
	truncate := func() {
		if slices.Sort(keys); len(keys) > limit {
			keys = keys[:limit]
			last = keys[limit-1]
		}
	}
	for i := range h.table.buckets {
		b := &h.table.buckets[i]
		b.mu.Lock()
		for _, c := range b.channels {
			for ; c != nil; c = c.next {
				if strings.HasPrefix(c.key, prefix) && c.key > after && (last == "" || c.key < last) && c.localSubscribers() > 0 {
					keys = append(keys, c.key)
				}
			}
		}
		b.mu.Unlock()
		if len(keys) > 2*limit {
			truncate()
		}
	}
	truncate()
	return keys
}
