package channel

import (
	"context"

	"gopush/internal/message"
)

// A relay is a channel whose key another node owns. The owner sends the messages that it emits over
// a link. This is the feed.
//
//	Relay ─> Followed ──────────────────────────────> Feed ─> emit
//	            └─ behind: sync, from the store ──────┘ (the feed is held back meanwhile)
//
// Whenever the feed begins, with the same owner or a new one, the owner reports its high-water
// mark. The relay first reads from the store the messages up to that mark that it has not emitted.
// It holds back the feed during that time, so that all messages are emitted in ID order. If missed
// messages no longer exist, the subscribers are disconnected. They resume and get a gap notice.

// Limits for the messages that one channel holds back. Beyond them, the oldest are dropped. Stored
// messages are then read from the store, and unstored ones are lost.
const (
	maxHeldMessages = 256
	maxHeldBytes    = 256 << 10
)

// isRemote reports whether another node owns key.
func (h *Hub) isRemote(key string) bool { return h.cfg.Owns != nil && !h.cfg.Owns(key) }

// becomeRelay makes c a relay without waiting for Reown. If this node may have appended to the key,
// the key is added to h.strays, so that its new owner is told to read the store. The bucket is
// locked.
func (r *relayTracker) becomeRelay(c *Channel) {
	if c.state&relayed == 0 && c.state&(loaded|hasEmitted) != 0 {
		r.nonOwnerWrites.add(c.key)
	}
	c.markRelay()
}

// markRelay makes c a relay. If c is in use, it keeps its high-water mark, because its listeners
// have seen all messages up to it. The bucket is locked.
func (c *Channel) markRelay() {
	if c.state&relayed != 0 {
		return
	}
	c.state |= relayed
	if c.listeners() > 0 || !c.isIdle() {
		c.state |= positioned
		return
	}
	c.state &= withoutPosition
	c.highWater, c.lastStored = 0, 0
}

// prepareListener prepares c for a new listener when another node owns the key: it makes c a relay.
// If the relay has no position (no valid high-water mark) yet, it starts at Hub.Moment. Messages
// that are stored before the owner starts sending are read from the store later, when the relay
// gets its position. The bucket is locked.
func (r *relayTracker) prepareListener(h *Hub, c *Channel) {
	if r.becomeRelay(c); c.state&positioned == 0 && c.listeners() == 0 {
		// The channel may have emitted messages that this node stored itself. The high-water mark
		// must not move back before these messages, or a resume would not detect that they are
		// missing.
		c.highWater = max(h.Moment(), min(c.lastStored, c.highWater))
	}
}

// setPosition gives the relay c its position: the feed continues after mid. If listeners started
// before mid, the messages in between are read from the store. The bucket is locked, and the caller
// must wake the loaders.
func (r *relayTracker) setPosition(h *Hub, c *Channel, id int64) {
	c.state |= positioned
	switch {
	case c.listeners() > 0 && id > c.highWater:
		h.loader.requestSync(c)
	// The listeners have seen messages that this node emitted itself, so the high-water mark must
	// not move back.
	case c.listeners() > 0 && c.state&hasEmitted != 0:
	default:
		c.highWater = id
	}
}

// Relay makes the channel of key a relay, which accepts messages from Feed until Unrelay is called.
// It returns the channel's high-water mark, or 0 if it has no position. If this node has become the
// key's owner in the meantime, the channel does not become a relay.
func (h *Hub) Relay(key string) (highWater int64) {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	at.channel = at.bucket.open(at.hash, key)
	if h.isRemote(key) {
		h.relays.becomeRelay(at.channel)
	}
	if at.channel.state&(relayed|positioned) != relayed {
		highWater = at.channel.highWater
	}
	at.bucket.releaseIfUnused(at.hash, at.channel)
	return highWater
}

// Unrelay undoes Relay and returns true. If key has listeners or work in progress, it does nothing
// and returns false.
func (h *Hub) Unrelay(key string) bool {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	c := at.bucket.find(at.hash, key)
	switch {
	case c == nil || c.state&relayed == 0:
		return true
	case c.listeners() > 0 || !c.isIdle():
		return false
	}
	at.channel = c
	at.resetRelay()
	return true
}

// resetRelay resets a relay without listeners to the state of a new channel. The bucket is locked.
func (at location) resetRelay() {
	c := at.channel
	if c.extra != nil {
		c.extra.held, c.extra.heldBytes, c.extra.mustReadAgain = nil, 0, false
	}
	c.freeExtraIfEmpty()
	c.state = c.state&(withoutPosition&^relayed) | at.bucket.initialState
	c.highWater, c.lastStored = 0, 0
	at.bucket.releaseIfUnused(at.hash, c)
}

// Placed reports whether a new subscriber of key would be posted all later messages. That is true
// for a relay that has its position, and for a key of this node whose last stored ID is known for
// certain.
func (h *Hub) Placed(key string) bool {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	c := at.bucket.find(at.hash, key)
	if h.isRemote(key) {
		return c != nil && c.state&(relayed|positioned) == relayed|positioned
	}
	return c != nil && c.state.isUpToDate()
}

