package gateway

import (
	"sync"
	"sync/atomic"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// inboxBytes limits the bytes of payload that wait in a loop's inbox and fan-out passes. Above the
// limit, publishers wait in AwaitRoom until the loop has caught up. A publisher that has already
// passed AwaitRoom may exceed the limit by one message.
const inboxBytes = 8 << 20

// inboxItem is a task for the holder of the loop's lock: either a message to deliver or a function
// to run.
type inboxItem struct {
	channel *channel.Channel
	message *message.Message
	ref     uint32
	do      func(*loop)
}

// inbox is the FIFO queue through which other goroutines pass work to a loop.
type inbox struct {
	mu      sync.Mutex
	notFull sync.Cond
	items   []inboxItem // guarded by mu
	// spare is an empty slice that replaces the field "items" at the next call of inbox.take. It is
	// guarded by mu.
	spare []inboxItem

	waiting atomic.Int64 // number of items; written under mu, read by anyone
	bytes   atomic.Int64 // size of the undelivered messages, as computed by inboxCost

	sampler latencySampler // samples delivery latency; owned by the holder of the loop's lock
}

func (b *inbox) init() { b.notFull.L = &b.mu }

func (b *inbox) put(it inboxItem) {
	b.mu.Lock()
	b.items = append(b.items, it)
	b.waiting.Add(1)
	b.mu.Unlock()
}

func (b *inbox) putMessage(c *channel.Channel, ref uint32, m *message.Message) {
	b.bytes.Add(inboxCost(m))
	b.put(inboxItem{channel: c, ref: ref, message: m})
}

// take returns all items and empties the inbox. The caller owns the slice until it calls recycle.
func (b *inbox) take() []inboxItem {
	b.mu.Lock()
	defer b.mu.Unlock()
	items := b.items
	b.items, b.spare = b.spare[:0], nil
	b.waiting.Store(0)
	return items
}

// recycle keeps a slice that inbox.take has returned, so that the inbox can reuse it.
func (b *inbox) recycle(items []inboxItem) {
	clear(items)
	b.mu.Lock()
	if cap(items) <= maxSpareItems {
		b.spare = items[:0]
	}
	b.mu.Unlock()
}

// maxSpareItems is the largest capacity of a slice that is kept for reuse after a burst.
const maxSpareItems = 4096

// release subtracts the given number of bytes from the size of the inbox. It wakes waiting
// publishers if the inbox is no longer full.
func (b *inbox) release(bytes int64) {
	if now := b.bytes.Add(-bytes); now <= inboxBytes && now+bytes > inboxBytes {
		b.mu.Lock()
		b.notFull.Broadcast()
		b.mu.Unlock()
	}
}

// isFull reports whether the undelivered messages exceed inboxBytes.
func (b *inbox) isFull() bool { return b.bytes.Load() > inboxBytes }

// awaitSpace blocks while the undelivered messages exceed inboxBytes.
func (b *inbox) awaitSpace() {
	if !b.isFull() {
		return
	}
	b.mu.Lock()
	for b.isFull() {
		b.notFull.Wait()
	}
	b.mu.Unlock()
}

// inboxCost returns the bytes that an undelivered message counts for: its payload plus an estimated
// overhead.
func inboxCost(m *message.Message) int64 { return int64(m.Size()) + 64 }
