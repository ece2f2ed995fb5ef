package channel

import (
	"context"

	"gopush/internal/message"
)

// A relay is a channel whose key another node owns. The owner sends the messages that it emits over
// a link. This is the feed.
//
//	StartRelay ─> BeginFeed ─> Feed ─> emit
//	            └─ if messages were missed: loader.sync reads them from the store first
//
// Whenever the feed begins, with the same owner or a new one, the owner reports the ID up to
// which it has emitted. The relay first reads from the store the messages up to that ID that it has
// not emitted. It holds back the feed during that time, so that all messages are emitted in ID
// order. If missed messages no longer exist, the subscribers are disconnected. They resume and get
// a gap notice.

// These constants limit the messages from the key's owner that a channel holds back while it reads
// the store. If a limit is exceeded, the oldest held messages are dropped. A dropped message is
// read from the store later if it was stored, and is lost if it was unstored.
const (
	maxHeldMessages = 256
	maxHeldBytes    = 256 << 10
)

// isRemote reports whether another node owns key.
func (h *Hub) isRemote(key string) bool { return h.cfg.Owns != nil && !h.cfg.Owns(key) }

// becomeRelay makes c a relay, a channel that gets its messages from another node that owns the
// key. It is used when the change of owner is noticed before Hub.UpdateOwnership has reached c. If
// this node may have appended messages to the key, Hub.AwaitNonOwnerWrites will report the key, so
// that the new owner learns of those messages. The caller holds the bucket's lock.
func (r *relayTracker) becomeRelay(c *Channel) {
	if c.state&relayed == 0 && c.state&(loaded|hasEmitted) != 0 {
		r.nonOwnerWrites.add(c.key)
	}
	c.markRelay()
}

// markRelay records that another node owns the key of c. If c is in use, it keeps c.highWater,
// because its listeners have seen all messages up to that ID. The caller holds the bucket's lock.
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

// prepareListener prepares c for a new listener when another node owns the key. If c does not know
// yet after which ID the owner will send messages, the listener starts at Hub.RecentID, the ID for
// about a second ago. Messages that are stored before the owner starts sending are read from the
// store later. The caller holds the bucket's lock.
func (r *relayTracker) prepareListener(h *Hub, c *Channel) {
	if r.becomeRelay(c); c.state&positioned == 0 && c.listeners() == 0 {
		// Keep c.highWater at or above the last stored message that the channel has emitted, for
		// example a message that this node stored itself. A resume reads the store only up to
		// c.highWater. With a lower value, a resuming client would get neither that message nor a
		// gap notice.
		c.highWater = max(h.RecentID(), min(c.lastStored, c.highWater))
	}
}

// setPosition records that the key's owner will send the messages with an ID above id. If listeners
// have started at a lower ID, the messages in between are read from the store. The caller holds the
// bucket's lock, and must wake the loaders.
func (r *relayTracker) setPosition(h *Hub, c *Channel, id int64) {
	c.state |= positioned
	switch {
	case c.listeners() > 0 && id > c.highWater:
		h.loader.requestSync(c)
	// The listeners have already received messages that this node emitted itself. c.highWater must
	// not be lowered, or they could receive messages twice or out of order.
	case c.listeners() > 0 && c.state&hasEmitted != 0:
	default:
		c.highWater = id
	}
}

// StartRelay prepares the channel of key to accept the messages of the key's owner through Feed,
// until StopRelay is called. It returns the ID up to which the channel has emitted, or 0 if that is
// not known yet. If this node has become the key's owner in the meantime, the channel is not
// changed.
func (h *Hub) StartRelay(key string) (highWater int64) {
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

// StopRelay undoes StartRelay and returns true. If key has listeners or work in progress, it does
// nothing and returns false.
func (h *Hub) StopRelay(key string) bool {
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

// resetRelay returns a channel that has relayed the messages of another node to the state of a new
// channel. The channel must have no listeners. The caller holds the bucket's lock.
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

// HasPosition reports whether a new subscriber of key would receive all later messages. If another
// node owns the key, this requires that this node knows after which ID the owner's messages
// continue. If this node owns the key, it must know the key's last stored ID for certain.
func (h *Hub) HasPosition(key string) bool {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	c := at.bucket.find(at.hash, key)
	if h.isRemote(key) {
		return c != nil && c.state&(relayed|positioned) == relayed|positioned
	}
	return c != nil && c.state.isUpToDate()
}

// Load reads the last ID of key from the store, unless HasPosition already reports true for the
// key. Afterwards, a new subscriber does not skip any message that another node has stored or will
// store.
func (h *Hub) Load(ctx context.Context, key string) error {
	if h.HasPosition(key) {
		return nil
	}
	info, err := h.reader.confirmedInfo(ctx, h, key)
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

// setLastStored records the given ID as the key's last stored ID. If listeners have missed messages
// up to that ID, it schedules a read of the store instead. The caller holds the bucket's lock, and
// must wake the loaders.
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

// BeginFeed tells the hub that the owner of key starts sending the key's messages to this node.
// upTo is the ID up to which the owner has emitted, and Feed will deliver the messages with higher
// IDs. Earlier messages that this node has not emitted are read from the store.
func (h *Hub) BeginFeed(key string, upTo int64) {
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

// Feed emits m, which the owner of its key has emitted and sent to this node. Messages must be
// passed in the owner's order. Unless StartRelay was called for the key, m is not emitted, but may
// trigger a read of the store. After one or more calls, the caller must pass the returned sinks to
// Flush.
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
		// The stored message before m has not arrived: the owner did not send it, or the link
		// broke. It must be read from the store before m is emitted.
		c.holdBack(m)
		h.loader.requestSync(c)
		return pushesWaiting
	case c.state&feedRestarted != 0 && m.Stored() && m.ID > c.highWater:
		c.state &^= feedRestarted
		// m is the first stored message since the key's owner began to send to this node. m.Prev is
		// the last stored ID that the owner knew, and should not be below c.lastStored. If it is,
		// the store may have lost the key's messages, for example by eviction, before the owner
		// read them. The subscribers may never have got some of the lost messages. So read the
		// store to check for a loss before emitting m.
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
	if m.ID <= c.newestID() || !m.Stored() || c.listeners() == 0 {
		return 0
	}
	h.loader.requestSync(c)
	return pushesWaiting
}

// holdBack keeps m, a message from the key's owner, until earlier messages have been read from the
// store. It drops the oldest held messages if they exceed the limits. The caller holds the bucket's
// lock.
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

// Resync tells the hub that another node may have stored messages for key. The hub reads the store
// now if the channel is in use, and otherwise before its next use.
func (h *Hub) Resync(key string) {
	at := h.table.lock(key)
	at.channel = at.bucket.find(at.hash, key)
	switch c := at.channel; {
	case c == nil:
	case c.listeners() == 0 && c.isIdle() && c.state&relayed == 0:
		at.reset()
	// The channel is in use. A read that is already in progress may have begun before the other
	// node stored its messages, so always request a new read.
	default:
		h.loader.requestSync(c)
	}
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
}
