package gateway

import (
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"gopush/internal/base/fair"
	"gopush/internal/base/pace"
	"gopush/internal/gateway/budget"
)

// The setting max_memory_bytes limits the total memory of all connections: pending output,
// incomplete input, requests in progress, pages read for catch-up, and long texts from tokens.
// Above the limit, the largest connections are closed until the total is below it. A small
// connection is never closed while a larger one exists.
//
// Connections without a credential (peers.go) are closed first while they use more than an
// eighth of the limit. So they cannot displace subscribers, and connecting clients are not closed
// because of memory that slow subscribers use.
//
//	memory use changes ─> Update: change the loop's total and the connection's size class
//	the turn ends ─> Enforce: publish the total ─> above the limit? ─> CloseLargest
//
// Only connections that use memory are tracked, so an idle one costs nothing here. Each loop does
// its own accounting, and publishes its total and its highest class once per turn. No state that
// loops share is written while messages are delivered.

// memoryGuard is the part of a loop that enforces max_memory_bytes. It owns the loop's ledger, and
// the account of each connection, aux.account.
type memoryGuard struct {
	// Ledger is the loop's memory accounting. Other parts of the loop may read it and call its
	// Publish method, and output queues register their shared buffers in it. Only Update and Remove
	// change the accounts of connections.
	Ledger budget.Ledger
	// recheck forces a check of the limit even if the total is unchanged. It is set if more
	// connections remain to be closed, or if the limit has changed.
	recheck bool
	extra   map[uint32]int // bytes that other parts hold for a connection, by its index
	states  map[uint32]int // the part of "extra" that Session.SetStateSize has added
}

// AddExtra adds to the bytes that c uses outside its own fields, and calls Update.
func (mg *memoryGuard) AddExtra(c *conn, bytes int) {
	bytes += mg.extra[c.index]
	if bytes == 0 {
		mg.extra = without(mg.extra, c.index)
	} else {
		mg.extra = with(mg.extra, c.index, bytes)
	}
	mg.Update(c)
}

// Resize accounts for a text that is kept for c, such as the claim info of its token, and whose
// size changes from one number of bytes to another. A text of the usual size is not counted,
// because the accounting itself needs memory.
func (mg *memoryGuard) Resize(c *conn, from, to int) {
	if change := countedSize(to) - countedSize(from); change != 0 {
		mg.AddExtra(c, change)
	}
}

func countedSize(bytes int) int {
	if bytes <= smallTextSize {
		return 0
	}
	return bytes
}

// SetStateSize declares how many bytes of tokens and their claims Session.State holds, so that they
// count towards max_memory_bytes.
func (s Session) SetStateSize(bytes int) {
	mg, index := &s.l.memory, s.c.index
	mg.Resize(s.c, mg.states[index], bytes)
	if countedSize(bytes) == 0 {
		mg.states = without(mg.states, index)
	} else {
		mg.states = with(mg.states, index, bytes)
	}
}

// RequestCheck makes the next call of Enforce check the limit, which has changed.
func (mg *memoryGuard) RequestCheck() { mg.recheck = true }

// unprovenDivisor limits connections without a credential to 1/unprovenDivisor of the memory budget
// when memory is short.
const unprovenDivisor = 8

// Approximate sizes of small allocations, in bytes.
const (
	sizeOfQueue = int(unsafe.Sizeof(outputQueue{}))
	sizeOfChunk = int(unsafe.Sizeof(chunk{}))
	sizeOfInput = int(unsafe.Sizeof(buffer{}))

	// A blocking read of up to smallWaitSize bytes does not count towards the memory limit.
	smallWaitSize = 1 << 10
	// Neither does a text of up to smallTextSize bytes; see memoryGuard.Resize.
	smallTextSize = 1 << 10
	// sizeOfSubscription is the size of one subscription and of a channel.Channel that has no other
	// subscriber. It does not include the text of the key or pattern.
	sizeOfSubscription = 256
)

