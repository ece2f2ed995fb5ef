package channel

import (
	"gopush/internal/message"
	"gopush/internal/store"
)

// If an append has an unknown outcome, its channel remembers the IDs of the messages in doubt.
// Until a read of the store has settled the outcome, no higher ID may be emitted; see "Storing" in
// the package comment. The caller of each function in this file holds the bucket's lock.

// noteUnknownOutcome tells the other parts of the hub that the entry e of c may or may not be
// stored.
func (h *Hub) noteUnknownOutcome(c *Channel, e *store.Entry) {
	h.clock.advanceGeneration(e.Owner) // After the key's next claim, the store refuses a late e.
	h.net.noteUnknown(c.key)           // The safety net looks for e, even if c is removed.

	if e.Replaces { // The store may have removed an older version, whose ID is not known.
		h.NoteRemoved(e.Key, store.UnknownVersion)
	}
}

// markUnknown records that the message with the given ID may or may not be stored.
func (c *Channel) markUnknown(id int64) {
	x := c.ensureExtra()
	if c.lowestUnknownID() == 0 { // No earlier ID is still in doubt, so the range begins anew.
		x.unknownIDs = message.IDRange{First: id, Last: id}
	}
	x.unknownIDs.First = min(x.unknownIDs.First, id)
	x.unknownIDs.Last = max(x.unknownIDs.Last, id)
	c.state |= outcomeUnknown
}

// lowestUnknownID returns the lowest ID in doubt that c could still emit, or 0 if there is none.
// IDs up to c.newestID() do not count, because the channel has passed them.
func (c *Channel) lowestUnknownID() int64 {
	if !c.state.has(outcomeUnknown) || c.extra.unknownIDs.Last <= c.newestID() {
		return 0
	}
	return max(c.extra.unknownIDs.First, c.newestID()+1)
}

// resolveUnknown records that a conclusive read (loader.isReadConclusive) has settled the outcome.
//
// If the key has moved to another node since the append, c is a relay. It has then only assumed
// that the new owner's claim makes the store refuse the append. But that owner claims the key at
// its next push, which may not have come yet. So the relay must claim the key before it assigns
// another ID itself. If the append is still applied, the safety net finds its message.
func (c *Channel) resolveUnknown() {
	if c.state.has(outcomeUnknown) && c.state.has(relayed) {
		c.state |= notClaimed
	}
	c.state &^= outcomeUnknown
}
