package channel

// Listening returns two counts for key. subscribers includes the subscribers on other nodes, as
// reported by Weigh. listeners additionally includes blocking reads, other nodes that follow the
// key, and reads of the store that keep the channel alive (see pin).
func (h *Hub) Listening(key string) (subscribers, listeners int) {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	if c := at.bucket.find(at.hash, key); c != nil {
		return c.allSubscribers(), c.listeners()
	}
	return 0, 0
}

// OwnSubscribers returns how many connections of this node subscribe to key.
func (h *Hub) OwnSubscribers(key string) int {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	if c := at.bucket.find(at.hash, key); c != nil {
		return c.localSubscribers()
	}
	return 0
}
