package channel

import (
	"errors"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A push is a duplicate if its idempotency key was stored before. It is acknowledged with the ID of
// the original message, and nothing is emitted. Only the store detects duplicates, because only the
// store also knows about pushes with an unknown outcome and pushes made on other nodes.
//
// A duplicate is not stored. The key's next entry in the same append therefore has a Prev (previous
// message ID) that does not exist, and the store refuses that entry and the later ones. Their
// pushes are requeued and get new IDs. If some of those pushes are duplicates too, they keep their
// place in the queue, but are not sent to the store again.

// originalID returns the ID of the original message if err is a *store.DuplicateError, and
// otherwise 0.
func originalID(err error) (original int64) {
	var d *store.DuplicateError
	if err != nil && errors.As(err, &d) {
		return d.ID
	}
	return 0
}

// markDuplicate marks p as a duplicate of the message with the given ID.
func (p *pendingPush) markDuplicate(id int64) { p.isDuplicate, p.id = true, id }

// acknowledgeDuplicate acknowledges p as a duplicate.
func (p *pendingPush) acknowledgeDuplicate() {
	*p.receipt = message.Receipt{ID: p.id, Stored: true, Duplicate: true}
	p.call.completeOne()
}

// requeueFrom requeues w.pushes[i:], and marks the pushes that the store reported as duplicates.
// The caller has already consumed the result of push i. The argument "original" is the ID of the
// original message if push i is a duplicate, and 0 if push i must be appended again.
func (w *keyBatch) requeueFrom(i int, original int64) {
	pushes := w.pushes[i:]
	if original > 0 {
		pushes[0].markDuplicate(original)
	}
	for _, p := range pushes[1:] {
		if p.push.Expire == 0 || p.isDuplicate {
			continue
		}
		if _, err := w.nextResult(); err != nil {
			if id := originalID(err); id > 0 {
				p.markDuplicate(id)
			}
		}
	}
	w.requeue(pushes)
}
