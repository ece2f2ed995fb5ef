package channel

import (
	"math"

	"gopush/internal/message"
)

// This file emits the messages that were not pushed on this node just now: those that a loader has
// read from the store, and those of a relay's feed. While a loader reads, the messages of the feed
// are held back, and are merged with its pages by ID:
//
//	loader.sync ─> emitSyncPage for each page ─> finishSync, which emits the remaining held messages

// emitMissed sends the messages in "found", which were read from the store, to the key's
// subscribers.
//
// Pattern subscribers get a message only from the node that appended it. So they get these messages
// only if isOwnAppend is true, which means that this node appended them.
func (e *emitter) emitMissed(at location, found []message.Message, isOwnAppend bool) (touched SinkSet) {
	c := at.channel
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	for i := range found {
		posted, emitted := e.emitToKey(c, &found[i])
		touched |= posted
		if emitted && isOwnAppend {
			posted, _ = e.postPatterns(&found[i])
			touched |= posted
		}
	}
	return touched
}

// emitSyncPage emits a page that loader.sync has read, merged in ID order with the held messages of
// the feed.
func (e *emitter) emitSyncPage(at location, found []message.Message) (touched SinkSet) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	// Emitting the page marks a cold channel as loaded. It must not count as up to date before
	// finishSync, because the read of the next page may fail.
	c.state |= needsSync
	for i := range found {
		touched |= e.emitHeld(c, found[i].ID)
		posted, _ := e.emitToKey(c, &found[i])
		touched |= posted
	}
	return touched
}

// finishSync ends a round of loader.sync. "last" is the key's last stored ID at the start of the
// round. If another read has been requested meanwhile, the result "again" is true. Otherwise the
// channel is up to date, and emits the rest of its held messages. For isConclusive, see
// loader.isReadConclusive.
func (e *emitter) finishSync(at location, last int64, isConclusive bool) (touched SinkSet, again bool) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()

	c := at.channel
	touched = e.skipTo(c, last)
	if c.extra != nil && c.extra.mustReadAgain {
		c.extra.mustReadAgain = false
		return touched, true
	}

	c.state &^= needsSync
	if isConclusive {
		c.resolveUnknown()
	}
	if c.state.has(relayed) {
		c.state |= positioned
	}
	touched |= e.restartEstimatedFeeds(c)
	return touched | e.emitHeld(c, math.MaxInt64), false
}

// restartEstimatedFeeds runs at the key's owner, when c has read the store. A feed that began while
// the store was unreadable started at a guessed ID (Hub.beginEstimatedFeed), so its relay may lack
// messages. Ending that feed makes the relay ask for a new one, and read the store. That is
// needless if the key has no stored message. The caller holds the bucket's lock.
func (e *emitter) restartEstimatedFeeds(c *Channel) (touched SinkSet) {
	if c.extra == nil {
		return 0
	}
	c.eachSlot(func(s slot) {
		if c.lastStored > 0 && c.extra.estimatedFeeds.has(s.sink) {
			e.sinks[s.sink].DisconnectForGap(c, s.ref)
			touched.add(s.sink)
		}
	})
	c.extra.estimatedFeeds = 0
	return touched
}

// emitFromFeed emits m, which was received from the node that owns the key. It skips m if messages
// up to m.ID have already been emitted. The caller holds the bucket's lock.
func (e *emitter) emitFromFeed(c *Channel, m *message.Message) (touched SinkSet) {
	if !m.Stored() {
		// emitToKey checks Prev only in a stored message. In a feed, the Prev of an unstored one is
		// the owner's last stored ID, and so reveals a missed message, too.
		touched = e.skipTo(c, m.Prev)
	}
	posted, _ := e.emitToKey(c, m)
	return touched | posted
}

// emitHeld emits the held messages of c whose ID is less than the argument "below". A message is
// held if the key's owner sends it while this node is reading the store. The caller holds the
// bucket's lock.
func (e *emitter) emitHeld(c *Channel, below int64) (touched SinkSet) {
	x := c.extra
	if x == nil {
		return 0
	}
	for len(x.held) > 0 && x.held[0].ID < below {
		m := x.held[0]
		x.held[0] = nil
		x.held = x.held[1:]
		x.heldBytes -= m.Size()
		touched |= e.emitFromFeed(c, m)
	}
	if len(x.held) == 0 {
		x.held = nil
	}
	return touched
}
