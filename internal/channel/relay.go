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
//	            └─ behind: readOn, from the store ──────┘ (the feed is held back meanwhile)
//
// Whenever the feed begins, with the same owner or a new one, the owner reports its high-water
// mark. The relay first reads from the store the messages up to that mark that it has not emitted.
// It holds back the feed during that time, so that all messages are emitted in ID order. If missed
// messages no longer exist, the subscribers are disconnected. They resume and get a gap notice.

// Limits for the messages that one channel holds back. Beyond them, the oldest are dropped. Stored
// messages are then read from the store, and unstored ones are lost.
const (
	heldMessages = 256
	heldBytes    = 256 << 10
)

const lookAgain = time.Second // pause before a failed read of the store is retried

const maxSkew = time.Second // how far the clocks of nodes may differ

// elsewhere reports whether another node owns key.
func (h *Hub) elsewhere(key string) bool { return h.cfg.Owns != nil && !h.cfg.Owns(key) }

// becomeRelay makes c a relay without waiting for Reown. If this node may have appended to the key,
// the key is added to h.strays, so that its new owner is told to read the store. The bucket is
// locked.
func (r *relays) becomeRelay(c *Channel) {
	if c.state&relayed == 0 && c.state&(loaded|used) != 0 {
		r.strays.add(c.key)
	}
	c.relay()
}

// relay makes c a relay. If c is in use, it keeps its high-water mark, because its listeners have
// seen all messages up to it. The bucket is locked.
func (c *Channel) relay() {
	if c.state&relayed != 0 {
		return
	}
	c.state |= relayed
	if c.listeners() > 0 || !c.idle() {
		c.state |= placed
		return
	}
	c.state &= withoutPlace
	c.released, c.stored = 0, 0
}

// Moment returns an ID that is below those of all later pushes on any node. It allows for clock
// differences of up to a second.
func (h *Hub) Moment() int64 { return message.MidAt(h.clock.now().Add(-maxSkew)) }

// heardAfar prepares c for a new listener when another node owns the key: it makes c a relay. If
// the relay has no position (no valid high-water mark) yet, it starts at Hub.Moment. Messages that
// are stored before the owner starts sending are read from the store later, when the relay gets its
// position. The bucket is locked.
func (r *relays) heardAfar(h *Hub, c *Channel) {
	if r.becomeRelay(c); c.state&placed == 0 && c.listeners() == 0 {
		// The channel may have emitted messages that this node stored itself. The high-water mark
		// must not move back before these messages, or a resume would not detect that they are
		// missing.
		c.released = max(h.Moment(), min(c.stored, c.released))
	}
}

// place gives the relay c its position: the feed continues after mid. If listeners started before
// mid, the messages in between are read from the store. The bucket is locked, and the caller must
// wake the loaders.
func (r *relays) place(h *Hub, c *Channel, mid int64) {
	c.state |= placed
	switch {
	case c.listeners() > 0 && mid > c.released:
		h.loader.fallBehind(c)
	// The listeners have seen messages that this node emitted itself, so the high-water mark must
	// not move back.
	case c.listeners() > 0 && c.state&used != 0:
	default:
		c.released = mid
	}
}

// Relay makes the channel of key a relay, which accepts messages from Feed until Unrelay is called.
// It returns the channel's high-water mark, or 0 if it has no position. If this node has become the
// key's owner in the meantime, the channel does not become a relay.
func (h *Hub) Relay(key string) (released int64) {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	at.channel = at.bucket.open(at.hash, key)
	if h.elsewhere(key) {
		h.relays.becomeRelay(at.channel)
	}
	if at.channel.state&(relayed|placed) != relayed {
		released = at.channel.released
	}
	at.bucket.forget(at.hash, at.channel)
	return released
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
	case c.listeners() > 0 || !c.idle():
		return false
	}
	at.channel = c
	at.unplace()
	return true
}

// unplace resets a relay without listeners to the state of a new channel. The bucket is locked.
func (at place) unplace() {
	c := at.channel
	if c.extra != nil {
		c.extra.held, c.extra.bytes, c.extra.again = nil, 0, false
	}
	c.tidy()
	c.state = c.state&(withoutPlace&^relayed) | at.bucket.fresh
	c.released, c.stored = 0, 0
	at.bucket.forget(at.hash, c)
}

// Placed reports whether a new subscriber of key would be posted all later messages. That is true
// for a relay that has its position, and for a key of this node whose last stored ID is known for
// certain.
func (h *Hub) Placed(key string) bool {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	c := at.bucket.find(at.hash, key)
	if h.elsewhere(key) {
		return c != nil && c.state&(relayed|placed) == relayed|placed
	}
	return c != nil && c.state.certain()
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
	if h.elsewhere(key) {
		h.relays.becomeRelay(at.channel)
	}
	if at.channel.state&(placed|behind|scheduled|loaded) == 0 {
		h.relays.loadAs(h, at.channel, info.Last)
	}
	at.bucket.forget(at.hash, at.channel)
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
	return nil
}