// Load reads the last ID of key from the store, unless Placed already reports true for the key.
// Afterwards, a new subscriber gets a start ID that does not make it skip any message that another
// node has stored or will store.
func (h *Hub) Load(ctx context.Context, key string) error {
	if h.Placed(key) {
		return nil
	}
	info, err := h.reader.confirmedInfo(h, ctx, key)
	if err != nil {
		return err
	}
	at := h.table.lock(key)
	at.channel = at.bucket.open(at.hash, key)
	if h.isRemote(key) {
		h.relays.becomeRelay(at.channel)
	}
	if at.channel.state&(positioned|needsSync|scheduled|loaded) == 0 {
		h.relays.setLastStored(h, at.channel, info.Last)
	}
	at.bucket.releaseIfUnused(at.hash, at.channel)
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
	return nil
}

// setLastStored records that last is the key's last stored ID, or schedules a read if listeners
// have missed messages. The bucket is locked, and the caller must wake the loaders.
func (r *relayTracker) setLastStored(h *Hub, c *Channel, last int64) {
	switch {
	case c.state&relayed != 0:
		r.setPosition(h, c, last)
	case c.listeners() > 0 && last > c.highWater:
		h.loader.requestSync(c)
	default:
		c.highWater = max(c.highWater, last)
	}
	if c.state&needsSync == 0 {
		c.lastStored = last
		c.state |= loaded
		c.resetEstimatedHighWater()
	}
}

// Followed tells the hub that the owner of key starts sending the key's messages to this node. upto
// is the owner's high-water mark, and Feed will deliver the messages with higher IDs. Earlier
// messages that this node has not emitted are read from the store.
func (h *Hub) Followed(key string, upTo int64) {
	at := h.table.lock(key)
	c := at.bucket.find(at.hash, key)
	if c == nil || c.state&relayed == 0 {
		at.bucket.mu.Unlock()
		return
	}
	c.state |= feedRestarted
	switch {
	case c.state&positioned == 0:
		h.relays.setPosition(h, c, upTo)
	case upTo > c.highWater:
		h.loader.requestSync(c)
	}
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
}

// Feed emits m, which the owner of its key has emitted. Messages must be fed in the owner's order.
// If the channel is not a relay, m is not emitted, but may trigger a read of the store. The caller
// must pass touched to Flush after one or more calls.
func (h *Hub) Feed(m *message.Message) (touched SinkSet) {
	at := h.table.lock(m.Key)
	defer at.bucket.mu.Unlock()
	c := at.bucket.find(at.hash, m.Key)
	switch {
	case c == nil || c.state&relayed != 0 && c.state&positioned == 0:
		return 0
	case c.state&relayed == 0:
		return h.relays.handleFeedAsOwner(h, c, m)
	case c.state&(scheduled|needsSync) != 0:
		c.holdBack(m)
		return 0
	case m.Prev > c.highWater:
		// The owner did not feed an earlier stored message, or fed it over a link that broke. That
		// message must be read before m is emitted.
		c.holdBack(m)
		h.loader.requestSync(c)
		return pushesWaiting
	case c.state&feedRestarted != 0 && m.Stored() && m.Mid > c.highWater:
		c.state &^= feedRestarted
		// A Prev below the last stored ID that this relay knows suggests that the store lost the
		// key before the new owner read it. Check the store before emitting m.
		if c.state&loaded != 0 && m.Prev < c.lastStored {
			c.holdBack(m)
			h.loader.requestSync(c)
			return pushesWaiting
		}
	}
	return h.emitter.emitFromFeed(c, m)
}

// handleFeedAsOwner handles a message that arrived through Feed for a key that this node owns. This
// happens if another node also considers itself the owner. If listeners need the message, it is
// read from the store.
func (r *relayTracker) handleFeedAsOwner(h *Hub, c *Channel, m *message.Message) SinkSet {
	if m.Mid <= c.newestID() || !m.Stored() || c.listeners() == 0 {
		return 0
	}
	h.loader.requestSync(c)
	return pushesWaiting
}

// holdBack holds back m, and drops the oldest held messages if they exceed the limits. The bucket
// is locked.
func (c *Channel) holdBack(m *message.Message) {
	x := c.ensureExtra()
	x.held = append(x.held, m)
	for x.heldBytes += len(m.Payload); len(x.held) > maxHeldMessages || x.heldBytes > maxHeldBytes && len(x.held) > 1; {
		oldest := x.held[0]
		if oldest.Stored() {
			c.state |= needsSync
			x.mustReadAgain = true
		}
		x.heldBytes -= len(oldest.Payload)
		x.held[0] = nil
		x.held = x.held[1:]
	}
}

// Look tells the hub that another node may have stored messages for key. The hub reads the store
// now if the channel is in use, and otherwise before its next use.
func (h *Hub) Look(key string) {
	at := h.table.lock(key)
	at.channel = at.bucket.find(at.hash, key)
	switch c := at.channel; {
	case c == nil:
	case c.listeners() == 0 && c.isIdle() && c.state&relayed == 0:
		at.reset()
	// A loader or an appender may already have read the store too early, so request another read.
	default:
		h.loader.requestSync(c)
	}
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
}
