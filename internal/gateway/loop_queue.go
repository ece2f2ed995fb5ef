package gateway

import (
	"sync"
	"sync/atomic"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// maxQueuedBytes limits the bytes of payload that wait in a loop's input queue and fan-out passes.
// Above the limit, publishers wait in AwaitRoom until the loop has caught up. A publisher that has
// already passed AwaitRoom may exceed the limit by one message.
const maxQueuedBytes = 8 << 20

// queueItem is a task for the holder of the loop's lock: either a message to deliver or a function
// to run.
type queueItem struct {
	channel *channel.Channel
	message *message.Message
	ref     uint32
	do      func(*loop)
}

// inputQueue is the FIFO queue through which other goroutines pass work to a loop.
type inputQueue struct {
	mu      sync.Mutex
	notFull sync.Cond
	items   []queueItem // guarded by mu
	// spare is an empty slice that replaces the field "items" at the next call of inputQueue.take.
	// It is guarded by mu.
	spare []queueItem

	waiting atomic.Int64 // number of items; written under mu, read by anyone
	bytes   atomic.Int64 // size of the undelivered messages, as computed by queuedBytes

	sampler latencySampler // samples delivery latency; owned by the holder of the loop's lock
}

func (b *inputQueue) init() { b.notFull.L = &b.mu }

func (b *inputQueue) put(it queueItem) {
	b.mu.Lock()
	b.items = append(b.items, it)
	b.waiting.Add(1)
	b.mu.Unlock()
}

func (b *inputQueue) putMessage(c *channel.Channel, ref uint32, m *message.Message) {
	b.bytes.Add(queuedBytes(m))
	b.put(queueItem{channel: c, ref: ref, message: m})
}

// take returns all items and empties the input queue. The caller owns the slice until it calls
// recycle.
func (b *inputQueue) take() []queueItem {
	b.mu.Lock()
	defer b.mu.Unlock()
	items := b.items
	b.items, b.spare = b.spare[:0], nil
	b.waiting.Store(0)
	return items
}

// recycle keeps a slice that inputQueue.take has returned, so that the input queue can reuse it.
func (b *inputQueue) recycle(items []queueItem) {
	clear(items)
	b.mu.Lock()
	if cap(items) <= maxSpareItems {
		b.spare = items[:0]
	}
	b.mu.Unlock()
}

// maxSpareItems is the largest capacity of a slice that is kept for reuse after a burst.
const maxSpareItems = 4096

// release subtracts the given number of bytes from the size of the input queue. It wakes waiting
// publishers if the input queue is no longer full.
func (b *inputQueue) release(bytes int64) {
	if now := b.bytes.Add(-bytes); now <= maxQueuedBytes && now+bytes > maxQueuedBytes {
		b.mu.Lock()
		b.notFull.Broadcast()
		b.mu.Unlock()
	}
}

// isFull reports whether the undelivered messages exceed maxQueuedBytes.
func (b *inputQueue) isFull() bool { return b.bytes.Load() > maxQueuedBytes }

// awaitSpace blocks while the undelivered messages exceed maxQueuedBytes.
func (b *inputQueue) awaitSpace() {
	if !b.isFull() {
		return
	}
	b.mu.Lock()
	for b.isFull() {
		b.notFull.Wait()
	}
	b.mu.Unlock()
}

// queuedBytes returns the bytes that an undelivered message counts for: its payload plus an
// estimated overhead.
func queuedBytes(m *message.Message) int64 { return int64(m.Size()) + 64 }
