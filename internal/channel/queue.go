package channel

import "sync"

// A readyQueue contains the channels that wait for a goroutine to read their key from the store (a
// loader) or to store their pushes (an appender). A channel is in the queue at most once.
type readyQueue struct {
	mu     sync.Mutex
	filled sync.Cond
	queue  []*Channel
	closed bool
}

func (q *readyQueue) init() { q.filled.L = &q.mu }

// put adds c to the queue, or returns false if the queue is closed. It wakes no goroutine. The
// caller calls wake after its last put, so that pushes that arrived together are processed in one
// batch.
func (q *readyQueue) put(c *Channel) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.queue = append(q.queue, c)
	}
	return !q.closed
}

// wake wakes one goroutine that is blocked in q.take.
func (q *readyQueue) wake() { q.filled.Signal() }

// requeue adds c even if the queue is closed, and wakes a waiting goroutine. Loaders and appenders
// use it to pass a channel on to an appender. The channel is not lost during shutdown, because the
// appenders empty their queue before they end.
func (q *readyQueue) requeue(c *Channel) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queue = append(q.queue, c)
	q.filled.Signal()
}

// take waits until the queue has channels, and then removes and returns them, up to the given
// limit. The result reuses the array of dst. The result is empty only if the queue is closed and
// has no channels left.
func (q *readyQueue) take(dst []*Channel, limit int) []*Channel {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.queue) == 0 && !q.closed {
		q.filled.Wait()
	}
	dst = q.pop(dst, limit)
	if len(q.queue) > 0 {
		q.filled.Signal()
	}
	return dst
}

// tryTake is like take, but does not wait.
func (q *readyQueue) tryTake(dst []*Channel, limit int) []*Channel {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.pop(dst, limit)
}

// pop moves channels from the front of the queue to dst[:0], up to the given limit. The caller
// holds q.mu.
func (q *readyQueue) pop(dst []*Channel, limit int) []*Channel {
	n := min(len(q.queue), limit)
	dst = append(dst[:0], q.queue[:n]...)
	clear(q.queue[:n])
	if n == len(q.queue) {
		q.queue = q.queue[:0] // reuse the underlying array
	} else {
		q.queue = q.queue[n:]
	}
	return dst
}

// close closes the queue. After that, q.put returns false, and q.take no longer waits if the queue
// is empty.
func (q *readyQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.filled.Broadcast()
}
