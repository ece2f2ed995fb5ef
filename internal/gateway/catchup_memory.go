package gateway

import (
	"time"
	"unsafe"

	"gopush/internal/base/fair"
	"gopush/internal/channel"
	"gopush/internal/message"
)

// A catch-up reads a page only if the memory budget allows it. The last quarter of max_memory_bytes
// is reserved for live messages. Catch-ups that find no memory are queued, and their addresses take
// turns. sender_limits.go says when they close other connections to get memory.

const (
	// pageReserve is the minimum number of bytes reserved for a page that is being read. Package
	// channel reads 64 KiB of payload for a page.
	pageReserve = 80 << 10
	// memoryPollInterval is how often a loop checks whether its queued catch-ups can continue.
	memoryPollInterval = 20 * time.Millisecond
	// maxMemoryWait is how long output waits for memory before connections are closed to free some.
	maxMemoryWait      = 5 * time.Second
	liveReserveDivisor = 4 // catch-ups leave 1/liveReserveDivisor of max_memory_bytes free

	// While the kernel's memory is short, a page stays in its queue until the client has received
	// it. Pages then have about shortPage bytes, and maxShortageWait replaces maxMemoryWait.
	shortPage       = 16 << 10
	maxShortageWait = 30 * time.Second
)

// size returns the bytes of memory that r uses, including the reservation for a page being read.
func (r *catchUp) size() (n int) {
	n = int(unsafe.Sizeof(*r)) + r.bytes + cap(r.buffered)*int(unsafe.Sizeof((*message.Message)(nil)))
	if r.reading {
		n += r.nextPageSize()
	}
	return n
}

// nextPageSize returns the estimated size of r's next page in bytes.
func (r *catchUp) nextPageSize() int { return max(r.pageSize, pageReserve) }

// hasMemoryForNext reports whether the memory budget allows reading the next page of r.
func (cu *catchUps) hasMemoryForNext(l *loop, r *catchUp) bool { return cu.MayUse(l, r.nextPageSize()) }

// MayUse reports whether the memory budget allows catch-ups to use the given number of
// additional bytes. If no memory is in use, any size is allowed, because waiting would not help.
func (cu *catchUps) MayUse(l *loop, size int) bool {
	used := l.g.memory.Used() + l.memory.Ledger.Growth()
	return used+int64(size) <= l.g.memory.CatchUpLimit() || used == 0
}

// numSendable returns how many of the missed messages c should get now, which is at least one if
// there are any. The others are read again later, so they wait in the store and not in memory.
// The room is what the socket may get now, but at least shortPage. The count includes the first
// message that exceeds it.
func (cu *catchUps) numSendable(l *loop, c *conn, missed []message.Message) (n int) {
	room := max(l.sockets.Allow(l, c, sizeOf(missed)), shortPage)
	for ; n < len(missed) && room >= 0; n++ {
		room -= sizeOf(missed[n : n+1])
	}
	return n
}

// mayKeepPage reports whether the memory budget allows c to keep a page that has just been read.
// The size of a page is known only after the read. If the page is larger than the memory that r had
// reserved, r reserves the larger size from now on.
func (cu *catchUps) mayKeepPage(l *loop, c *conn, r *catchUp, page *channel.Page) bool {
	size := l.g.memory.CapPage(sizeOf(page.Messages))
	if size <= r.nextPageSize() {
		return true
	}
	r.pageSize = size
	l.memory.Update(c)
	return cu.hasMemoryForNext(l, r)
}

// waitForMemory queues the catch-up r of c until there is memory for its next page.
func (cu *catchUps) waitForMemory(l *loop, c *conn, r *catchUp) {
	r.waitsForMemory = true

	if cu.waiting.Len() == 0 {
		cu.waitingSince = time.Now()
	}
	cu.waiting.Add(l.peers.Address(l, c), c.id)
	l.g.Stats.WaitingForMemory.Add(1)
	// A closed connection stays in the queue. If the queue has twice as many entries as the loop has
	// connections, most of them are outdated.
	if cu.waiting.Len() > 2*int(l.load.Load()) {
		cu.pruneWaiting(l)
	}
}

