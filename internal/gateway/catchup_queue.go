package gateway

import (
	"time"

	"gopush/internal/base/fair"
)

// Catch-ups that find no memory for their next page wait in the queue catchUps.waiting, where the
// addresses of their clients take turns. An entry stays in the queue even if its connection closes
// or its subscription ends. It is then called outdated.
//
// Waiting does not help if no client frees memory, so connections are closed in two cases:
//
//   - One address, the top address, uses nearly all memory, and another address waits.
//   - The queue is stalled: no catch-up has obtained memory for some seconds.

const (
	// memoryPollInterval is how often a loop checks whether its queued catch-ups can continue.
	memoryPollInterval = 20 * time.Millisecond
	// maxMemoryWait is how long output waits for memory before connections are closed to free some.
	maxMemoryWait = 5 * time.Second
	// maxShortageWait replaces maxMemoryWait while the kernel's memory is short (sockets.go).
	maxShortageWait = 30 * time.Second
)

// HasWaiting reports whether any catch-up waits for memory.
func (cu *catchUps) HasWaiting() bool { return cu.waiting.Len() > 0 }

// waitForMemory queues the catch-up r of c until there is memory for its next page.
func (cu *catchUps) waitForMemory(l *loop, c *conn, r *catchUp) {
	r.waitsFor = forMemory

	if cu.waiting.Len() == 0 {
		cu.waitingSince = time.Now()
	}
	cu.waiting.Add(l.peers.Address(l, c), c.id)
	l.g.Stats.WaitingForMemory.Add(1)

	// If the queue has twice as many entries as the loop has connections, most of them are
	// outdated.
	if cu.waiting.Len() > 2*int(l.load.Load()) {
		cu.pruneWaiting(l)
	}
}

// ContinueWaiting continues up to "budget" queued catch-ups for which there is memory. If the queue
// is stalled, it closes connections. It reports whether there is more to do in the next turn.
func (cu *catchUps) ContinueWaiting(l *loop, budget int) (more bool) {
	if l.g.sockets.IsShort() {
		cu.lastShortage = time.Now()
	}

	continued := 0
	for continued < budget && cu.continueNext(l) {
		continued++
	}
	if continued > 0 {
		l.g.memory.CatchUpProgress.Store(new(time.Now()))
	}

	if cu.waiting.Len() == 0 {
		return false
	}
	if continued == budget {
		return true
	}

	if cu.isStalled(l) {
		more = cu.freeMemory(l, budget)
	}
	l.wakeAt(time.Now().Add(memoryPollInterval))
	return more
}

// continueNext continues the first queued catch-up, or discards its entry if that is outdated. If
// there is no memory for it, another address may overtake. The result is false if the caller must
// stop, because the queue is empty or memory is lacking.
func (cu *catchUps) continueNext(l *loop) (mayGoOn bool) {
	first, ok := cu.waiting.First()
	if !ok {
		return false
	}
	if c := cu.findWaiting(l, first); c != nil && !cu.hasMemoryForNext(l, c.firstCatchUp()) {
		return cu.overtakeTopAddress(l)
	}

	cu.waiting.Next()
	cu.continueOne(l, first)
	return true
}

// overtakeTopAddress takes the first entry that is not of the top address, and closes connections
// of the top address to get memory for it. The result is that of continueNext. The memory becomes
// free only later, so the caller may go on only if the entry was outdated and needed none.
func (cu *catchUps) overtakeTopAddress(l *loop) (mayGoOn bool) {
	top := l.g.memory.FindTopAddress() // nil also while the search for it is in progress
	if top == nil {
		return false
	}
	other, ok := cu.waiting.NextFunc(func(from fair.Address, _ id) bool { return from != top.from })
	if !ok {
		return false
	}
	c := cu.findWaiting(l, other)
	if c == nil {
		cu.continueOne(l, other) // An outdated entry needs no memory.
		return true
	}

	// The connections are closed later, and maybe by another loop.
	top.free(c.firstCatchUp().nextPageSize(), func() {
		l.post(func(l *loop) { l.catchUp.continueOne(l, other) })
	})
	return false
}

// continueOne reads the next page for an entry that has been taken from the queue, unless the entry
// is outdated. The caller has found or freed the memory for that page.
func (cu *catchUps) continueOne(l *loop, id id) {
	l.g.Stats.WaitingForMemory.Add(-1)
	c := cu.findWaiting(l, id)
	if c == nil {
		return
	}

	r := c.firstCatchUp()
	r.waitsFor = forNothing
	// If c has pending output, the page is read when that output has been written.
	if c.out == nil {
		cu.readPage(l, c, r)
	}
}

// isStalled reports whether catch-ups have waited on this loop for maxMemoryWait or
// maxShortageWait, while no waiting catch-up of any loop has obtained memory. All loops count,
// because a loop that frees memory gives it to its own catch-ups before the other loops notice.
func (cu *catchUps) isStalled(l *loop) bool {
	// The longer wait applies while the kernel's memory is short, and for a while afterwards,
	// because the clients still need time to receive the pages that were held back.
	wait := maxMemoryWait
	if time.Since(cu.lastShortage) < maxMemoryWait {
		wait = maxShortageWait
	}

	progress := l.g.memory.CatchUpProgress.Load()
	hasProgress := progress != nil && time.Since(*progress) <= wait
	return time.Since(cu.waitingSince) > wait && !hasProgress
}

// freeMemory closes connections so that the first queued catch-up can read its page. It reports
// whether there is more to do in the next turn.
func (cu *catchUps) freeMemory(l *loop, budget int) (more bool) {
	// If the last search has found a top address, the other clients are not at fault.
	if top := l.g.memory.TopAddress.Load(); top.exists() {
		top.free(pageReserve, func() {})
		return false
	}

	target := l.g.memory.CatchUpLimit() - int64(cu.neededByFirst(l))
	return l.memory.CloseLargest(l, target, budget)
}

// neededByFirst returns how many bytes the first queued catch-up needs for its next page.
func (cu *catchUps) neededByFirst(l *loop) int {
	first, _ := cu.waiting.First()
	if c := cu.findWaiting(l, first); c != nil {
		return c.firstCatchUp().nextPageSize()
	}
	return pageReserve
}

// findWaiting returns the connection of an entry of the queue, or nil if the entry is outdated.
func (cu *catchUps) findWaiting(l *loop, id id) *conn {
	if c := l.find(id); c != nil && c.firstCatchUp() != nil && c.firstCatchUp().waitsFor == forMemory {
		return c
	}
	return nil
}

// pruneWaiting removes the outdated entries from the queue.
func (cu *catchUps) pruneWaiting(l *loop) {
	before := cu.waiting.Len()
	cu.waiting.Keep(func(id id) bool { return cu.findWaiting(l, id) != nil })
	l.g.Stats.WaitingForMemory.Add(int64(cu.waiting.Len() - before))
}
