package gateway

import (
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/fair"
)

// One message can make all subscribers of a key send a request at once. So only a few requests of
// each key compete for memory and workers, and the others wait in a queue of their key. A request
// for another key passes all of those.
//
//	request ─> queue of its key ─> memory (replies.go) ─> worker or HTTP handler ─> Leave
//
// Nobody reads an answer that comes after the client's timeout. A request is therefore refused
// when it has waited too long, and at once if its queue moves too slowly to serve it in time.

const (
	// maxReadsPerKey limits the requests of one key that hold memory or wait for it.
	maxReadsPerKey = 32
	// keyMemoryDivisor limits the requests of one key to 1/keyMemoryDivisor of the memory for
	// replies.
	keyMemoryDivisor = 2
	// paceWindow is the time over which the speed of a queue is measured.
	paceWindow = time.Second
)

// A ticket describes a request to keyQueues.
type ticket struct {
	key        string
	from       fair.Address
	size       int64     // the bytes that the request will reserve
	maxRunning int       // the request waits while its key has this many in progress
	deadline   time.Time // the request must not begin later
	// hasLeft reports whether the client has abandoned the request. It must not block.
	hasLeft func() bool
	// decide is called once, and must not block. An admitted request must call keyQueues.Leave.
	decide func(isAdmitted bool)
}

func (t *ticket) isWanted(now time.Time) bool { return now.Before(t.deadline) && !t.hasLeft() }

// keyQueues limits the number of requests in progress for each key, and queues the other requests.
// All loops share it. The queues are bounded because each connection or HTTP/2 stream can have only
// a few waiting requests.
type keyQueues struct {
	limit func() int64 // returns the bytes for the replies of all keys

	Waiting atomic.Int64 // requests in the queues
	Refused atomic.Int64 // requests that were refused or dropped

	mu    sync.Mutex
	byKey map[string]*keyQueue // has the keys with requests in progress
}

type keyQueue struct {
	running int
	bytes   int64 // of the running requests
	waiting fair.Queue[*ticket]

	// These fields measure the speed while requests wait.
	since    time.Time
	finished int
	interval time.Duration // between two finished requests in the last window, or 0 if unknown
}

// Enter admits, refuses or queues a request.
func (kq *keyQueues) Enter(t *ticket) {
	if isAdmitted, isQueued := kq.place(t); !isQueued {
		t.decide(isAdmitted)
	}
}

func (kq *keyQueues) place(t *ticket) (isAdmitted, isQueued bool) {
	kq.mu.Lock()
	defer kq.mu.Unlock()

	q := kq.byKey[t.key]
	if q == nil {
		q = new(keyQueue)
		kq.byKey = with(kq.byKey, t.key, q)
	}

	if q.waiting.Len() == 0 {
		if q.admit(t, kq.limit()) {
			return true, false
		}
		q.since, q.finished, q.interval = time.Now(), 0, 0
	}

	if time.Duration(q.waiting.Ahead(t.from))*q.interval > time.Until(t.deadline) {
		kq.Refused.Add(1)
		return false, false
	}
	q.waiting.Add(t.from, t)
	kq.Waiting.Add(1)
	return false, true
}

// Leave ends an admitted request, and decides about the next requests of its key.
func (kq *keyQueues) Leave(t *ticket) {
	admitted, refused := kq.advance(t)
	kq.Waiting.Add(-int64(len(admitted) + len(refused)))
	kq.Refused.Add(int64(len(refused)))
	for _, next := range admitted {
		next.decide(true)
	}
	for _, next := range refused {
		next.decide(false)
	}
}

func (kq *keyQueues) advance(finished *ticket) (admitted, refused []*ticket) {
	kq.mu.Lock()
	defer kq.mu.Unlock()
	q, now := kq.byKey[finished.key], time.Now()
	q.finish(finished, now)
	for next, ok := q.waiting.First(); ok; next, ok = q.waiting.First() {
		if !next.isWanted(now) {
			refused = append(refused, next)
		} else if q.admit(next, kq.limit()) {
			admitted = append(admitted, next)
		} else {
			break
		}
		q.waiting.Next()
	}
	if q.running == 0 {
		kq.byKey = without(kq.byKey, finished.key)
	}
	return admitted, refused
}

// admit counts t as running if the key's share allows that, and reports whether it did.
func (q *keyQueue) admit(t *ticket, replyBytes int64) bool {
	isTooLarge := t.size > 0 && q.bytes > 0 && q.bytes+t.size > replyBytes/keyMemoryDivisor
	if q.running >= t.maxRunning || isTooLarge {
		return false
	}
	q.running++
	q.bytes += t.size
	return true
}

func (q *keyQueue) finish(t *ticket, now time.Time) {
	q.running--
	q.bytes -= t.size
	q.finished++
	// A measurement ends only when more requests have finished than are running. Otherwise a single
	// pause of the store would determine the measured speed of the queue.
	if elapsed := now.Sub(q.since); elapsed >= paceWindow && q.finished > q.running {
		q.interval = elapsed / time.Duration(q.finished)
		q.since, q.finished = now, 0
	}
}
