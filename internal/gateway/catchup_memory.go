package gateway

import (
	"unsafe"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// A catch-up reads a page only if the memory budget allows it, and otherwise waits in a queue
// (catchup_queue.go). The size of a page is known only after the read, so a catch-up reserves an
// estimate, and checks again when it has the page.

const (
	// Catch-ups leave 1/liveReserveDivisor of max_memory_bytes free for live messages.
	liveReserveDivisor = 4
	// pageReserve is the minimum number of bytes reserved for a page that is being read. Package
	// channel reads 64 KiB of payload for a page.
	pageReserve = 80 << 10
	// shortPage is about how many bytes a page has while the kernel's memory is short (sockets.go).
	// A page then stays in the connection's queue until the client has received it.
	shortPage = 16 << 10
)

// size returns the bytes of memory that r uses, including the reservation for a page being read.
func (r *catchUp) size() (n int) {
	const pointerBytes = int(unsafe.Sizeof((*message.Message)(nil)))
	n = int(unsafe.Sizeof(*r)) + r.buffer.bytes + cap(r.buffer.messages)*pointerBytes
	if r.waitsFor == forRead {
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
	// The node's total lacks the changes that this loop has not published yet.
	used := l.g.memory.Used() + l.memory.Ledger.Growth()
	return used+int64(size) <= l.g.memory.CatchUpLimit() || used == 0
}

// numSendable returns how many of the missed messages c should get now. The others are read again
// later, so they wait in the store and not in memory.
func (cu *catchUps) numSendable(l *loop, c *conn, missed []message.Message) (n int) {
	roomInKernel := l.sockets.Allow(l, c, sizeOf(missed))
	room := max(roomInKernel, shortPage)
	// The last message may exceed the room, so that a client gets a message of any size.
	for ; n < len(missed) && room >= 0; n++ {
		room -= sizeOf(missed[n : n+1])
	}
	return n
}

// reserveForPage raises the estimate of r if the page that has just been read exceeds it. It
// reports whether the memory budget allows c to keep that page. The read has ended, so the old
// estimate no longer counts as used (see size), and the whole page must fit.
func (cu *catchUps) reserveForPage(l *loop, c *conn, r *catchUp, page *channel.Page) bool {
	// A huge page counts as only half of the budget for catch-ups, or it would wait forever.
	size := l.g.memory.CapPage(sizeOf(page.Messages))
	if size <= r.nextPageSize() {
		return true
	}
	r.pageSize = size
	l.memory.Update(c)
	return cu.hasMemoryForNext(l, r)
}