// ContinueWaiting continues the queued catch-ups for which there is memory. The argument "budget"
// is the maximum number of catch-ups to continue. If no catch-up has obtained memory for the
// duration maxMemoryWait, ContinueWaiting closes connections to free memory. It reports whether
// there is more to do in the next turn.
func (cu *catchUps) ContinueWaiting(l *loop, budget int) (more bool) {
	if l.g.sockets.IsShort() {
		cu.lastShortage = time.Now()
	}

	continued := 0
	for ; continued < budget; continued++ {
		id, ok := cu.nextWaiting(l)
		if !ok {
			break
		}
		cu.continueOne(l, id)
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

// freeMemory closes connections so that the first queued catch-up can read its page. It reports
// whether there is more to do in the next turn.
func (cu *catchUps) freeMemory(l *loop, budget int) (more bool) {
	// TopAddress exists if one address uses nearly all memory. The other clients are then not at
	// fault, so only connections of that address are closed.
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

// isStalled reports whether catch-ups have waited on this loop for maxMemoryWait or
// maxShortageWait, while no waiting catch-up of any loop has obtained memory. All loops count,
// because a loop that frees memory gives it to its own catch-ups before the other loops notice.
func (cu *catchUps) isStalled(l *loop) bool {
	// The longer wait applies while the kernel's memory is short, and for a while afterwards, because
	// the clients still need time to receive the pages that were held back.
	wait := maxMemoryWait
	if time.Since(cu.lastShortage) < maxMemoryWait {
		wait = maxShortageWait
	}

	progress := l.g.memory.CatchUpProgress.Load()
	hasProgress := progress != nil && time.Since(*progress) <= wait
	return time.Since(cu.waitingSince) > wait && !hasProgress
}

// continueOne continues a catch-up that has been taken from the queue of catch-ups waiting for
// memory.
func (cu *catchUps) continueOne(l *loop, id id) {
	l.g.Stats.WaitingForMemory.Add(-1)
	if c := cu.findWaiting(l, id); c != nil {
		// If c has pending output, the page is read when that output has been written.
		c.aux.catchUp.waitsForMemory = false
		if c.out == nil {
			cu.readPage(l, c, c.aux.catchUp)
		}
	}
}

// nextWaiting takes the next catch-up from the queue if there is memory for it, and reports whether
// it did.
//
// If memory is short because one address uses nearly all of it, nextWaiting instead takes a
// catch-up of another address and returns false. That catch-up continues by itself once connections
// of the first address have been closed.
func (cu *catchUps) nextWaiting(l *loop) (next id, ok bool) {
	first, ok := cu.waiting.First()
	if !ok {
		return next, false
	}
	// An outdated entry needs no memory. The caller takes it, and continueOne ignores it.
	if c := cu.findWaiting(l, first); c == nil || cu.hasMemoryForNext(l, c.aux.catchUp) {
		return cu.waiting.Next()
	}

	top := l.g.memory.FindTopAddress()
	if top == nil {
		return next, false
	}
	next, ok = cu.waiting.NextFunc(func(a fair.Address, _ id) bool { return a != top.from })
	c := cu.findWaiting(l, next)
	if !ok || c == nil {
		return next, ok // No other address waits, or its entry is outdated.
	}

	top.free(c.aux.catchUp.nextPageSize(), func() {
		l.post(func(l *loop) { l.catchUp.continueOne(l, next) })
	})
	return next, false
}

// findWaiting returns the connection with the given id if it is still waiting for memory, and nil
// otherwise.
func (cu *catchUps) findWaiting(l *loop, id id) *conn {
	if c := l.find(id); c != nil && c.firstCatchUp() != nil && c.firstCatchUp().waitsForMemory {
		return c
	}
	return nil
}

// pruneWaiting removes connections that no longer wait for memory from the queue.
func (cu *catchUps) pruneWaiting(l *loop) {
	before := cu.waiting.Len()
	cu.waiting.Keep(func(id id) bool { return cu.findWaiting(l, id) != nil })
	l.g.Stats.WaitingForMemory.Add(int64(cu.waiting.Len() - before))
}
