package channel

import (
	"errors"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A push is a duplicate if a message with the same idempotency key was stored before. The push is
// acknowledged with the ID of that original, and subscribers get nothing. Only the store can detect
// a duplicate, because a node knows neither the pushes of other nodes nor the fate of a write that
// timed out.
//
// A duplicate breaks the chain of Prev within its append. Suppose that a key has four entries:
//
//	Entry | The store's result                       | The push
//	A     | stored                                   | is acknowledged
//	B     | a duplicate                              | is acknowledged with the ID of its original
//	C     | out of order, because its Prev names B   | is requeued, and gets a new ID
//	D     | a duplicate                              | is requeued, only to be acknowledged after C

// originalID returns the ID of the original message if err is a *store.DuplicateError, and
// otherwise 0.
func originalID(err error) (original int64) {
	if d, ok := errors.AsType[*store.DuplicateError](err); ok {
		return d.ID
	}
	return 0
}

// markDuplicate marks p as a duplicate of the message with the given ID.
func (p *pendingPush) markDuplicate(id int64) { p.isDuplicate, p.id = true, id }

// markIfDuplicate calls markDuplicate if err, the store's result for p, reports a duplicate.
func (p *pendingPush) markIfDuplicate(err error) {
	if id := originalID(err); id > 0 {
		p.markDuplicate(id)
	}
}

// acknowledgeDuplicate completes the push p, which repeats an earlier push. The result gets the ID
// of the original message. If c has failed to read that message, it keeps trying. The caller holds
// the bucket's lock, and has c scheduled.
func (h *Hub) acknowledgeDuplicate(c *Channel, p *pendingPush) {
	if p.id > c.lastStored {
		c.state |= needsSync
	}
	h.relays.noteStored(h, c.key, p.arrived)
	*p.result = message.Result{ID: p.id, Stored: true, Duplicate: true}
	p.call.completeOne()
}
