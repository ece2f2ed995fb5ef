package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
)

const (
	// maxWaitingBytes limits the memory of the waiting pushes. Further pushes fail immediately. It
	// is below the limit of a link's queue, so that one new owner can take them all.
	maxWaitingBytes = 32 << 20
	// waitingPushOverhead is the approximate memory of a waiting push without its key and payload.
	waitingPushOverhead = 512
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

// awaitArrival waits until a batch has been added, or ctx ends.
func (w *waitingPushes) awaitArrival(ctx context.Context) {
	select {
	case <-w.added:
	case <-ctx.Done():
	}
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