// loadAs records that last is the key's last stored ID, or schedules a read if listeners have
// missed messages. The bucket is locked, and the caller must wake the loaders.
func (r *relays) loadAs(h *Hub, c *Channel, last int64) {
	switch {
	case c.state&relayed != 0:
		r.place(h, c, last)
	case c.listeners() > 0 && last > c.released:
		h.loader.fallBehind(c)
	default:
		c.released = max(c.released, last)
	}
	if c.state&behind == 0 {
		c.stored = last
		c.state |= loaded
		c.trustStore()
	}
}

// Followed tells the hub that the owner of key starts sending the key's messages to this node. upto
// is the owner's high-water mark, and Feed will deliver the messages with higher IDs. Earlier
// messages that this node has not emitted are read from the store.
func (h *Hub) Followed(key string, upto int64) {
	at := h.table.lock(key)
	c := at.bucket.find(at.hash, key)
	if c == nil || c.state&relayed == 0 {
		at.bucket.mu.Unlock()
		return
	}
	c.state |= fedAnew
	switch {
	case c.state&placed == 0:
		h.relays.place(h, c, upto)
	case upto > c.released:
		h.loader.fallBehind(c)
	}
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
}

// fallBehind schedules a read of the stored messages that c has not emitted. The bucket is locked,
// and the caller must wake the loaders.
func (l *loader) fallBehind(c *Channel) {
	c.state |= behind
	if c.state&scheduled != 0 {
		c.more().again = true // a read in progress may have started too early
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
	case c == nil || c.state&relayed != 0 && c.state&placed == 0:
		return 0
	case c.state&relayed == 0:
		return h.relays.fedAsOwner(h, c, m)
	case c.state&(scheduled|behind) != 0:
		c.hold(m)
		return 0
	case m.Prev > c.released:
		// The owner did not feed an earlier stored message, or fed it over a link that broke. That
		// message must be read before m is emitted.
		c.hold(m)
		h.loader.fallBehind(c)
		return toStore
	case c.state&fedAnew != 0 && m.Stored() && m.Mid > c.released:
		c.state &^= fedAnew
		// A Prev below the last stored ID that this relay knows suggests that the store lost the
		// key before the new owner read it. Check the store before emitting m.
		if c.state&loaded != 0 && m.Prev < c.stored {
			c.hold(m)
			h.loader.fallBehind(c)
			return toStore
		}
	}
	return h.emitter.releaseFed(c, m)
}

// fedAsOwner handles a message that arrived through Feed for a key that this node owns. This
// happens if another node also considers itself the owner. If listeners need the message, it is
// read from the store.
func (r *relays) fedAsOwner(h *Hub, c *Channel, m *message.Message) SinkSet {
	if m.Mid <= c.newest() || !m.Stored() || c.listeners() == 0 {
		return 0
	}
	h.loader.fallBehind(c)
	return toStore
}

// releaseFed emits m unless it is at or below the high-water mark. The bucket is locked.
func (e *emitter) releaseFed(c *Channel, m *message.Message) (touched SinkSet) {
	if m.Mid <= c.released {
		return 0
	}
	// If the condition holds, the subscribers have missed the stored message before m. That message
	// was stored late, or after this node had read the store.
	if m.Prev > c.released || c.state&loaded != 0 && m.Prev > c.stored {
		touched = e.tearOff(c)
	}
	posted, _ := e.releaseFound(c, m)
	c.stored = max(c.stored, m.Prev)
	c.state |= loaded
	return touched | posted
}

// hold holds back m, and drops the oldest held messages if they exceed the limits. The bucket is
// locked.
func (c *Channel) hold(m *message.Message) {
	x := c.more()
	x.held = append(x.held, m)
	for x.bytes += len(m.Payload); len(x.held) > heldMessages || x.bytes > heldBytes && len(x.held) > 1; {
		oldest := x.held[0]
		if oldest.Stored() {
			c.state |= behind
			x.again = true
		}
		x.bytes -= len(oldest.Payload)
		x.held[0] = nil
		x.held = x.held[1:]
	}
}

// releaseHeld emits the messages that were held back from the feed, as far as their IDs are less
// than the argument below. The bucket is locked.
func (e *emitter) releaseHeld(c *Channel, below int64) (touched SinkSet) {
	x := c.extra
	if x == nil {
		return 0
	}
	for len(x.held) > 0 && x.held[0].Mid < below {
		m := x.held[0]
		x.held[0] = nil
		x.held, x.bytes = x.held[1:], x.bytes-len(m.Payload)
		touched |= e.releaseFed(c, m)
	}
	if len(x.held) == 0 {
		x.held = nil
	}
	return touched
}

