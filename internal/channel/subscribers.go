package channel

import (
	"context"
	"slices"
	"strings"

	"gopush/internal/message"
)

// Subscribers returns how many connections are subscribed to key.
func (h *Hub) Subscribers(key string) int {
	subscribers, _ := h.CountListeners(key)
	return subscribers
}

// LocalSubscribers returns how many connections of this node subscribe to key.
func (h *Hub) LocalSubscribers(key string) int {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	if c := at.channel; c != nil {
		return c.localSubscribers()
	}
	return 0
}

// CountListeners returns two counts for key. "subscribers" includes the subscribers on other nodes,
// as reported by SetRemoteSubscribers. "listeners" is that number plus all other users of the key's
// channel: blocking reads (XREAD BLOCK), other nodes that receive the key's messages, and reads of
// the store that are in progress (see table.pin).
func (h *Hub) CountListeners(key string) (subscribers, listeners int) {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	if c := at.channel; c != nil {
		return c.allSubscribers(), c.listeners()
	}
	return 0, 0
}

// Subscribed returns the keys that match pattern and have subscribers, in no particular order. The
// argument "limit" is the maximum number of keys to return; 0 means all. Subscribed scans all
// channels, locking one bucket at a time.
func (h *Hub) Subscribed(pattern string, limit int) (keys []string) {
	var inBucket []string
	for i := range h.table.buckets {
		inBucket = h.table.buckets[i].appendKeys(inBucket[:0], (*Channel).allSubscribers)
		for _, key := range inBucket {
			if !message.Match(pattern, key) {
				continue
			}
			keys = append(keys, key)
			if len(keys) == limit {
				return keys
			}
		}
	}
	return keys
}

// SubscribedAfter returns one page of the sorted list of keys that begin with prefix and have
// subscribers on this node. The page begins with the first key that is greater than the argument
// "after", and has at most "limit" keys. SubscribedAfter scans all channels, locking one bucket at
// a time.
func (h *Hub) SubscribedAfter(prefix, after string, limit int) (keys []string) {
	last := "" // the highest key that can still be in the result; empty until enough keys are found
	mayBeOnPage := func(key string) bool {
		if !strings.HasPrefix(key, prefix) || key <= after {
			return false
		}
		return last == "" || key < last
	}
	truncate := func() {
		slices.Sort(keys)
		if len(keys) > limit {
			keys = keys[:limit]
			last = keys[limit-1]
		}
	}

	for i := range h.table.buckets {
		keys = h.table.buckets[i].appendKeys(keys, func(c *Channel) int {
			if !mayBeOnPage(c.key) {
				return 0
			}
			return c.localSubscribers()
		})
		if len(keys) > 2*limit {
			truncate() // This bounds the memory, and needs only few sorts.
		}
	}
	truncate()
	return keys
}

// KeysWithListeners returns the keys whose new messages this node passes on, in no particular
// order.
func (h *Hub) KeysWithListeners() (keys []string) {
	for i := range h.table.buckets {
		keys = h.table.buckets[i].appendKeys(keys, (*Channel).listeners)
	}
	return keys
}

// The following methods are the single-node versions of methods of package cluster. The cluster
// versions may block and fail; these do neither.

// Receiving reports whether this node receives every new message of the key. On a single node it
// always does.
func (h *Hub) Receiving(string) bool { return true }

// StartReceiving makes this node receive the messages of the key. On a single node it does nothing.
func (h *Hub) StartReceiving(context.Context, string) error { return nil }

// CountSubscribers returns the number of subscribers of each key, as reported by Hub.Subscribers.
func (h *Hub) CountSubscribers(_ context.Context, keys []string) ([]int, error) {
	counts := make([]int, len(keys))
	for i, key := range keys {
		counts[i] = h.Subscribers(key)
	}
	return counts, nil
}

// FindSubscribed returns the keys that match pattern and have subscribers. It calls Hub.Subscribed,
// and never fails.
func (h *Hub) FindSubscribed(_ context.Context, pattern string, limit int) ([]string, error) {
	return h.Subscribed(pattern, limit), nil
}

// CountPatterns returns the number of distinct patterns that have subscribers. It never fails.
func (h *Hub) CountPatterns(context.Context) (int, error) { return h.Patterns(), nil }
