package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/base/sleep"
	"gopush/internal/channel"
	"gopush/internal/message"
)

// A push whose owner cannot be reached waits until the owner is back or its key has a new one.
//
//	push ─> owner reachable, and no push to the key waits? ─ yes ─> hub or link ─> result
//	          │ no                                ^                       │ the link broke
//	          v                                   │                       │
//	     waitingPushes ── the ring or a link has changed     <────────────┘
//	          └─ time is up, the caller has left, or there is no room ─> ErrUnreachable
//
// Waiting pushes are started in the order of their arrival, by a single goroutine.

const (
	// maxWaitingBytes limits the memory of the waiting pushes. Further pushes fail at once. It is
	// below the limit of a link's queue, so that one new owner can take them all.
	maxWaitingBytes = 32 << 20
	// waitingPushOverhead is the approximate memory of a waiting push without its key and payload.
	waitingPushOverhead = 512
	// waitingPollInterval is the pause between two checks of the waiting pushes.
	waitingPollInterval = 20 * time.Millisecond
	// waitingRefreshInterval is how often the registry is read while pushes wait. A push waits only
	// one second longer than the registry keeps a dead owner. At the registry's usual interval, this
	// node could learn of the new owner too late.
	waitingRefreshInterval = 250 * time.Millisecond
)

// waitingPushes holds the pushes that wait for the owners of their keys.
type waitingPushes struct {
	count atomic.Int64  // the number of pushes; pushes take no lock while it is 0
	added chan struct{} // wakes Keys.runWaiting; capacity 1

	mu      sync.Mutex
	arrived []*ownerBatch  // the batches that Keys.runWaiting has not taken yet
	keys    map[string]int // the number of waiting pushes, by key
	bytes   int
	stopped bool
}

func waitingBytes(pushes []message.Push) (bytes int) {
	for i := range pushes {
		bytes += pushes[i].Size() + len(pushes[i].Key) + waitingPushOverhead
	}
	return bytes
}

// add adds a batch, and reports whether there was room for it. If no other batch waits, there is
// room for a batch of any size.
func (w *waitingPushes) add(p *ownerBatch) bool {
	bytes := waitingBytes(p.pushes)
	w.mu.Lock()
	defer w.mu.Unlock()

	isFull := w.bytes > 0 && w.bytes+bytes > maxWaitingBytes
	if w.stopped || isFull {
		return false
	}

	if w.keys == nil {
		w.keys = map[string]int{}
	}
	for i := range p.pushes {
		w.keys[p.pushes[i].Key]++
	}
	w.bytes += bytes
	w.count.Add(int64(len(p.pushes)))
	w.arrived = append(w.arrived, p)
	sleep.Signal(w.added)
	return true
}

// remove undoes add for a batch of the given size. The argument "keys" has the key of each of its
// pushes. New pushes to these keys then pass again, unless other pushes to them wait.
func (w *waitingPushes) remove(keys []string, bytes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range keys {
		w.keys[key]--
		if w.keys[key] == 0 {
			delete(w.keys, key)
		}
	}
	w.bytes -= bytes
	if w.count.Add(-int64(len(keys))) == 0 {
		w.keys = nil // A map never shrinks.
	}
}

// holdsKeyOf reports whether a push to the key of one of the given pushes waits.
func (w *waitingPushes) holdsKeyOf(pushes []message.Push) bool {
	if w.count.Load() == 0 {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(pushes, func(p message.Push) bool { return w.keys[p.Key] > 0 })
}

// stop makes all further calls of add fail.
func (w *waitingPushes) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
}

// takeArrived adds the new batches to queue, and returns it in the order in which the callers have
// started the pushes. Pushes that return from a broken link are older than those that already wait.
func (w *waitingPushes) takeArrived(queue []*ownerBatch) []*ownerBatch {
	w.mu.Lock()
	arrived := w.arrived
	w.arrived = nil
	w.mu.Unlock()
	if len(arrived) > 0 {
		queue = append(queue, arrived...)
		slices.SortFunc(queue, func(a, b *ownerBatch) int { return cmp.Compare(a.number, b.number) })
	}
	return queue
}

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
		v, waitingBefore := k.topology.view.Load(), len(queue)
		if slices.ContainsFunc(queue, func(p *ownerBatch) bool { return p.hasMovedUnstored(v) }) {
			k.awaitSettled(ctx, v) // The head of settling.go has the reason.
			queue = k.waiting.takeArrived(queue)
		}

		queue = k.releaseWaiting(v, queue)
		// If some batches were released and others remain, the next pass follows without a pause.
		switch {
		case len(queue) == 0:
			queue = nil // Free the array.
			select {
			case <-k.waiting.added:
			case <-ctx.Done():
			}
		case len(queue) == waitingBefore: // No batch could be released.
			if refresh.Allow(waitingRefreshInterval) {
				k.topology.refreshRegistry()
			}
			sleep.For(ctx, waitingPollInterval)
		}
	}

	k.waiting.stop()
	k.failWaiting(k.waiting.takeArrived(queue))
}

// releaseWaiting starts the batches whose owners can be reached, and fails those that may not wait
// any longer. It returns the others. The first matching row applies:
//
//	The cluster refuses this node            | fail
//	The caller has left                      | fail
//	The owner can be reached                 | start
//	The batch has waited for maxPushWait     | fail
//	Any other case                           | keep waiting
func (k *Keys) releaseWaiting(v *view, queue []*ownerBatch) (stillWaiting []*ownerBatch) {
	now := time.Now()
	// An owner that returns during this pass must not get a later push before an earlier one.
	unreachable := map[string]bool{}
	var posted channel.SinkSet

	queue = splitAgain(v, queue)
	stillWaiting = queue[:0]
	for _, p := range queue {
		if !v.reaches(p.owner) {
			unreachable[p.owner] = true
		}

		switch refusal := k.refusalError(); {
		case refusal != nil:
			posted |= k.release(p, refusal)
		case p.hasLeft():
			posted |= k.release(p, p.unreachableError())
		case !unreachable[p.owner]:
			posted |= k.release(p, nil)
		case now.Sub(p.started) >= k.topology.maxPushWait:
			posted |= k.release(p, p.unreachableError())
		default:
			p.noteWait()
			stillWaiting = append(stillWaiting, p)
			continue
		}

		// The batch has been released. A full hub must drain before it gets the next one.
		if k.IsFull() {
			k.Flush(posted)
			k.AwaitRoom()
		}
	}

	clear(queue[len(stillWaiting):]) // The array must not keep the released pushes in memory.
	k.Flush(posted)
	return stillWaiting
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
