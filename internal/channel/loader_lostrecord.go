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
// The channel remembers the ID of the last stored message in c.lastStored. The record is lost if
// both of these conditions hold:
//   - last < c.lastStored: the store has forgotten that message.
//   - c.lastStored < since: the store's present record began after that message.
//
// The argument "since" is store.Info.Since. The argument "last" is normally the key's last ID in
// the store. If the store has messages that are new to the channel, "last" is the Prev field of the
// first new message.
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
