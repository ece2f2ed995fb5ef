package channel

import "gopush/internal/message"

// The owner of a key sends each message that it emits to the key's relays. That is their feed.
//
//	StartRelay ─> BeginFeed ─> Feed ─> emit
//	            └─ if messages were missed: loader.sync reads them from the store first
//
// Whenever a feed begins, from the same owner as before or from a new one, the owner reports the ID
// up to which it has already emitted messages. The relay may have missed some of those messages, so
// it first reads them from the store. Meanwhile it holds back the messages of the feed, so that all
// messages are emitted in ID order. If missed messages no longer exist, the subscribers are
// disconnected. They then resume and get a gap notice.

// BeginFeed tells the hub that the node that owns key starts sending the key's messages to this
// node. The owner has already emitted the messages up to the ID upTo, and sends only later ones,
// which arrive through Feed. If this node has missed messages up to that ID, it reads them from the
// store.
func (h *Hub) BeginFeed(key string, upTo int64) {
	at := h.table.lock(key)
	c := at.channel
	if c == nil || !c.state.has(relayed) {
		at.bucket.mu.Unlock()
		return
	}

	c.state |= feedRestarted
	if c.mayLackBeforeFeed(upTo) {
		h.loader.requestSync(c)
	}
	if !c.state.has(positioned) {
		h.relays.setPosition(h, c, upTo)
	}
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
}

// mayLackBeforeFeed reports whether the relay c may lack stored messages that precede a feed which
// begins after the ID upTo. The caller holds the bucket's lock.
//
// c.highWater follows all emitted messages, and the cursor only the stored ones. In a loaded
// channel, the cursor is normally c.lastStored. Until then, c.highWater stands in for it.
func (c *Channel) mayLackBeforeFeed(upTo int64) bool {
	// A new relay without listeners simply starts where the feed does.
	if !c.state.has(positioned) && c.listeners() == 0 {
		return false
	}
	// The relay has emitted exactly as far as the owner. Suppose that both have emitted the stored
	// message 5 and the unstored 7. Nothing is missing, although upTo is above the cursor, which is
	// 5.
	if upTo == c.highWater {
		return false
	}

	// A blocking read starts at an ID of its own. While the relay is not loaded, that ID may be
	// below the cursor, so the cursor does not show what the read lacks.
	readsMayLack := c.hasBlockingReads() && c.lastStored < upTo
	isAboveCursor := c.lacks(upTo)
	return isAboveCursor || readsMayLack
}

// Feed passes the message m, which this node has received from the key's owner, to this node's
// subscribers. Messages must be passed in the order in which the owner sent them. After one or more
// calls of Feed, the caller must pass the results to Hub.Flush, which starts the delivery.
//
// The first matching row applies:
//
//	The key's channel                          | Result
//	does not exist                             | m is dropped
//	is no relay (see StartRelay)               | m is read from the store, if subscribers need it
//	has not been told where the feed began     | m is dropped
//	is waiting for the store                   | m is held back
//	lacks the stored message before m          | m is held back, and the store is read
//	sees a loss at the start of a new feed     | m is held back, and the store is read
//	is up to date                              | m is emitted
func (h *Hub) Feed(m *message.Message) (touched SinkSet) {
	at := h.table.lock(m.Key)
	defer at.bucket.mu.Unlock()

	c := at.channel
	switch {
	case c == nil:
		return 0
	case !c.state.has(relayed):
		return h.relays.handleFeedAsOwner(h, c, m)
	case !c.state.has(positioned):
		return 0
	case c.state.hasAny(scheduled | needsSync):
		c.holdBack(m)
		return 0
	case m.Prev > c.highWater:
		// The stored message before m has not arrived: the owner did not send it, or the link
		// broke.
		return h.holdUntilSynced(c, m)
	}

	// Above, m.Prev was too high. It can also be too low, because a new feed may come from an owner
	// that has read the key's last ID anew. The feed's later messages continue from its first
	// stored one, so only that one is checked.
	isFirstStoredOfFeed := c.state.has(feedRestarted) && m.Stored() && m.ID > c.highWater
	if isFirstStoredOfFeed {
		c.state &^= feedRestarted
		// m.Prev is the last ID that the owner found in the store. If the channel knows a higher
		// one, the store has lost messages, for example by eviction. This node's subscribers may
		// have missed some of them.
		hasStoreGoneBack := c.state.has(loaded) && m.Prev < c.lastStored
		if hasStoreGoneBack {
			return h.holdUntilSynced(c, m)
		}
	}
	return h.emitter.emitFromFeed(c, m)
}

// holdUntilSynced holds back m, and schedules a read of the stored messages before it. It returns
// pushesWaiting, the bit of a SinkSet that stands for any work for the store, including reads, and
// makes Hub.Flush wake the loaders. The caller holds the bucket's lock.
func (h *Hub) holdUntilSynced(c *Channel, m *message.Message) SinkSet {
	c.holdBack(m)
	h.loader.requestSync(c)
	return pushesWaiting
}

// handleFeedAsOwner handles a message m from another node while both that node and this node
// consider themselves the owner of the key. It does not pass m to subscribers directly. If m is a
// stored message that they still need, it schedules a read of the store, which delivers m.
func (r *relayTracker) handleFeedAsOwner(h *Hub, c *Channel, m *message.Message) SinkSet {
	isNewInStore := m.Stored() && m.ID > c.newestID()
	if !isNewInStore || c.listeners() == 0 {
		return 0
	}
	h.loader.requestSync(c)
	return pushesWaiting // wakes the loaders, as in holdUntilSynced
}

// These constants limit the held messages of a channel. Beyond them, the oldest are dropped. A
// stored message is then read from the store later, and an unstored one is lost.
const (
	maxHeldMessages = 256
	maxHeldBytes    = 256 << 10
)

// holdBack keeps m, a message from the key's owner, until earlier messages have been read from the
// store. It drops the oldest held messages if they exceed maxHeldMessages or maxHeldBytes. The
// caller holds the bucket's lock.
func (c *Channel) holdBack(m *message.Message) {
	x := c.ensureExtra()
	x.held = append(x.held, m)
	x.heldBytes += m.Size()

	isOverLimit := func() bool { return len(x.held) > maxHeldMessages || x.heldBytes > maxHeldBytes }
	for len(x.held) > 1 && isOverLimit() {
		oldest := x.held[0]
		if oldest.Stored() {
			c.state |= needsSync
			x.mustReadAgain = true
		}
		x.heldBytes -= oldest.Size()
		x.held[0] = nil
		x.held = x.held[1:]
	}
}