// memory returns the bytes of memory that only c uses. It counts capacity, not length.
func (c *conn) memory() (n int) {
	n = c.in.size()
	if c.out != nil {
		n += sizeOfQueue + sizeOfChunk*cap(c.out.chunks) + c.out.own
	}
	if c.aux == nil {
		return n
	}
	if c.aux.fragments != nil {
		n += c.aux.fragments.Size()
	}
	for r := c.aux.catchUp; r != nil; r = r.next {
		n += r.size()
	}
	if c.aux.deferred != nil {
		n += c.aux.deferred.size()
	}
	if c.aux.requests != nil {
		n += c.aux.requests.bytes + c.aux.requests.rest.size()
	}
	if c.aux.blockedRead != nil {
		n += c.aux.blockedRead.memory()
	}
	if c.aux.subscriptions != nil {
		n += c.aux.subscriptions.memory()
	}
	if c.aux.tls != nil {
		n += c.aux.tls.Size()
	}
	return n
}

// sharedMemory returns the bytes that c uses in buffers to which other connections may refer too.
func (c *conn) sharedMemory() (n int) {
	if c.out != nil {
		n = c.out.shared
	}
	if d := c.deferred(); d != nil {
		n += d.bytes
	}
	return n
}

// Update records the current memory use of c. Call it whenever the memory use of c may have
// changed.
func (mg *memoryGuard) Update(c *conn) {
	n, shared := c.memory(), 0
	if mg.extra != nil {
		n += mg.extra[c.index]
	}
	if n > 0 {
		shared = c.sharedMemory()
	}
	if n == 0 && (c.aux == nil || c.aux.account.Class() == 0) {
		return
	}
	kind := budget.Proven
	if c.flags&isUnproven != 0 {
		kind = budget.Unproven
	}
	mg.Ledger.Set(&c.ensureAux().account, c.index, kind, n, shared)
	c.releaseAux()
}

// Remove takes c and all its memory out of the accounting, before c is removed from the loop.
func (mg *memoryGuard) Remove(c *conn) {
	if c.out != nil {
		c.out.discard(&mg.Ledger)
	}
	if c.aux != nil {
		mg.Ledger.Remove(&c.aux.account)
	}
	mg.extra = without(mg.extra, c.index)
	mg.states = without(mg.states, c.index)
}

// Enforce finishes a turn. It removes ended connections, closes others if the memory budget is
// exceeded, and continues catch-ups that were waiting for memory. It reports whether there is more
// to do. No code up the call stack may be using any connection.
func (mg *memoryGuard) Enforce(l *loop, budget int) (more bool) {
	l.removeEnded() // Remove ended connections first, because that frees their memory.
	changed := mg.Ledger.Publish() || mg.recheck
	mg.recheck = false
	if changed {
		used, limit := l.g.memory.Used(), l.g.memory.Limit()
		if used > limit/2 && l.g.cfg.OnMemoryPressure != nil {
			l.g.cfg.OnMemoryPressure()
		}
		if used > limit {
			more = mg.CloseLargest(l, limit, budget)
		}
	}
	if l.catchUp.HasWaiting() {
		more = l.catchUp.ContinueWaiting(l, budget) || more
	}
	l.removeEnded()
	return more
}

// growthStep is how many bytes a loop's memory use may grow before the limit is checked in the
// middle of a turn.
const growthStep = 1 << 20

// EnforceIfGrown enforces the memory limit in the middle of a turn, after growth by more than
// growthStep. Checking at the end of the turn is not enough with the net engine. Its reader
// goroutines post more input as soon as the loop has taken the previous piece, so a turn can last
// as long as they keep reading.
func (mg *memoryGuard) EnforceIfGrown(l *loop) {
	if mg.Ledger.Growth() > growthStep {
		mg.Enforce(l, turnBudget)
	}
}

