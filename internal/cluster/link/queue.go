package link

import (
	"net"
	"sync"
	"time"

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

	dirty bool // the queue is listed in sink.dirty; guarded by sink.dirtyMu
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

// take waits for queued data and appends it to dst. It appends nothing if the queue is closed and
// empty. If the channel "tick" fires twice while the queue is empty, take queues the heartbeat
// frame "beat".
func (q *queue) take(dst []chunk, tick <-chan time.Time, beat []byte) []chunk {
	q.mu.Lock()
	defer q.mu.Unlock()

	for ticks := 0; ; {
		if q.beforeTake != nil {
			q.beforeTake()
		}
		if q.size > 0 || q.closing {
			break
		}

		if hasTicked := q.sleep(tick); hasTicked {
			ticks++
		}
		if ticks == idleTicks {
			q.commit(append(q.reserve(len(beat)), beat...)) // The next round then ends the loop.
		}
	}

	q.sealTail()
	dst = append(dst, q.full...)
	clear(q.full)
	q.full = q.full[:0]
	if cap(q.full) > maxSpareChunks {
		q.full = nil
	}
	return dst
}

// idleTicks is the number of ticks after which an idle writer sends a heartbeat. A heartbeat
// interval has checksPerBeat ticks, so this is half an interval.
const idleTicks = 2

// sleep waits until the writer is woken or tick fires. The caller must hold mu, which is released
// during the wait.
func (q *queue) sleep(tick <-chan time.Time) (hasTicked bool) {
	q.asleep = true
	q.mu.Unlock()
	select {
	case <-q.wake:
	case <-tick:
		hasTicked = true
	}
	q.mu.Lock()

	// If q.asleep is false after a tick, another goroutine has cleared it in unlockAndWake, and has
	// sent or will send a signal on q.wake. Receive that signal now, so that it is not left in the
	// channel.
	if hasTicked && !q.asleep {
		q.mu.Unlock()
		<-q.wake
		q.mu.Lock()
	}
	q.asleep = false
	return hasTicked
}

// maxSpareChunks limits the capacity of queue.full that is kept after a burst.
const maxSpareChunks = 256

// markWritten subtracts written bytes from the queue's size.
func (q *queue) markWritten(bytes int) {
	q.mu.Lock()
	q.size -= bytes
	q.mu.Unlock()
}

// writeLoop writes the queued data to conn until the queue is closed and empty, or a write fails.
// While the queue is idle, it sends the given frame as a heartbeat. It checks for idleness
// checksPerBeat times per heartbeat interval.
func (q *queue) writeLoop(conn net.Conn, beat time.Duration, frame []byte) error {
	ticker := time.NewTicker(beat / checksPerBeat)
	defer ticker.Stop()
	var batch []chunk
	var view net.Buffers
	for {
		batch = q.take(batch[:0], ticker.C, frame)
		if len(batch) == 0 {
			return nil
		}
		for rest := batch; len(rest) > 0; {
			n, bytes := nextWrite(rest)
			if err := writeChunks(conn, &view, rest[:n]); err != nil {
				return err
			}
			for _, c := range rest[:n] {
				if c.pooled {
					q.chunks.put(c.bytes)
				}
			}
			q.markWritten(bytes)
			rest = rest[n:]
		}
		clear(batch)
	}
}

// nextWrite returns how many of the leading chunks to combine in one write, and their total size in
// bytes. It always includes at least one chunk.
func nextWrite(batch []chunk) (n, bytes int) {
	for _, c := range batch {
		if n > 0 && bytes+len(c.bytes) > writeBytes {
			break
		}
		bytes += len(c.bytes)
		n++
	}
	return n, bytes
}

// writeChunks writes the given chunks to conn. It sets no write deadline. A peer that still sends
// data is alive and may just be slow. If the peer is silent, the reading goroutine closes the
// connection, which ends the write.
func writeChunks(conn net.Conn, view *net.Buffers, parts []chunk) error {
	if len(parts) == 1 {
		_, err := conn.Write(parts[0].bytes)
		return err
	}
	*view = (*view)[:0]
	for _, c := range parts {
		*view = append(*view, c.bytes)
	}
	left := *view // WriteTo consumes its slice, and "view" must keep the array for the next call.
	_, err := left.WriteTo(conn)
	clear(*view)
	return err
}