// readOn brings a channel up to date with the store. It reads the stored messages that the channel
// has not emitted yet, and emits them in ID order, merged with the owner's messages that were held
// back in the meantime. The channel's behind bit is cleared only if readOn succeeds.
//
// The argument final is what Hub.final returned before the read. If it is true, a successful read
// also resolves any append with an unknown outcome.
func (l *loader) readOn(h *Hub, ctx context.Context, at place, final bool) error {
	h.Stats.CatchingUp.Add(1)
	defer h.Stats.CatchingUp.Add(-1)
	for more := true; more; {
		var err error
		if more, err = l.readToEnd(h, ctx, at, final); err != nil {
			return err
		}
	}
	return nil
}

// readToEnd makes one pass of readOn, and reports whether another is needed.
func (l *loader) readToEnd(h *Hub, ctx context.Context, at place, final bool) (again bool, err error) {
	c := at.channel
	info, err := h.cfg.Store.Info(ctx, c.key)
	if err != nil {
		return false, err
	}
	at.bucket.mu.Lock()
	from := c.known()
	at.bucket.mu.Unlock()
	for first := true; ; first = false {
		found, err := h.reader.stored(ctx, c.key, from)
		if err != nil {
			return false, err
		}
		gone := at.lacks(found, from, first) || first && l.forget(h, at, info, found)
		if len(found) == 0 {
			touched, again := h.emitter.readEnd(at, info.Last, gone || info.Last > from, final)
			h.Flush(touched)
			return again, nil
		}
		h.Flush(h.emitter.readPage(at, found, gone))
		from = found[len(found)-1].Mid
	}
}

// known returns the ID after which the store must be read. Stored messages up to it have been
// emitted, or precede the start IDs of the listeners. The bucket is locked.
func (c *Channel) known() int64 {
	if c.state&loaded != 0 {
		return min(c.stored, c.released)
	}
	return c.released
}

// readPage emits a page of messages that was read from the store. The argument gone means that the
// subscribers have missed messages; they are then disconnected first.
func (e *emitter) readPage(at place, found []message.Message, gone bool) (touched SinkSet) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if gone {
		touched |= e.tearOff(c)
	}
	for i := range found {
		touched |= e.releaseHeld(c, found[i].Mid)
		posted, _ := e.releaseFound(c, &found[i])
		touched |= posted
	}
	return touched
}

// readEnd finishes a pass over the store: it clears the channel's behind bit and emits the messages
// that were held back. If another pass was requested in the meantime, it does neither, and its
// second result is true. The argument last is the key's last ID at the start of the pass. The
// argument gone has the same meaning as in readPage.
func (e *emitter) readEnd(at place, last int64, gone, final bool) (touched SinkSet, again bool) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if gone {
		touched |= e.tearOff(c)
	}
	c.stored = max(c.stored, last)
	c.released = max(c.released, last)
	if c.extra != nil && c.extra.again {
		c.extra.again = false
		return touched, true
	}
	c.state = c.state&^behind | loaded
	if final {
		c.state &^= doubtful
	}
	if c.state&relayed != 0 {
		c.state |= placed
	}
	return touched | e.releaseHeld(c, math.MaxInt64), false
}

// tearOff disconnects the subscribers of c, so that they resume. The bucket is locked.
func (e *emitter) tearOff(c *Channel) (touched SinkSet) {
	if c.subscribers() == 0 {
		return 0
	}
	e.stats.Torn.Add(1)
	c.each(func(s slot) {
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
	case c.listeners() == 0 && c.idle() && c.state&relayed == 0:
		at.unknow()
	// A loader or an appender may already have read the store too early, so request another read.
	default:
		h.loader.fallBehind(c)
	}
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
}

// lookLater schedules another read of the store for c after a pause. It is called if the last read
// failed, or could not resolve an append with an unknown outcome. The bucket is locked.
func (l *loader) lookLater(h *Hub, c *Channel) {
	switch {
	case c.listeners() == 0 && c.state&behind == 0: // the next push will read the store
		return
	case c.listeners() == 0 && c.state&relayed == 0:
		c.state &^= behind | loaded
		return
	}
	if c.more().looks {
		return
	}
	c.extra.looks = true
	time.AfterFunc(lookAgain, func() {
		at := h.table.lock(c.key)
		c.more().looks = false
		if at.bucket.find(at.hash, c.key) == c && c.state&(behind|doubtful) != 0 {
			l.schedule(c)
		}
		at.bucket.mu.Unlock()
		l.queue.wake()
	})
}

// lock locks the bucket of key and returns its place. The caller has to look up the channel.
func (t *table) lock(key string) place {
	hash := t.hash(key)
	at := place{hash: hash, bucket: t.bucketOf(hash)}
	at.bucket.mu.Lock()
	return at
}