// CloseLargest closes the largest connections until the total memory use is at most "limit" bytes.
// The argument "budget" is the maximum number of connections to close in one call. If another loop
// has a larger connection, CloseLargest continues on that loop. It reports whether this loop must
// continue in its next turn.
func (mg *memoryGuard) CloseLargest(l *loop, limit int64, budget int) (more bool) {
	for mg.Ledger.Publish(); l.g.memory.Used() > limit; mg.Ledger.Publish() {
		kind := l.g.memory.kindToClose(limit)
		top, other := mg.Ledger.Top(kind), l.g.memory.loopWithLargest(kind)
		switch {
		case top < other.memory.Ledger.PublishedTop(kind):
			other.post(func(l *loop) { l.memory.CloseLargest(l, limit, budget) })
			return false
		case top == 0:
			return false
		case budget == 0:
			mg.recheck = true
			return true
		}
		c := l.conns.At(mg.Ledger.Largest(kind))
		mg.close(l, c)
		budget--
	}
	return false
}

// close closes c for lack of memory, and removes it from the loop. At most once a second, it logs
// that, with the number of such closes so far.
func (mg *memoryGuard) close(l *loop, c *conn) {
	if g := l.g; g.memory.Closes.Allow(time.Second) {
		g.cfg.Log.Warn("connections hold more than max_memory_bytes: those that hold most are closed",
			"max_memory_bytes", g.limits.Load().MaxMemory, "held", g.memory.Used(), "closed", g.Stats.Closed[Memory].Load()+1,
			"peer", l.peers.AddrText(l, c), "key", l.firstKey(c), "bytes", c.aux.account.Bytes())
	}
	l.close(c, Memory)
	l.removeEnded()
}

// memoryBudget is the shared part that adds up the memory use which the loops have published, and
// divides max_memory_bytes among the kinds of use.
type memoryBudget struct {
	limits *atomic.Pointer[Limits]
	loops  *loopSet

	LargeHeaders     evictionSet                // connections of net/http whose request has large headers
	LargeHeaderBytes atomic.Int64               // bytes of memory that these headers use
	Unsent           evictionSet                // net/http connections writing a long response
	UnsentBytes      atomic.Int64               // bytes of these writes
	TopAddress       atomic.Pointer[topAddress] // the result of the last search; see FindTopAddress
	CatchUpProgress  atomic.Pointer[time.Time]  // when a waiting catch-up of any loop last got memory

	Requests streamShare // HTTP/2 requests in progress
	Streams  streamShare // HTTP/2 connections and subscribers

	Closes     pace.Throttle // limits the log lines about connections that are closed for memory
	SlowCloses pace.Throttle // does the same for connections that are closed as slow
}

// Used returns the bytes of memory that all connections use.
func (mb *memoryBudget) Used() int64 {
	return mb.LargeHeaderBytes.Load() + mb.UnsentBytes.Load() + mb.Requests.bytes.Load() + mb.Streams.bytes.Load() +
		mb.loops.Sum(func(l *loop) int64 { return l.memory.Ledger.PublishedTotal() })
}

// Limit returns the memory budget of all connections in bytes.
func (mb *memoryBudget) Limit() int64 {
	if limit := mb.limits.Load().MaxMemory; limit > 0 {
		return limit
	}
	return 1 << 62
}

// ReplyLimit returns the memory budget for all replies, in bytes.
func (mb *memoryBudget) ReplyLimit() int64 { return mb.Limit() / replyMemoryDivisor }

// CatchUpLimit returns the memory budget for catch-ups, in bytes. Another page may be read only if
// the memory use of all connections stays within it.
func (mb *memoryBudget) CatchUpLimit() int64 {
	limit := mb.Limit()
	return limit - limit/liveReserveDivisor
}

// FanoutLimit returns the memory use of all connections, in bytes, above which fan-out passes may
// have to wait; see fanout.waitsForQueues.
func (mb *memoryBudget) FanoutLimit() int64 { return mb.Limit() / 8 * 7 }

// CapPage limits a page size to half of the memory budget for catch-ups, so that a catch-up with a
// huge page does not wait forever for memory.
func (mb *memoryBudget) CapPage(size int) int { return int(min(int64(size), mb.CatchUpLimit()/2)) }

