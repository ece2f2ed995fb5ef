package gateway

import (
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/gateway/budget"
)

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

	Closes pace.Throttle // limits the log lines about connections that are closed for memory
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
