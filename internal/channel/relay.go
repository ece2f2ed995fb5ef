package channel

import (
	"context"
	"math"
	"time"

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

const syncRetryDelay = time.Second // pause before a failed read of the store is retried

const maxSkew = time.Second // how far the clocks of nodes may differ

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

// Moment returns an ID that is below those of all later pushes on any node. It allows for clock
// differences of up to a second.
func (h *Hub) Moment() int64 { return message.MidAt(h.clock.now().Add(-maxSkew)) }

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

// requestSync schedules a read of the stored messages that c has not emitted. The bucket is locked,
// and the caller must wake the loaders.
func (l *loader) requestSync(c *Channel) {
	c.state |= needsSync
	if c.state&scheduled != 0 {
		c.ensureExtra().mustReadAgain = true // a read in progress may have started too early
	}
	l.schedule(c)
}

// schedule queues c for a loader, unless it is scheduled already. The bucket is locked, and the
// caller must wake the loaders.
func (l *loader) schedule(c *Channel) {
	if c.state&scheduled == 0 && l.queue.put(c) {
		c.state |= scheduled
	}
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

// emitFromFeed emits m unless it is at or below the high-water mark. The bucket is locked.
func (e *emitter) emitFromFeed(c *Channel, m *message.Message) (touched SinkSet) {
	if m.Mid <= c.highWater {
		return 0
	}
	// If the condition holds, the subscribers have missed the stored message before m. That message
	// was stored late, or after this node had read the store.
	if m.Prev > c.highWater || c.state&loaded != 0 && m.Prev > c.lastStored {
		touched = e.disconnectForGap(c)
	}
	posted, _ := e.emitToKey(c, m)
	c.lastStored = max(c.lastStored, m.Prev)
	c.state |= loaded
	return touched | posted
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

// emitHeld emits the messages that were held back from the feed, as far as their IDs are less
// than the argument below. The bucket is locked.
func (e *emitter) emitHeld(c *Channel, below int64) (touched SinkSet) {
	x := c.extra
	if x == nil {
		return 0
	}
	for len(x.held) > 0 && x.held[0].Mid < below {
		m := x.held[0]
		x.held[0] = nil
		x.held, x.heldBytes = x.held[1:], x.heldBytes-len(m.Payload)
		touched |= e.emitFromFeed(c, m)
	}
	if len(x.held) == 0 {
		x.held = nil
	}
	return touched
}

// sync brings a channel up to date with the store. It reads the stored messages that the channel
// has not emitted yet, and emits them in ID order, merged with the owner's messages that were held
// back in the meantime. The channel's behind bit is cleared only if sync succeeds.
//
// The argument final is what Hub.isReadConclusive returned before the read. If it is true, a
// successful read also resolves any append with an unknown outcome.
func (l *loader) sync(h *Hub, ctx context.Context, at location, isConclusive bool) error {
	h.Stats.CatchingUp.Add(1)
	defer h.Stats.CatchingUp.Add(-1)
	for more := true; more; {
		var err error
		if more, err = l.syncOnce(h, ctx, at, isConclusive); err != nil {
			return err
		}
	}
	return nil
}

// syncOnce makes one pass of sync, and reports whether another is needed.
func (l *loader) syncOnce(h *Hub, ctx context.Context, at location, isConclusive bool) (again bool, err error) {
	c := at.channel
	info, err := h.cfg.Store.Info(ctx, c.key)
	if err != nil {
		return false, err
	}
	at.bucket.mu.Lock()
	from := c.readPosition()
	at.bucket.mu.Unlock()
	for first := true; ; first = false {
		found, err := h.reader.readPage(ctx, c.key, from)
		if err != nil {
			return false, err
		}
		gone := at.missesMessages(found, from, first) || first && l.resetIfRecordLost(h, at, info, found)
		if len(found) == 0 {
			touched, again := h.emitter.finishSync(at, info.Last, gone || info.Last > from, isConclusive)
			h.Flush(touched)
			return again, nil
		}
		h.Flush(h.emitter.emitSyncPage(at, found, gone))
		from = found[len(found)-1].Mid
	}
}

// readPosition returns the ID after which the store must be read. Stored messages up to it have
// been emitted, or precede the start IDs of the listeners. The bucket is locked.
func (c *Channel) readPosition() int64 {
	if c.state&loaded != 0 {
		return min(c.lastStored, c.highWater)
	}
	return c.highWater
}

// emitSyncPage emits a page of messages that was read from the store. The argument gone means that
// the subscribers have missed messages; they are then disconnected first.
func (e *emitter) emitSyncPage(at location, found []message.Message, gone bool) (touched SinkSet) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if gone {
		touched |= e.disconnectForGap(c)
	}
	for i := range found {
		touched |= e.emitHeld(c, found[i].Mid)
		posted, _ := e.emitToKey(c, &found[i])
		touched |= posted
	}
	return touched
}

// finishSync finishes a pass over the store: it clears the channel's behind bit and emits the
// messages that were held back. If another pass was requested in the meantime, it does neither, and
// its second result is true. The argument last is the key's last ID at the start of the pass. The
// argument gone has the same meaning as in emitSyncPage.
func (e *emitter) finishSync(at location, last int64, gone, isConclusive bool) (touched SinkSet, again bool) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if gone {
		touched |= e.disconnectForGap(c)
	}
	c.lastStored = max(c.lastStored, last)
	c.highWater = max(c.highWater, last)
	if c.extra != nil && c.extra.mustReadAgain {
		c.extra.mustReadAgain = false
		return touched, true
	}
	c.state = c.state&^needsSync | loaded
	if isConclusive {
		c.state &^= outcomeUnknown
	}
	if c.state&relayed != 0 {
		c.state |= positioned
	}
	return touched | e.emitHeld(c, math.MaxInt64), false
}

// disconnectForGap disconnects the subscribers of c, so that they resume. The bucket is locked.
func (e *emitter) disconnectForGap(c *Channel) (touched SinkSet) {
	if c.receivers() == 0 {
		return 0
	}
	e.stats.Torn.Add(1)
	c.eachSlot(func(s slot) {
		e.sinks[s.sink].Tear(c, s.ref)
		touched.add(s.sink)
	})
	return touched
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

// retryLater schedules another read of the store for c after a pause. It is called if the last read
// failed, or could not resolve an append with an unknown outcome. The bucket is locked.
func (l *loader) retryLater(h *Hub, c *Channel) {
	switch {
	case c.listeners() == 0 && c.state&needsSync == 0: // the next push will read the store
		return
	case c.listeners() == 0 && c.state&relayed == 0:
		c.state &^= needsSync | loaded
		return
	}
	if c.ensureExtra().isRetryPending {
		return
	}
	c.extra.isRetryPending = true
	time.AfterFunc(syncRetryDelay, func() {
		at := h.table.lock(c.key)
		c.ensureExtra().isRetryPending = false
		if at.bucket.find(at.hash, c.key) == c && c.state&(needsSync|outcomeUnknown) != 0 {
			l.schedule(c)
		}
		at.bucket.mu.Unlock()
		l.queue.wake()
	})
}

// lock locks the bucket of key and returns its place. The caller has to look up the channel.
func (t *table) lock(key string) location {
	hash := t.hash(key)
	at := location{hash: hash, bucket: t.bucketOf(hash)}
	at.bucket.mu.Lock()
	return at
}
