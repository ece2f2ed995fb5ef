package channel

import (
	"errors"
	"fmt"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A push whose idempotency key was stored before is acknowledged with the original ID, and nothing
// is emitted. Only the store detects duplicates, because only the store also knows about pushes
// with an unknown outcome and pushes made on other nodes.
//
// A duplicate is not stored, so the entries after it in the same append have a prev that does not
// exist. Those entries are built again. If some of them are duplicates too, they keep their place
// in the queue, but are not sent to the store again.

// checkIdemKey rejects an idempotency key that is too long or belongs to an unstored message.
func checkIdemKey(p *message.Push) error {
	switch {
	case len(p.IdemKey) > message.MaxIdemKeyBytes:
		return fmt.Errorf("%w: it has %d bytes, at most %d may be", message.ErrIdemKey, len(p.IdemKey), message.MaxIdemKeyBytes)
	case p.Expire == 0:
		return fmt.Errorf("%w: a live-only message is remembered nowhere; store it (expire above 0), or leave the key out", message.ErrIdemKey)
	}
	return nil
}

// duplicateOf returns the original ID if err is a *DuplicateError, and otherwise 0.
func duplicateOf(err error) (first int64) {
	var d *store.DuplicateError
	if err != nil && errors.As(err, &d) {
		return d.Mid
	}
	return 0
}

// repeatsAs marks p as a duplicate of the message mid.
func (p *pending) repeatsAs(mid int64) { p.repeats, p.mid = true, mid }

// answerDuplicate acknowledges p as a duplicate.
func (p *pending) answerDuplicate() {
	*p.receipt = message.Receipt{Mid: p.mid, Stored: true, Duplicate: true}
	p.call.answered()
}

// requeueFrom requeues w.pushes[i:], and marks the pushes that the store reported as duplicates.
// The caller has already consumed the result of push i. If that push is a duplicate, the argument
// first is the ID of the original message. If it must be appended again, first is 0.
func (w *work) requeueFrom(i int, first int64) {
	pushes := w.pushes[i:]
	if first > 0 {
		pushes[0].repeatsAs(first)
	}
	for _, p := range pushes[1:] {
		if p.push.Expire == 0 || p.repeats {
			continue
		}
		if _, err := w.nextResult(); err != nil {
			if mid := duplicateOf(err); mid > 0 {
				p.repeatsAs(mid)
			}
		}
	}
	w.requeue(pushes)
}
