package channel

import (
	"math"

	"gopush/internal/message"
)

// An emitter posts messages to the sinks that have subscribers of their key or of a matching
// pattern.
type emitter struct {
	sinks    []Sink // set by Attach, before Run
	patterns patternSet
	stats    *Stats
}

// emit emits m, which was pushed on this node, to the subscribers of its key and of matching
// patterns, and returns their number. The caller holds the bucket's lock.
func (e *emitter) emit(c *Channel, m *message.Message) (touched SinkSet, subscribers int) {
	touched, emitted := e.emitToKey(c, m)
	if !emitted {
		return 0, 0
	}
	posted, more := e.postPatterns(m)
	return touched | posted, c.allSubscribers() + more
}

// emitToKey emits m to the subscribers of its key, and reports whether it did. It skips a message
// whose ID is not above c.highWater, because that would break the order. It does not post to
// pattern subscribers: if m comes from the key's owner or from the store, the node that accepted
// the push has already done so. The caller holds the bucket's lock.
func (e *emitter) emitToKey(c *Channel, m *message.Message) (touched SinkSet, emitted bool) {
	if m.Stored() {
		c.lastStored = max(c.lastStored, m.ID)
	}
	if m.ID <= c.highWater {
		e.stats.Late.Add(1)
		return 0, false
	}
	c.highWater = m.ID
	c.state |= hasEmitted
	c.eachSlot(func(s slot) {
		e.sinks[s.sink].Post(c, s.ref, m)
		touched.add(s.sink)
	})
	return touched, true
}

// emitUnstored emits an unstored message that has its ID, and acknowledges the push. The caller
// holds the bucket's lock.
func (e *emitter) emitUnstored(c *Channel, p *pendingPush) (touched SinkSet) {
	if p.failIfSkipped() {
		return 0
	}
	if p.isForPatternsOnly || c.receivers() == 0 {
		return e.emitToPatterns(p)
	}
	if c.state&loaded == 0 {
		e.stats.PrevUnknown.Add(1) // the store cannot be read, but the message is still delivered
	}
	m := &message.Message{Key: p.push.Key, ID: p.id, Prev: c.lastStored, GID: p.push.GID, Form: p.push.Form, Text: p.push.Text, Payload: p.push.Payload}
	touched, subscribers := e.emit(c, m)
	p.acknowledge(m.ID, false, subscribers)
	return touched
}

// emitToPatterns emits an unstored message to pattern subscribers only. The key had no subscribers
// of its own when the message got its ID. Prev is not set, because pattern subscribers do not
// resume. The caller holds the bucket's lock.
func (e *emitter) emitToPatterns(p *pendingPush) (touched SinkSet) {
	subscribers := 0
	if e.patterns.matches(p.push.Key) {
		m := &message.Message{Key: p.push.Key, ID: p.id, GID: p.push.GID, Form: p.push.Form, Text: p.push.Text, Payload: p.push.Payload}
		touched, subscribers = e.postPatterns(m)
	}
	p.acknowledge(p.id, false, subscribers)
	return touched
}

// postPatterns posts m to the subscribers of all patterns that match its key, and returns their
// number. The key's bucket is locked.
func (e *emitter) postPatterns(m *message.Message) (touched SinkSet, subscribers int) {
	all := e.patterns.all()
	for i := range all {
		p := &all[i]
		if !message.Match(p.channel.key, m.Key) {
			continue
		}
		subscribers += p.count
		for _, s := range p.slots {
			e.sinks[s.sink].Post(p.channel, s.ref, m)
			touched.add(s.sink)
		}
	}
	return touched, subscribers
}

// emitFromStore emits m, which was read from the store. If isOwnAppend is true, this node has
// stored m, and so must also post it to pattern subscribers. The caller holds the bucket's lock.
func (e *emitter) emitFromStore(c *Channel, m *message.Message, isOwnAppend bool) (touched SinkSet) {
	if isOwnAppend {
		touched, _ = e.emit(c, m)
	} else {
		touched, _ = e.emitToKey(c, m)
	}
	return touched
}

// emitMissed emits the messages in found, which were read from the store. hasGap means that the
// subscribers have missed other messages, so they are disconnected first. isOwnAppend means that
// this node has stored the messages, so they are also posted to pattern subscribers.
func (e *emitter) emitMissed(at location, found []message.Message, isOwnAppend, hasGap bool) (touched SinkSet) {
	c := at.channel
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	if hasGap {
		touched = e.disconnectForGap(c)
	}
	for i := range found {
		touched |= e.emitFromStore(c, &found[i], isOwnAppend)
	}
	return touched
}

// emitSyncPage emits a page of messages that loader.sync has read from the store, merged by ID with
// the held messages from the key's owner. hasGap means that the subscribers have missed messages,
// so they are disconnected first.
func (e *emitter) emitSyncPage(at location, found []message.Message, hasGap bool) (touched SinkSet) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if hasGap {
		touched |= e.disconnectForGap(c)
	}
	for i := range found {
		touched |= e.emitHeld(c, found[i].ID)
		posted, _ := e.emitToKey(c, &found[i])
		touched |= posted
	}
	return touched
}

// finishSync ends a pass of loader.sync over the store. It marks the channel as up to date, and
// emits the messages from the key's owner that were held back during the pass. If another pass was
// requested in the meantime, it does neither, and again is true.
//
// last is the key's last ID at the start of the pass. hasGap is as in emitSyncPage, and
// isConclusive is as in loader.sync.
func (e *emitter) finishSync(at location, last int64, hasGap, isConclusive bool) (touched SinkSet, again bool) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if hasGap {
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

// emitFromFeed emits m, which the key's owner has sent, unless the channel is already past its ID.
// The caller holds the bucket's lock.
func (e *emitter) emitFromFeed(c *Channel, m *message.Message) (touched SinkSet) {
	if m.ID <= c.highWater {
		return 0
	}
	// If m.Prev is new to the channel, the subscribers have missed the stored message before m.
	// That message reached the store late, or after this node had read the store.
	if m.Prev > c.highWater || c.state&loaded != 0 && m.Prev > c.lastStored {
		touched = e.disconnectForGap(c)
	}
	posted, _ := e.emitToKey(c, m)
	c.lastStored = max(c.lastStored, m.Prev)
	c.state |= loaded
	return touched | posted
}

// emitHeld emits the messages from the key's owner that were held back while the store was read. It
// stops at the first ID that is not less than below. The caller holds the bucket's lock.
func (e *emitter) emitHeld(c *Channel, below int64) (touched SinkSet) {
	x := c.extra
	if x == nil {
		return 0
	}
	for len(x.held) > 0 && x.held[0].ID < below {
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

// disconnectForGap disconnects the subscribers of c, which have missed a stored message. When they
// resume, they get that message or a gap notice. The caller holds the bucket's lock.
func (e *emitter) disconnectForGap(c *Channel) (touched SinkSet) {
	if c.receivers() == 0 {
		return 0
	}
	e.stats.GapDisconnects.Add(1)
	c.eachSlot(func(s slot) {
		e.sinks[s.sink].DisconnectForGap(c, s.ref)
		touched.add(s.sink)
	})
	return touched
}
