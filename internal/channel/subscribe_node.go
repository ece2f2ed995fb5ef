package channel

import (
	"context"

	"gopush/internal/message"
)

// SubscribeNode subscribes another node, the relay, to key. All messages with an ID above highWater
// will be posted to the sink, which sends them to the relay as its feed. relayHighWater is the ID
// up to which the relay has already emitted the key's messages. "spare" and "ref" are as in
// Subscribe.
//
// The relay is not itself counted as a subscriber; pass its number of subscribers to
// SetRemoteSubscribers. SubscribeNode reads the store, and may block until ctx ends. Each call must
// be undone by one call of UnsubscribeNode.
func (h *Hub) SubscribeNode(ctx context.Context, sink SinkID, key string, relayHighWater int64, spare uint32) (c *Channel, ref uint32, highWater int64, err error) {
	if err := message.CheckKey(key, int(h.limits.maxKeyBytes.Load())); err != nil {
		return nil, 0, 0, err
	}

	loadErr := h.Load(ctx, key)

	at := h.table.lockOpen(key)
	c = at.channel
	h.prepareListener(at.bucket, c)
	x := c.ensureExtra()

	hasFailedRead := loadErr != nil || x.isRetryPending
	isCold := !c.state.hasAny(loaded | relayed)
	if hasFailedRead && isCold {
		h.beginEstimatedFeed(c, sink)
	}
	if relayHighWater > c.newestID() {
		h.catchUpWithRelay(at, relayHighWater)
	}

	x.remoteNodes++
	ref = h.addListener(c, sink, spare)
	highWater = c.highWater
	at.bucket.mu.Unlock()

	h.loader.queue.wake()
	return c, ref, highWater, nil
}

// beginEstimatedFeed records that a feed begins although the store cannot be read, so that its
// start, c.highWater, is only an estimate. The store may hold a message below that start which the
// relay's clients lack. So c keeps trying to read the store, and then makes the relay read it too
// (emitter.restartEstimatedFeeds). The caller holds the bucket's lock, and must wake the loaders.
func (h *Hub) beginEstimatedFeed(c *Channel, sink SinkID) {
	c.ensureExtra().estimatedFeeds.add(sink)
	h.loader.requestSync(c)
}

// catchUpWithRelay handles a relay that has emitted higher IDs than the channel knows. The caller
// holds the bucket's lock, and must wake the loaders.
func (h *Hub) catchUpWithRelay(at location, relayHighWater int64) {
	// New IDs must be above the relay's, or it would skip them. But an ID that a push has chosen
	// far ahead of the clock must not move the IDs of the bucket's other keys there.
	capped := min(relayHighWater, h.clock.clusterUpperBound())
	at.bucket.lastID = max(at.bucket.lastID, capped)

	// The store may have messages of the key's previous owner.
	if !h.isRemote(at.channel.key) {
		h.loader.requestSync(at.channel)
	}
}

// UnsubscribeNode undoes one call of SubscribeNode with the same sink.
func (h *Hub) UnsubscribeNode(sink SinkID, c *Channel) {
	at := h.table.lock(c.key)
	defer at.bucket.mu.Unlock()
	c.extra.remoteNodes--
	c.removeListener(sink)
	at.bucket.releaseIfUnused(at.hash, c)
}

// SetRemoteSubscribers records that c has a total of n subscribers on other nodes. The sink is the
// one that forwards messages to those nodes. c may be the channel of a key or of a pattern.
func (h *Hub) SetRemoteSubscribers(sink SinkID, c *Channel, n int) {
	if c.isPattern {
		h.emitter.patterns.setRemoteSubscribers(sink, c, n)
		return
	}
	at := h.table.lock(c.key)
	defer at.bucket.mu.Unlock()
	c.setRemoteSubscribers(sink, n)
}

// setRemoteSubscribers does nothing if the last of the other nodes has unsubscribed meanwhile.
func (c *Channel) setRemoteSubscribers(sink SinkID, n int) {
	s := c.findSlot(sink)
	hasRemoteNodes := c.extra != nil && c.extra.remoteNodes > 0
	if s != nil && hasRemoteNodes {
		c.extra.remoteSubscribers = n
		// The slot counts the other nodes as well as their subscribers.
		s.count = uint32(c.extra.remoteNodes + n)
	}
}
