package channel

import (
	"slices"
	"strings"
)

// SubscribedAfter returns, in sorted order, up to limit keys that have subscribers on this node. It
// returns the lowest keys that begin with prefix and are greater than the argument after. It scans
// all channels, locking one bucket at a time.
func (h *Hub) SubscribedAfter(prefix, after string, limit int) (first []string) {
	last := "" // upper bound for the keys of the result; empty until one is known
	cut := func() {
		if slices.Sort(first); len(first) > limit {
			first = first[:limit]
			last = first[limit-1]
		}
	}
	for i := range h.table.buckets {
		b := &h.table.buckets[i]
		b.mu.Lock()
		for _, c := range b.channels {
			for ; c != nil; c = c.next {
				if strings.HasPrefix(c.key, prefix) && c.key > after && (last == "" || c.key < last) && c.own() > 0 {
					first = append(first, c.key)
				}
			}
		}
		b.mu.Unlock()
		if len(first) > 2*limit {
			cut()
		}
	}
	cut()
	return first
}
