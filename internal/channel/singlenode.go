package channel

import "context"

// The methods in this file are the single-node versions of methods of package cluster. The cluster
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
