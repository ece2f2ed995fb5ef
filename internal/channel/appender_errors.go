package channel

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// An append has an entry for each push whose message is to be stored, and the store returns a
// result for each entry. This file handles the results that are errors. chooseRetry picks one of
// two ways:
//
//   - The push is tried again. It goes back into the channel's queue with all later pushes, so that
//     they keep their order (retryFrom).
//   - The push fails (failEntry), and so do the key's later entries, which build on it through Prev.

// A retry says whether a push whose message was not stored is tried again, and after which step.
type retry uint8

const (
	noRetry         retry = iota
	retryAtOnce           // the message only needs another Prev
	retryAfterClaim       // another node owns the key
	retryAfterRead        // the key has stored messages that the channel has not emitted
)

// appendErrors describes the errors of a key's earlier entries in the same append.
type appendErrors struct {
	first        error // why the first push has failed, or nil; the later ones then fail too
	sawDuplicate bool  // the store has skipped an entry, which the next one names in Prev
}

// chooseRetry decides about the push p, for whose message the store has returned err. The first
// matching row applies:
//
//	Situation                                      | Result
//	an earlier message of the key has failed       | noRetry
//	out of order, because a duplicate was skipped  | retryAtOnce
//	p was requeued too often                       | noRetry
//	a duplicate of a message that was not emitted  | retryAfterRead
//	another node owns the key                      | retryAfterClaim
//	out of order                                   | retryAfterRead
//	any other error                                | noRetry
func (w *keyBatch) chooseRetry(p *pendingPush, err error, earlier *appendErrors) retry {
	// A push that names its predecessor (Push.After) would be refused again.
	isOutOfOrder := errors.Is(err, store.ErrOrder) && p.push.After == 0
	// Subscribers must get the original message before its duplicate is acknowledged.
	repeatsUnreadMessage := originalID(err) > w.channel.lastStored

	switch {
	case earlier.first != nil:
		return noRetry
	case isOutOfOrder && earlier.sawDuplicate:
		return retryAtOnce
	case !p.mayRequeue():
		return noRetry
	case repeatsUnreadMessage:
		return retryAfterRead
	case isOwnedError(err):
		return retryAfterClaim
	case isOutOfOrder:
		return retryAfterRead
	}
	return noRetry
}

func isOwnedError(err error) bool { return errors.As(err, new(*store.OwnedError)) }

// retryFrom puts w.pushes[i] and all later pushes back into the channel's queue. err is the store's
// result for push i. The results of the later pushes matter only if they report duplicates.
func (w *keyBatch) retryFrom(i int, err error) {
	w.pushes[i].markIfDuplicate(err)
	for _, p := range w.pushes[i+1:] {
		if p.hasEntry() {
			_, err := w.nextResult() // Each call consumes one result, in the order of the entries.
			p.markIfDuplicate(err)
		}
	}
	w.requeue(w.pushes[i:])
}

// requeue puts pushes back at the front of the channel's queue, and counts the attempt. It clears
// their IDs, except in a duplicate, which has the ID of its original.
func (w *keyBatch) requeue(pushes []*pendingPush) {
	if len(pushes) == 0 {
		return
	}
	for _, p := range pushes {
		p.requeues++
		if !p.isDuplicate {
			p.id = 0
		}
	}
	x := w.channel.ensureExtra()
	x.queue = slices.Concat(pushes, x.queue)
}

// failEntry fails the push p, for whose entry the store has returned err, and returns the cause.
// firstErr is why an earlier push of the key has failed, or nil. The caller holds the bucket's
// lock.
//
// Suppose that a key has the entries A and B, and that the disk is full. The store returns that
// error for A, but only store.ErrOrder for B, whose Prev names A. The cause is the full disk in
// both cases.
func (c *Channel) failEntry(p *pendingPush, err, firstErr error) (cause error) {
	cause = p.causeOfFailure(err, firstErr)

	hasStreamChanged := errors.Is(err, store.ErrOrder) && p.push.After != 0
	if hasStreamChanged {
		c.state |= needsSync // The stream has a message that the channel may not have emitted.
	}
	if isUnknown(cause) {
		c.markUnknown(p.id)
	}
	if isUnknown(cause) && c.state.has(relayed) {
		c.state |= needsSync // This holds back the feed, which could overtake the message in doubt.
	}

	// After a failure, the later pushes of the same call report ErrSkipped. That promises that the
	// message was not stored, so it must not hide an unknown outcome of this very entry.
	isSkipped := p.followsFailure() && !isUnknown(err)
	if isSkipped {
		p.fail(message.ErrSkipped)
	} else {
		p.fail(cause)
	}
	return cause
}

// causeOfFailure translates the store's error for p into one that makes sense to the publisher.
func (p *pendingPush) causeOfFailure(err, firstErr error) error {
	switch {
	case !errors.Is(err, store.ErrOrder):
		return err
	case p.push.After != 0:
		return message.ErrStreamChanged
	case firstErr != nil:
		return firstErr // The entry is out of order only because its predecessor has failed.
	}
	return fmt.Errorf("%w: another node keeps appending to this key", store.ErrUnavailable)
}

// resolveConflict removes the reason why the store has refused the first waiting push of a channel,
// and then lets the pushes go on.
func (a *appender) resolveConflict(h *Hub, at location) {
	ctx, cancel := h.loader.contextFor(h, at)
	defer cancel()

	// The push may edit a message that has changed meanwhile, and is then rebuilt on the current
	// version. Any other conflict means that another node has stored messages.
	wasOutdatedEdit := h.rebuildEdit(ctx, at)
	if !wasOutdatedEdit {
		a.emitForeign(ctx, h, at)
	}

	at.bucket.mu.Lock()
	touched := h.reschedule(at)
	at.bucket.mu.Unlock()
	h.Flush(touched)
}

// emitForeign emits the messages that another node has stored for the channel's key.
func (a *appender) emitForeign(ctx context.Context, h *Hub, at location) {
	h.Stats.Conflicts.Add(1)
	at.bucket.mu.Lock()
	from := at.channel.lastStored
	isConclusive := h.loader.isReadConclusive(h, at.channel, nil)
	at.bucket.mu.Unlock()
	// The error can be ignored. If the other node's messages cannot be read now, the store refuses
	// this node's next append to the key too, and resolveConflict runs again.
	_ = h.loader.readMissed(ctx, h, at, from, isConclusive)
}
