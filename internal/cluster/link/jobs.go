package link

import "sync"

// jobQueue is a FIFO queue of the refs of those follower sets that have operations waiting for a
// worker. A follower set holds the links that receive the messages of one key or pattern.
//
// Adding a job never blocks. To bound the queue, the goroutine that reads a link calls waitForSpace
// after it adds a job, and so stops reading while the queue holds more than maxJobs. Other
// goroutines add a job only when they remove a link from a follower set, so they cannot add more
// jobs than the sets have members.
type jobQueue struct {
	mu       sync.Mutex
	notEmpty sync.Cond
	notFull  sync.Cond
	queue    []uint32
	closed   bool
}

const maxJobs = 1 << 16

func (j *jobQueue) init() { j.notEmpty.L, j.notFull.L = &j.mu, &j.mu }

func (j *jobQueue) put(ref uint32) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.queue = append(j.queue, ref)
	j.notEmpty.Signal()
}

// waitForSpace blocks while the queue holds more than maxJobs.
func (j *jobQueue) waitForSpace() {
	j.mu.Lock()
	defer j.mu.Unlock()
	for len(j.queue) > maxJobs && !j.closed {
		j.notFull.Wait()
	}
}

// take waits for a job and returns the ref of its follower set. It returns 0 when the queue is
// closed and empty.
func (j *jobQueue) take() uint32 {
	j.mu.Lock()
	defer j.mu.Unlock()
	for len(j.queue) == 0 {
		if j.closed {
			return 0
		}
		j.notEmpty.Wait()
	}
	ref := j.queue[0]
	j.queue = j.queue[1:]
	if len(j.queue) == 0 {
		j.queue = nil // Free the array.
	}
	if len(j.queue) == maxJobs { // The queue has just shrunk to its limit.
		j.notFull.Broadcast()
	}
	return ref
}

// close makes take return 0 once the queue is empty.
func (j *jobQueue) close() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.closed = true
	j.notEmpty.Broadcast()
	j.notFull.Broadcast()
}
