package channel

// This file enforces the rule of the cursor; see "The cursor" in the package comment. The caller of
// each function holds the bucket's lock.

// cursor returns the ID up to which the listeners of c have received the stored messages, or do not
// need them. In a cold channel, that is the ID after which the listeners began.
func (c *Channel) cursor() int64 {
	if c.state.has(loaded) {
		// This is normally lastStored, because only unstored messages lie between it and highWater.
		// But a relay may have moved highWater back to where its feed begins, and then lacks the
		// rest.
		return min(c.lastStored, c.highWater)
	}
	return c.highWater
}

// lacks reports whether c has yet to emit the stored message with the given ID. The result is false
// if c is nil.
func (c *Channel) lacks(id int64) bool { return c != nil && id > c.cursor() }

// skipTo records that the stored messages up to the given ID will not be posted any more. If the
// listeners lack any of those messages, it first sends the listeners back to the store.
func (e *emitter) skipTo(c *Channel, id int64) (touched SinkSet) {
	if c.lacks(id) {
		touched = e.disconnectForGap(c)
	}
	e.setCursor(c, id)
	return touched
}

// setCursor records that the key has a stored message with the given ID, or none if the ID is 0. No
// subscriber may lack the messages up to that ID.
func (e *emitter) setCursor(c *Channel, id int64) {
	if !c.state.has(loaded) {
		e.wakeReads(c, id) // A cold channel does not know how far its blocking reads have got.
		c.lastStored = id  // The old value is not valid, so it must not win below.
		c.state |= loaded
	}
	c.lastStored = max(c.lastStored, id)
	c.highWater = max(c.highWater, id)
}

// markLoaded sets the cursor of a cold channel to the key's last stored ID. No subscriber may need
// the messages up to that ID.
func (e *emitter) markLoaded(c *Channel, last int64) {
	e.setCursor(c, last)
	c.resetEstimatedHighWater()
}

// mayBeUnnoticed reports whether the stored message with the given ID may come from a process that
// this node has not noticed, so that the subscribers of the cold channel c still need it. A node
// cannot be sure that it is alone on a shared store, because the other instance of a deploy may
// return from an outage at any moment.
//
// An ID that the subscribers lack counts as such a message, unless XADD may have chosen it, or it
// only marks a loss.
func (h *Hub) mayBeUnnoticed(c *Channel, id int64) bool {
	if h.shared == nil || c.receivers() == 0 || !c.lacks(id) {
		return false
	}

	// An ID that XADD has chosen says nothing about the time of its push (clock_chosen.go). Such a
	// message counts as older than the subscriptions, because a cold channel has seen no push
	// since.
	mayBeChosenHere := id <= h.table.locate(c).bucket.lastChosen
	isAheadOfAllClocks := id > h.HighestID()
	if mayBeChosenHere || isAheadOfAllClocks {
		return false
	}

	// After a loss, the store reports the ID of the loss as the last ID of older keys. That is no
	// message.
	lastLoss := h.shared.Created() // or the store's creation, if it has lost nothing
	return id > lastLoss
}
