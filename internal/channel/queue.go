package channel

import "sync"

// A readyQueue contains the channels that wait for a loader or an appender, each at most once.
type readyQueue struct {
	mu     sync.Mutex
	filled sync.Cond
	queue  []*Channel
	closed bool
}

func (q *readyQueue) init() { q.filled.L = &q.mu }

// put adds c, or returns false if the queue is closed. The caller calls wake after its last put, so
// that the pushes of one call are taken together.
func (q *readyQueue) put(c *Channel) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.queue = append(q.queue, c)
	}
	return !q.closed
}

// wake wakes one goroutine that waits in take.
func (q *readyQueue) wake() { q.filled.Signal() }

// requeue adds c even if the queue is closed, and wakes a goroutine. It is for loaders and
// appenders that pass on a channel. The appenders drain their queue before they end.
func (q *readyQueue) requeue(c *Channel) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queue = append(q.queue, c)
	q.filled.Signal()
}

// take waits until the queue has channels, and returns at most limit of them in dst. It returns
// none if the queue is closed and empty.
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

// pop moves at most limit channels from the front of the queue to dst[:0]. The caller holds q.mu.
func (q *readyQueue) pop(dst []*Channel, limit int) []*Channel {
	n := min(len(q.queue), limit)
	dst = append(dst[:0], q.queue[:n]...)
	clear(q.queue[:n])
	if n == len(q.queue) {
		q.queue = q.queue[:0] // use the array again
	} else {
		q.queue = q.queue[n:]
	}
	return dst
}

// close makes put fail, and lets take return once the queue is empty.
func (q *readyQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.filled.Broadcast()
}