// kindToClose returns which kind of connection to close first: those with a credential or those
// without one. The argument "limit" is the total memory use to get down to, in bytes.
func (mb *memoryBudget) kindToClose(limit int64) budget.Kind {
	unproven := mb.loops.Sum(func(l *loop) int64 { return l.memory.Ledger.PublishedUnproven() })
	if unproven > limit/unprovenDivisor || mb.loopWithLargest(budget.Proven).memory.Ledger.PublishedTop(budget.Proven) == 0 {
		return budget.Unproven
	}
	return budget.Proven
}

// loopWithLargest returns the loop that has the largest connection. The argument selects the
// connections with a credential or those without one.
func (mb *memoryBudget) loopWithLargest(kind budget.Kind) *loop {
	return slices.MaxFunc(*mb.loops, func(a, b *loop) int {
		return int(a.memory.Ledger.PublishedTop(kind) - b.memory.Ledger.PublishedTop(kind))
	})
}

// topAddress is a client address whose connections use nearly all of the memory budget. Whenever a
// client with another address needs memory for a page of missed messages, some of these connections
// are closed.
type topAddress struct {
	from fair.Address
	// loop is the loop that has the largest connections of the address. It is nil if no address
	// uses nearly all memory.
	loop     *loop
	searched time.Time
}

func (top *topAddress) exists() bool { return top != nil && top.loop != nil }

// free asynchronously closes connections of the address until "size" bytes are freed. It then
// calls the function "done", which must not block.
func (top *topAddress) free(size int, done func()) {
	top.loop.post(func(l *loop) {
		l.memory.closeLargestOf(l, top.from, size)
		l.memory.Ledger.Publish()
		done()
	})
}

const (
	topAddressLifetime = 100 * time.Millisecond // how long the result of searchTopAddress is valid
	// largestExamined is how many of the largest connections are examined. If three quarters of
	// those connections come from one address, that address is assumed to use nearly all of the
	// memory.
	largestExamined = 32
)

// FindTopAddress returns the address that uses nearly all of the memory. It returns nil if there is
// none, or if the last result is too old, in which case it starts a new search.
func (mb *memoryBudget) FindTopAddress() *topAddress {
	top := mb.TopAddress.Load()
	if top == nil || time.Since(top.searched) > topAddressLifetime {
		mb.loopWithLargest(budget.Proven).post(func(l *loop) { l.memory.searchTopAddress(l) })
		return nil
	}
	if !top.exists() {
		return nil
	}
	return top
}

// searchTopAddress checks whether one address has most of the loop's largest connections, and
// stores the result in memoryBudget.TopAddress.
func (mg *memoryGuard) searchTopAddress(l *loop) {
	top, counts, examined := &topAddress{searched: time.Now()}, make(map[fair.Address]int), 0
	mg.eachLargest(l, func(_ *conn, from fair.Address) (more bool) {
		counts[from]++
		if counts[from] > counts[top.from] {
			top.from = from
		}
		examined++
		return examined < largestExamined
	})
	if examined > 0 && counts[top.from]*4 >= examined*3 {
		top.loop = l
	}
	l.g.memory.TopAddress.Store(top)
}

// closeLargestOf closes the largest connections of the given address until "size" bytes are freed.
func (mg *memoryGuard) closeLargestOf(l *loop, from fair.Address, size int) {
	for size > 0 {
		var largest *conn
		examined := 0
		mg.eachLargest(l, func(c *conn, a fair.Address) (more bool) {
			if a == from {
				largest = c
			}
			examined++
			return largest == nil && examined < largestExamined
		})
		if largest == nil {
			return
		}
		size -= largest.aux.account.Bytes()
		mg.close(l, largest)
	}
}

// eachLargest calls f for the connections that use memory, largest first, until f returns false. It
// skips connections that have neither sent a credential nor subscribed.
func (mg *memoryGuard) eachLargest(l *loop, f func(c *conn, from fair.Address) (more bool)) {
	for index := range mg.Ledger.Descending(budget.Proven) {
		if c := l.conns.At(index); !f(c, l.peers.Address(l, c)) {
			return
		}
	}
}
