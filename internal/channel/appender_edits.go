package channel

import (
	"context"

	"gopush/internal/message"
)

// An edit is a push that corrects a stored message, which it names by the ID of its first version
// (Meta.First). It is built from the message's current version, so it can become outdated:
//
//  1. Two edits of one message arrive at the same time. Both are built from version 1.
//  2. The store takes the first as version 2, and refuses the second with store.ErrOrder.
//  3. The appender puts the refused push, and those after it, back into the channel's queue.
//  4. It rebuilds the edit from version 2 (rebuildEdit), and tries again.
//
// The key's other pushes wait meanwhile, so they cannot change the message yet again.

// rebuildEdit rebuilds the first waiting push of a channel if that push is an outdated edit, and
// reports whether it was. If the edited message no longer exists, the push fails instead.
// The calling appender has the channel, so the push stays first while the bucket is unlocked.
func (h *Hub) rebuildEdit(ctx context.Context, at location) (wasOutdated bool) {
	c := at.channel
	at.bucket.mu.Lock()
	p := c.firstWaitingEdit()
	at.bucket.mu.Unlock()
	if p == nil {
		return false
	}

	current, err := h.features.Versions.Current(ctx, c.key, p.push.Meta.First)
	if err != nil {
		return false // The store refuses an outdated edit again, which leads back here.
	}
	if p.push.Meta.FitsEdited(current) {
		return false // The edit is up to date, so the store has refused it for another reason.
	}

	caller := p.call.from
	at.bucket.mu.Lock()
	c.updateEdits(p.push.Meta.First, current)
	at.bucket.mu.Unlock()
	h.Flush(caller) // If p has failed, its event loop must be woken.
	return true
}

// firstWaitingEdit returns the first waiting push if that is an edit that the store checks, and
// otherwise nil. The caller holds the bucket's lock.
func (c *Channel) firstWaitingEdit() *pendingPush {
	if !c.hasWaitingPushes() {
		return nil
	}
	if p := c.extra.queue[0]; p.replaces && p.push.Meta.IsEdit() && !p.isDuplicate {
		return p
	}
	return nil
}

// updateEdits rebuilds the waiting edits of one message so that they are based on its current
// version. The argument "first" is the message's first ID. If current is nil, the message no longer
// exists, and the push at the front of the queue fails. The caller holds the bucket's lock.
func (c *Channel) updateEdits(first int64, current *message.Message) {
	x := c.extra
	// A push fails after maxRequeues. The later pushes were requeued only because of the edit, so
	// that attempt does not count against them.
	for _, p := range x.queue[1:] {
		p.requeues = max(p.requeues-1, 0)
	}
	if current == nil {
		x.queue[0].fail(message.NoMessageError(first))
		x.queue = x.queue[1:]
		return
	}
	for _, p := range x.queue {
		if p.push.Meta.IsEdit() && p.push.Meta.First == first {
			p.push = new(p.push.AsEditOf(current))
		}
	}
}
