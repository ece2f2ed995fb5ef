package channel

import (
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A store may lose the record of a key together with all its messages, for example when a full
// Redis evicts it. Messages that another node stored before are then lost, and no later message
// reveals the gap through its prev (the ID of the previous stored message).
//
// The hub therefore disconnects the subscribers if the record is lost and another node may have
// written to the key. They resume and get a gap notice. Subscribers stay connected if this node
// ordered the key all the time, or received the owner's messages without interruption, because then
// they missed nothing.

// recordLifetime is how long every store keeps the last ID of a key, minus a margin for clock
// differences.
const recordLifetime = 29 * 24 * time.Hour

// isRecordLost reports whether the store has lost its record of c.lastStored, the last stored
// message that c knows. since is the key's Info.Since. last is what the store now has in place of
// that message: the Prev of the first newer message or, if there is none, the key's last ID. The
// result is false for a key that never had a stored message. The caller holds the bucket's lock.
func (l *loader) isRecordLost(h *Hub, c *Channel, since, last int64) bool {
	return c.state&loaded != 0 && last < c.lastStored && c.lastStored < since && c.lastStored > message.IDAt(h.clock.now().Add(-recordLifetime))
}

// resetIfRecordLost reports whether the store has lost the record of the channel's key. If so, it
// resets the channel's last stored ID to match the store. The slice found holds the stored messages
// that are newer than the last one the channel knew.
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
