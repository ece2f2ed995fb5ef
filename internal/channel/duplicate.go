package channel

import (
	"errors"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A push is a duplicate if a message with the same idempotency key was stored before. The push is
// acknowledged with the ID of that original message, and subscribers get nothing. Detecting
// duplicates is left to the store, because a node does not know about pushes made on other nodes,
// nor whether a write that timed out was applied.
//
// One append can contain several messages of a key, and each names the ID of the message before it
// (Prev). A duplicate is not stored, so the Prev of the next message names an ID that does not
// exist. The store therefore stores none of the key's later messages in that append, and reports
// which of them are duplicates, too. All these later pushes are requeued. The duplicates among them
// wait in the queue only to be acknowledged in order. The other pushes get new IDs and are sent to
// the store again.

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

// acknowledgeDuplicate completes the push p, which repeats an earlier push. The receipt gets the ID
// of the original message.
func (p *pendingPush) acknowledgeDuplicate() {
	*p.receipt = message.Receipt{ID: p.id, Stored: true, Duplicate: true}
	p.call.completeOne()
}

// requeueFrom puts w.pushes[i:] back into their channel's queue, and marks those that the store
// reported as duplicates of earlier messages.
//
// It gets the store's results for the pushes after push i from w.nextResult. The caller has already
// taken the result for push i, and passes it as "original": the ID of the message that push i
// duplicates, or 0 if push i is not a duplicate.
func (w *keyBatch) requeueFrom(i int, original int64) {
	pushes := w.pushes[i:]
	if original > 0 {
		pushes[0].markDuplicate(original)
	}
	for _, p := range pushes[1:] {
		if p.push.Expire == 0 || p.isDuplicate {
			continue
		}
		if _, err := w.nextResult(); originalID(err) > 0 {
			p.markDuplicate(originalID(err))
		}
	}
	w.requeue(pushes)
}
