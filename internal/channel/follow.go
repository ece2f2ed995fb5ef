package channel

import "gopush/internal/message"

// Follow registers a blocking read of key by a connection of sink. The sink receives all stored
// messages that are emitted from now on. It may also receive unstored messages, which it must skip.
// The connection is not counted as a subscriber. ref and spare have the same meaning as in
// Subscribe.
//
// If the result known is true, the result last is the key's last stored ID. Otherwise last is only
// the newest ID that this node has seen, or 0, and the caller must ask the store. Messages with a
// higher ID will be posted to the sink, unless another node has stored them.
func (h *Hub) Follow(sink SinkID, key string, spare uint32) (c *Channel, ref uint32, last int64, known bool, err error) {
	if err := message.CheckKey(key, int(h.limits.maxKeyBytes.Load())); err != nil {
		return nil, 0, 0, false, err
	}
	hash := h.table.hash(key)
	b := h.table.bucketOf(hash)
	b.mu.Lock()
	defer b.mu.Unlock()
	c = b.open(hash, key)
	if h.cfg.Owns != nil {
		h.prepareListener(b, c)
	}
	c.ensureExtra().blockingReads++
	return c, c.addListener(sink, spare), c.lastStored, c.state.isUpToDate(), nil
}

// Unfollow undoes one Follow of sink. Messages that were posted earlier may still be in the sink's
// queue.
func (h *Hub) Unfollow(sink SinkID, c *Channel) {
	hash := h.table.hash(c.key)
	b := h.table.bucketOf(hash)
	b.mu.Lock()
	defer b.mu.Unlock()
	c.extra.blockingReads--
	c.removeListener(sink)
	b.releaseIfUnused(hash, c)
}
