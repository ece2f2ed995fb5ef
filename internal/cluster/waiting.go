package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/base/sleep"
	"gopush/internal/channel"
)

// A push whose owner cannot be reached waits until the owner is back or its key has a new one.
//
//	Push    | Situation                                            | The push
//	new     | its owner is reachable, and no push to its key waits | goes to the hub or a link
//	new     | otherwise                                            | waits if it can (see wait)
//	sent    | its link breaks                                      | waits, if it may be sent again
//	waiting | its owner, old or new, becomes reachable             | goes to the hub or a link
//	waiting | its time is up, or its caller has left               | fails with ErrUnreachable
//
// Waiting pushes are started in the order of their arrival, by a single goroutine.

const (
	// waitingPollInterval is the pause between two checks of the waiting pushes.
	waitingPollInterval = 20 * time.Millisecond
	// waitingRefreshInterval is how often the registry is read while pushes wait. A push waits only
	// one second longer than the registry keeps a dead owner. At the registry's usual interval, this
	// node could learn of the new owner too late.
	waitingRefreshInterval = 250 * time.Millisecond
)

// wait lets the pushes of p wait for their owner. It returns an error if they cannot wait.
func (k *Keys) wait(p *ownerBatch) error {
	// This node knows no ring, although it has had enough time since its start to learn of one.
	if p.view.ring == nil && time.Since(k.topology.started) > k.topology.maxPushWait {
		return errNoNodes
	}
	// The registry would have removed a dead node by now, so the owner is alive and cut off from
	// this node. Waiting would only tie up the connections of the backends.
	if l := p.view.links[p.owner]; l != nil && l.DownFor() > 2*k.topology.maxPushWait {
		return p.unreachableError()
	}
	// Nobody needs the result any more.
	if p.hasLeft() {
		return p.unreachableError()
	}

	if hadRoom := k.waiting.add(p); !hadRoom {
		return fmt.Errorf("%w, and no more pushes can wait for it", p.unreachableError())
	}
	return nil
}

// runWaiting starts or fails the waiting pushes until ctx ends, and then fails the remaining ones.
func (k *Keys) runWaiting(ctx context.Context) {
	var queue []*ownerBatch
	var refresh pace.Throttle
	for ctx.Err() == nil {
		queue = k.waiting.takeArrived(queue)
		lengthBefore := len(queue)
		queue = k.makePass(ctx, queue)

		switch {
		case len(queue) == 0:
			queue = nil // Free the array.
			k.waiting.awaitArrival(ctx)
		case len(queue) == lengthBefore:
			// The pass has probably released nothing, so pause. Arrivals and splits also change the
			// length, but a wrong guess costs only one pause or one extra pass.
			if refresh.Allow(waitingRefreshInterval) {
				k.topology.refreshRegistry()
			}
			sleep.For(ctx, waitingPollInterval)
		}
	}

	k.waiting.stop()
	k.failWaiting(k.waiting.takeArrived(queue))
}

// makePass assigns the waiting pushes to their current owners, and releases those that need not
// wait any longer. It returns the others.
func (k *Keys) makePass(ctx context.Context, queue []*ownerBatch) (stillWaiting []*ownerBatch) {
	v := k.topology.view.Load()

	// Unstored pushes to a new owner would be lost if they came too early; see settling.go.
	if slices.ContainsFunc(queue, func(p *ownerBatch) bool { return p.hasMovedUnstored(v) }) {
		k.awaitSettled(ctx, v)
		queue = k.waiting.takeArrived(queue) // Earlier pushes may have returned from a link meanwhile.
	}
	return k.releaseWaiting(v, splitAgain(v, queue))
}

// releaseWaiting starts the batches whose owners can be reached, and fails those that may not wait
// any longer. It returns the others, in the array of queue.
func (k *Keys) releaseWaiting(v *view, queue []*ownerBatch) (stillWaiting []*ownerBatch) {
	now := time.Now()
	// An owner that was unreachable once stays so for this pass. If it returned meanwhile, it would
	// otherwise get a later push before an earlier one.
	unreachable := map[string]bool{}
	var posted channel.SinkSet

	stillWaiting = queue[:0]
	for _, p := range queue {
		if !v.reaches(p.owner) {
			unreachable[p.owner] = true
		}
		isReachable := !unreachable[p.owner]

		reasonToFail := k.findReasonToFail(p, isReachable, now)
		if reasonToFail == nil && !isReachable {
			p.noteWait()
			stillWaiting = append(stillWaiting, p)
			continue
		}

		posted |= k.release(p, reasonToFail) // Without a reason to fail, this starts the pushes.
		if k.IsFull() {                      // The hub must drain before it gets the next batch.
			k.Flush(posted)
			k.AwaitRoom()
		}
	}

	clear(queue[len(stillWaiting):]) // The array must not keep the released pushes in memory.
	k.Flush(posted)
	return stillWaiting
}

// findReasonToFail returns the error with which the waiting batch p must fail now, or nil.
func (k *Keys) findReasonToFail(p *ownerBatch, isOwnerReachable bool, now time.Time) error {
	if err := k.refusalError(); err != nil { // The other nodes do not admit this one.
		return err
	}
	hasTimedOut := !isOwnerReachable && now.Sub(p.started) >= k.topology.maxPushWait
	if p.hasLeft() || hasTimedOut {
		return p.unreachableError()
	}
	return nil
}

// failWaiting fails all batches of queue, because this node stops.
func (k *Keys) failWaiting(queue []*ownerBatch) {
	var posted channel.SinkSet
	for _, p := range splitAgain(k.topology.view.Load(), queue) {
		posted |= k.release(p, cmp.Or(k.refusalError(), p.unreachableError()))
	}
	k.Flush(posted)
}

// splitAgain returns the batches of queue, divided among the owners that their keys have in v.
func splitAgain(v *view, queue []*ownerBatch) []*ownerBatch {
	if !slices.ContainsFunc(queue, func(p *ownerBatch) bool { return p.view != v }) {
		return queue
	}
	all := make([]*ownerBatch, 0, len(queue))
	for _, p := range queue {
		parts := p.splitByOwner(v)
		p.remaining.Add(int32(len(parts)) - 1) // The call now waits for the parts instead of p.
		all = append(all, parts...)
	}
	return all
}

// release ends the wait of p. It starts the pushes if err is nil, and otherwise fails them.
func (k *Keys) release(p *ownerBatch, err error) (posted channel.SinkSet) {
	// The caller may reuse the pushes as soon as it has their results.
	keys, bytes := make([]string, len(p.pushes)), waitingBytes(p.pushes)
	for i := range p.pushes {
		keys[i] = p.pushes[i].Key
	}
	// New pushes to these keys may pass only afterwards, or they would overtake those of p.
	defer k.waiting.remove(keys, bytes)
	if err != nil {
		return k.fail(p, err)
	}
	return k.send(p)
}
