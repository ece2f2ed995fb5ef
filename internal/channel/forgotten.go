package channel

import (
	"time"

	"gopush/internal/message"
)

// A store may lose the record of a key together with all its messages, for example when a full
// Redis evicts it. Messages that another node stored before are then lost, and no prev reveals the
// gap. So if another node may have written to the key and the record that the channel knew is lost,
// the subscribers are disconnected. They resume and get a gap notice. They stay connected if this
// node ordered the key all the time or had an unbroken feed, because then they missed nothing.

// remembered is how long every store keeps the last ID of a key, minus a margin for clock
// differences.
const remembered = 29 * 24 * time.Hour

// forgotten reports whether the store has lost the record of the last stored message that c knows.
// since is Info.Since. last is the prev of the store's first message above that one or, if there is
// none, the key's last ID. The result is false for a key that never had a stored message. The
// bucket is locked.
func (h *Hub) forgotten(c *Channel, since, last int64) bool {
	return c.state&loaded != 0 && last < c.stored && c.stored < since && c.stored > message.MidAt(h.clock.now().Add(-remembered))
}

// forget reports whether the store has lost the record of the channel's key. If so, it resets the
// channel's last stored ID to that of the store. found are the stored messages above the ID that
// the channel knew.
func (h *Hub) forget(at place, info Info, found []message.Message) bool {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	last := info.Last
	if len(found) > 0 {
		last = found[0].Prev
	}
	if !h.forgotten(at.channel, info.Since, last) {
		return false
	}
	at.channel.stored = last
	return true
}
