package link

import (
	"sync"

	"gopush/internal/wire/resp"
)

const (
	chunkBytes = 64 << 10  // size of the buffers that collect small frames
	largeBytes = 16 << 10  // payloads of at least this size are not copied
	writeBytes = 256 << 10 // maximum bytes in one write that combines several chunks
)

// chunk is a piece of queued data.
type chunk struct {
	bytes  []byte
	pooled bool // true for a buffer from chunkPool, false for other memory such as a shared payload
}

// chunkPool is a pool of buffers of chunkBytes, shared by all queues.
type chunkPool struct{ pool sync.Pool }

func (c *chunkPool) get() []byte {
	if b, ok := c.pool.Get().(*[chunkBytes]byte); ok {
		return b[:0]
	}
	return make([]byte, 0, chunkBytes)
}

func (c *chunkPool) put(b []byte) { c.pool.Put((*[chunkBytes]byte)(b[:chunkBytes])) }

// queue holds the data to be written to a connection. A single goroutine, the writer, takes all
// queued data at once and writes it. The queue has no size limit; its callers enforce their own
// limits.
//
//	reserve, commit ─> tail ─ sealTail ─> full ─ take ─> the writer ─> the connection
//	addLarge ──────────────────────────────┘
type queue struct {
	chunks     *chunkPool    // chunks, wake and beforeTake are set at creation and never change.
	wake       chan struct{} // wakes the writing goroutine; capacity 1
	beforeTake func()        // called with mu held before the writer takes data; may queue more data

	mu      sync.Mutex
	tail    chunk   // the chunk that is being filled
	full    []chunk // completed chunks, which precede tail
	size    int     // bytes that wait or are being written
	asleep  bool    // the writer is waiting for a signal on the wake channel
	closing bool    // tells the writing goroutine to return once the queue is empty

	dirty bool // the queue is listed in sink.dirty; guarded by its lock
}

func (q *queue) init(c *chunkPool, beforeTake func()) {
	q.chunks, q.beforeTake, q.wake = c, beforeTake, make(chan struct{}, 1)
}

// reserve returns a buffer to which a frame of about n bytes can be appended. The caller must hold
// mu, and must pass the extended buffer to queue.commit.
func (q *queue) reserve(n int) []byte {
	if len(q.tail.bytes)+n > cap(q.tail.bytes) {
		q.sealTail()
		if n <= chunkBytes {
			q.tail = chunk{q.chunks.get(), true}
		} else {
			q.tail = chunk{make([]byte, 0, n), false}
		}
	}
	return q.tail.bytes
}

// commit queues the bytes that the caller has appended to the buffer returned by queue.reserve. The
// caller must hold mu.
func (q *queue) commit(b []byte) {
	q.size += len(b) - len(q.tail.bytes)
	// If the frame was longer than estimated, append has reallocated b. The new buffer must not be
	// returned to the pool.
	q.tail.pooled = q.tail.pooled && cap(b) == chunkBytes
	q.tail.bytes = b
}

// sealTail moves the chunk that is being filled to the list of completed chunks. The caller must
// hold mu.
func (q *queue) sealTail() {
	if len(q.tail.bytes) > 0 {
		q.full = append(q.full, q.tail)
		q.tail = chunk{}
	}
}

// addBulk queues data as a bulk string. data must never change. The caller must hold mu.
func (q *queue) addBulk(data []byte) {
	if len(data) < largeBytes {
		q.commit(resp.AppendBulk(q.reserve(len(data)+frameBytes), data))
		return
	}
	q.commit(appendBulkHeader(q.reserve(frameBytes), len(data)))
	q.addLarge(data)
	q.commit(append(q.reserve(len(crlf)), crlf...))
}

// addLarge queues data without copying it. data must never change. The caller must hold mu.
func (q *queue) addLarge(data []byte) {
	q.sealTail()
	q.full = append(q.full, chunk{data, false})
	q.size += len(data)
}

// add queues a frame whose last element is the payload. The argument "head" is the encoded frame up
// to the payload. A large payload is not copied, so the payload must never change. The caller must
// hold mu.
func (q *queue) add(head, payload []byte) {
	if len(payload) >= largeBytes {
		q.commit(append(q.reserve(len(head)), head...))
		q.addLarge(payload)
		q.commit(append(q.reserve(len(crlf)), crlf...))
		return
	}
	b := append(q.reserve(len(head)+len(payload)+len(crlf)), head...)
	b = append(b, payload...)
	q.commit(append(b, crlf...))
}

// addWords queues a frame of the given kind that consists of words. The caller must hold mu.
func (q *queue) addWords(kind byte, words ...string) {
	n := frameBytes
	for _, w := range words {
		n += len(w) + bulkBytes
	}
	b := appendHeader(q.reserve(n), kind, len(words))
	for _, w := range words {
		b = resp.AppendBulk(b, w)
	}
	q.commit(b)
}

// send locks mu, calls addWords, and wakes the writer.
func (q *queue) send(kind byte, words ...string) {
	q.mu.Lock()
	q.addWords(kind, words...)
	q.unlockAndWake()
}

// wakeWriter wakes the writer. The caller must not hold mu.
func (q *queue) wakeWriter() {
	q.mu.Lock()
	q.unlockAndWake()
}

// unlockAndWake unlocks mu and wakes the writer.
func (q *queue) unlockAndWake() {
	wake := q.asleep
	q.asleep = false
	q.mu.Unlock()
	if wake {
		q.wake <- struct{}{} // This never blocks: only one caller finds q.asleep set in each sleep.
	}
}

// close tells the writer to return once the queue is empty.
func (q *queue) close() {
	q.mu.Lock()
	q.closing = true
	q.unlockAndWake()
}
