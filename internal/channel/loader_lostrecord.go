package channel

import (
	"context"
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

// A keyRecord is what a read has shown of the store's record of a key. For example, if the
// channel's last stored ID is 20:
//
//	The store                                    | last | since | The record is
//	has 20, and then 24 with Prev 20             | 20   | 0     | intact
//	has evicted the key at 40                    | 0    | 40    | lost
//	has evicted it at 40, and has 48 with Prev 0 | 0    | 40    | lost
type keyRecord struct {
	last  int64 // Prev of the first message that is new to the channel, or else the key's last ID
	since int64 // the record is complete after this ID
}

// recordOf returns the record that a read has shown. "found" has the messages above the channel's
// cursor. hadMessages means that the channel knows of a stored message.
func (r *reader) recordOf(ctx context.Context, info store.Info, found []message.Message, hadMessages bool) keyRecord {
	last := info.Last
	if len(found) > 0 {
		last = found[0].Prev
	}

	// A key that had messages should not look new. If it does, the store may have had a loss that
	// it has not noticed, so that info.Since is too low. lastLoss makes it check.
	isRecordNew := info.Last == 0 || beginsChain(found)
	if hadMessages && isRecordNew {
		return keyRecord{last: last, since: max(info.Since, r.lastLoss(ctx))}
	}
	return keyRecord{last: last, since: info.Since}
}

// isRecordLost reports whether the store has lost the record that had the last stored message of c.
// The caller holds the bucket's lock.
func (l *loader) isRecordLost(h *Hub, c *Channel, record keyRecord) bool {
	if !c.state.has(loaded) {
		return false
	}

	// Both signs are needed: the store no longer knows the channel's last stored message, and its
	// present record of the key begins after that message.
	isMessageForgotten := record.last < c.lastStored
	isRecordNewer := c.lastStored < record.since
	if !isMessageForgotten || !isRecordNewer {
		return false
	}

	// A record that has merely reached the end of its lifetime is no loss.
	return c.lastStored > message.IDAt(h.clock.now().Add(-recordLifetime))
}

// resetIfRecordLost disconnects the subscribers if the store has lost its record of the key. The
// channel then goes on from the present record.
func (l *loader) resetIfRecordLost(h *Hub, at location, record keyRecord) SinkSet {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	if !l.isRecordLost(h, at.channel, record) {
		return 0
	}
	at.channel.lastStored = record.last
	return h.emitter.disconnectForGap(at.channel)
}
