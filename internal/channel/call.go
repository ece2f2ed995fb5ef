package channel

import (
	"sync"
	"sync/atomic"

	"gopush/internal/message"
)

// A call tracks the pushes of one call of Hub.Start or Hub.Publish.
type call struct {
	stats *Stats
	// from is the sink of the event loop that called Hub.Start, as a set with one element. That
	// sink is flushed when a push completes after Start has returned. For Hub.Publish, the set is
	// empty.
	from SinkSet
	// done receives the receipts if they are not complete when Start returns. It may be nil.
	done     func([]message.Receipt)
	finished sync.WaitGroup    // lets Publish wait for asynchronous completion
	receipts []message.Receipt // one receipt per push; each is written once, with a bucket locked
	pending  []pendingPush
	// hasQueued means that a push has scheduled its channel for a loader or an appender. Only the
	// goroutine that starts the pushes uses it.
	hasQueued bool
	// remaining is the number of pushes without a receipt. It is higher by 1 until all pushes have
	// been started, so that the call cannot complete before then.
	remaining atomic.Int32
}

// singleCall is a call with inline storage for one push, the common case. It needs one allocation
// instead of three.
type singleCall struct {
	call
	oneReceipt [1]message.Receipt
	onePending [1]pendingPush
}

func newCall(stats *Stats, pushes int, from SinkSet, done func([]message.Receipt)) *call {
	var c *call
	if pushes == 1 {
		one := new(singleCall)
		c = &one.call
		c.receipts, c.pending = one.oneReceipt[:], one.onePending[:]
	} else {
		c = &call{receipts: make([]message.Receipt, pushes), pending: make([]pendingPush, pushes)}
	}
	c.stats, c.from, c.done = stats, from, done
	c.finished.Add(1)
	c.remaining.Store(int32(pushes) + 1)
	return c
}

// finishStarting records that all pushes have been started, and reports whether all receipts are
// already complete. If not, the call completes asynchronously.
func (c *call) finishStarting() bool {
	all := c.remaining.Add(-1) == 0
	if all {
		c.countReceipts()
	}
	return all
}

// completeOne records that one more push has its receipt, and completes the call if no receipt is
// missing. The caller may hold the lock of a bucket.
func (c *call) completeOne() {
	if c.remaining.Add(-1) > 0 {
		return
	}
	c.countReceipts()
	if c.done != nil {
		c.done(c.receipts)
	}
	c.finished.Done()
}

func (c *call) countReceipts() {
	for i := range c.receipts {
		c.stats.count(&c.receipts[i])
	}
}
