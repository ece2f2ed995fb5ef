package channel

// Listening returns the number of subscribers of key, including those on other nodes as reported by
// Weigh. listeners also includes blocking reads, other nodes that follow the key, and pins.
func (h *Hub) Listening(key string) (subscribers, listeners int) {
	at := h.lock(key)
	defer at.bucket.mu.Unlock()
	if c := at.bucket.find(at.hash, key); c != nil {
		return c.receivers(), c.listeners()
	}
	return 0, 0
}

// OwnSubscribers returns how many connections of this node subscribe to key.
func (h *Hub) OwnSubscribers(key string) int {
	at := h.lock(key)
	defer at.bucket.mu.Unlock()
	if c := at.bucket.find(at.hash, key); c != nil {
		return c.own()
	}
	return 0
}
