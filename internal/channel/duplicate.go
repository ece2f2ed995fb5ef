package channel

import (
	"errors"
	"fmt"

	"gopush/internal/message"
)

// A push whose idempotency key was stored before is acknowledged with the original ID, and nothing
// is emitted. Only the store detects duplicates, because it also knows the pushes with an unknown
// outcome and those of other owners. The entries after a duplicate refer to an ID that does not
// exist, so they are built again. Duplicates among them keep their place in the queue, and are not
// sent to the store again.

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

// duplicateOf returns the original ID if err is a *Duplicate, and otherwise 0.
func duplicateOf(err error) (first int64) {
	var d *Duplicate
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

// requeueFrom requeues w.pushes[i:], and marks those that the store reported as duplicates. The
// caller has already taken the result of push i. first is the original ID if that push is a
// duplicate, or 0 if it must be appended again.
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
