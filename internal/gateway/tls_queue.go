package gateway

import (
	"sync"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/gateway/tlsconn"
)

// A TLS handshake holds memory until its peer has answered, so only a limited number of them may be
// in progress. Further clients wait for a place, and their addresses take turns.
//
//	Enter ─> waiting ─ a place is free ─> active ─┬─> Leave
//	                                              └─> evicted, if it is old and others wait
//
// Clients also wait while the processors have enough new handshakes to compute. They have no
// deadline in the queue, whereas started handshakes would time out on a slow node.
//
// Many clients give up after a few seconds, and try again. A long queue that is served in order
// would spend all its time on clients that are about to leave. So once clients wait for long, most
// places go to the newest ones. An address passes others with only one handshake at a time.
//
// Two rules keep clients that never finish from locking others out:
//
//   - A quarter of the places is reserved for addresses that have few handshakes.
//   - While clients wait, the address with the most handshakes loses its oldest one, unless that
//     handshake is younger than a grace period.

const (
	// maxHandshakes is the default of Config.MaxHandshakes.
	maxHandshakes = 4096

	// unansweredPerProcessor sets handshakeQueue.maxUnanswered.
	unansweredPerProcessor = 16

	// Once the next client in turn has waited this long, the newest clients are preferred.
	longHandshakeWait = time.Second

	// These are the bounds of the grace period; see graceOf. It does not shrink with a long queue.
	// A crowd on slow links would then be evicted as a whole, reconnect, and keep the queue long.
	minHandshakeGrace = 3 * time.Second
	maxHandshakeGrace = 30 * time.Second

	// handshakePollInterval is how often ages and memory are checked while clients wait.
	handshakePollInterval = 20 * time.Millisecond
)

// handshakeQueue limits the TLS handshakes in progress, for all loops and engines.
type handshakeQueue struct {
	limit         int // Config.MaxHandshakes
	memory        *memoryBudget
	maxUnanswered int

	mu         sync.Mutex // guards the following fields
	active     fair.EvictionSet[*handshakeTicket]
	waiting    fair.RushQueue[*handshakeTicket] // bounded by the limits on connections
	unanswered int                              // active handshakes whose first answer is not computed yet
	ended      int64                            // handshakes that have ended without being evicted
	evictedAt  time.Time                        // when a handshake last lost its place
	isPolling  bool                             // a timer is running that will call poll
}

// handshakeTicket represents one handshake in a handshakeQueue.
type handshakeTicket struct {
	from fair.Address
	// The queue calls start when a waiting handshake gets its place, and evict when a handshake
	// loses it. The queue is locked meanwhile, so they must only notify another goroutine.
	start, evict func()

	// The lock of the queue guards these fields.
	entry       *fair.Entry[*handshakeTicket] // nil while the handshake waits
	queued      time.Time                     // when the handshake began to wait
	answered    time.Time                     // zero until MarkAnswered
	endedBefore int64                         // handshakeQueue.ended when the handshake was answered
}

// Enter reports whether the handshake of t may start now. If not, the queue calls t.start later.
// In both cases the caller must call Leave once.
func (q *handshakeQueue) Enter(t *handshakeTicket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting.Len() == 0 && q.unanswered < q.maxUnanswered && q.fits(t.from, q.places()) {
		q.activate(t)
		return true
	}
	t.queued = time.Now()
	q.waiting.Add(t.from, t, q.active.Count(t.from) == 0)
	q.advance()
	return false
}

// MarkAnswered records that the active handshake of t waits for its peer. The first call starts its
// grace period.
func (q *handshakeQueue) MarkAnswered(t *handshakeTicket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.answered.IsZero() {
		t.answered, t.endedBefore = time.Now(), q.ended
		q.unanswered--
		q.advance()
	}
}

// Leave removes a waiting, active or evicted handshake, and gives its place to the next client.
func (q *handshakeQueue) Leave(t *handshakeTicket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.entry == nil {
		q.waiting.Remove(t.from, t)
		return
	}

	if t.answered.IsZero() {
		q.unanswered--
	}
	if q.active.Remove(t.entry) {
		q.ended++
	}
	q.advance()
}

// places returns how many handshakes may be in progress now. They get a quarter of
// max_memory_bytes, or a sixteenth while memory is short. A burst would otherwise exceed that
// limit, and lose connections.
func (q *handshakeQueue) places() int {
	total := q.memory.Limit()
	share := total / 4
	if q.memory.Used() > total-share {
		share = total / 16
	}
	return int(min(max(share/tlsconn.HandshakeSize, 1), int64(q.limit)))
}

// fits reports whether an address may take one of the given number of places. It takes 16 addresses
// to fill the reserve. The caller holds q.mu.
func (q *handshakeQueue) fits(from fair.Address, places int) bool {
	free, reserve := places-q.active.Len(), places/4
	return free > reserve || free > 0 && q.active.Count(from) < max(reserve/16, 1)
}

// activate gives t a place. The caller holds q.mu.
func (q *handshakeQueue) activate(t *handshakeTicket) {
	t.entry = q.active.Add(t.from, t)
	q.unanswered++
}

// advance starts as many waiting handshakes as possible. The caller holds q.mu.
func (q *handshakeQueue) advance() {
	for q.waiting.Len() > 0 && q.unanswered < q.maxUnanswered {
		if places := q.places(); !q.startNext(places) && !q.evictStalled(places) {
			break
		}
	}
	if q.waiting.Len() > 0 && !q.isPolling {
		q.isPolling = true
		time.AfterFunc(handshakePollInterval, q.poll)
	}
}

func (q *handshakeQueue) poll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.isPolling = false
	q.advance()
}

// startNext takes the next ticket that fits out of q.waiting, and reports whether there was one.
// The caller holds q.mu.
func (q *handshakeQueue) startNext(places int) bool {
	if q.active.Len() >= places {
		return false // The search would visit every waiting address in vain.
	}
	fits := func(from fair.Address) bool { return q.fits(from, places) }
	t, ok := q.waiting.Oldest(fits)
	if !ok {
		return false
	}
	if time.Since(t.queued) >= longHandshakeWait {
		t, _ = q.waiting.Rush(fits)
	}

	q.waiting.Take(t.from, t)
	q.activate(t)
	t.start()
	return true
}

// evictStalled ends one handshake whose grace period is over, and reports whether it did. The
// caller holds q.mu, and q.waiting is not empty.
func (q *handshakeQueue) evictStalled(places int) bool {
	t, ok := q.active.Peek()
	if !ok || t.answered.IsZero() || time.Since(t.answered) < q.graceOf(t, places) {
		return false
	}
	q.active.Remove(t.entry)
	q.evictedAt = time.Now()
	t.evict()
	return true
}

// graceOf returns the grace period of t. Evictions would free each place once in a period. While
// the queue moves that fast without them, a client on a slow link may keep its place. The caller
// holds q.mu.
func (q *handshakeQueue) graceOf(t *handshakeTicket, places int) time.Duration {
	extension := minHandshakeGrace * time.Duration(q.ended-t.endedBefore) / time.Duration(places)
	return min(minHandshakeGrace+extension, maxHandshakeGrace)
}

// HasEvictedRecently reports whether a handshake has lost its place in the last minute.
func (q *handshakeQueue) HasEvictedRecently() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return time.Since(q.evictedAt) < time.Minute
}
