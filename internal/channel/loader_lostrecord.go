package channel

import (
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// For each key, the store keeps a record with the key's last message ID. A store may lose this
// record together with all messages of the key, for example when a full Redis evicts them. This
// node's subscribers then miss any messages that another node had stored and this node had not read
// yet. Clients normally detect a gap from the next message's Prev (the ID of the previous stored
// message), but without the record, the store cannot set Prev correctly.
//
// The hub therefore disconnects the subscribers if the record is lost and another node may have
// written to the key. They resume and get a gap notice. Subscribers stay connected if this node
// owned the key all the time, or received the owner's messages without interruption, because then
// they missed nothing.

// recordLifetime is how long every store keeps the last ID of a key, minus a margin for clock
// differences.
const recordLifetime = 29 * 24 * time.Hour

// isRecordLost reports whether the store has lost its record of the key, which holds the key's last
// ID. The result is false for a key that never had a stored message. The caller holds the bucket's
// lock.
//
// The channel remembers the ID of the last stored message in c.lastStored. After a loss, these two
// values from the store contradict that ID:
//   - The argument "last" is below it. "last" is the key's last ID in the store or, if the store
//     has messages that are new to the channel, the ID that the first of them names as its
//     predecessor (Prev).
//   - The argument "since" is above it. "since" is store.Info.Since, the ID after which the store's
//     record is complete.
func (l *loader) isRecordLost(h *Hub, c *Channel, since, last int64) bool {
	return c.state&loaded != 0 && last < c.lastStored && c.lastStored < since && c.lastStored > message.IDAt(h.clock.now().Add(-recordLifetime))
}

// resetIfRecordLost reports whether the store has lost its record of the key's last ID, for example
// by eviction. If so, it resets the channel's last stored ID to match the store. The argument
// "found" holds the messages that the store returned for IDs above the channel's last stored ID.
func (l *loader) resetIfRecordLost(h *Hub, at location, info store.Info, found []message.Message) bool {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	last := info.Last
	if len(found) > 0 {
		last = found[0].Prev
	}
	if !l.isRecordLost(h, at.channel, info.Since, last) {
		return false
	}
	at.channel.lastStored = last
	return true
}
