package gateway

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/fair"
)

// The reply to a read command, such as XREAD or XRANGE, can be as large as max_pending_bytes, and
// many times that for backends. So a read first reserves memory. Replies that are being built or
// wait for their turn share a quarter of max_memory_bytes. A request that cannot reserve memory is
// queued, without delaying other kinds of work. Long replies do not delay other work either,
// because only a few are sent per turn.
//
//	request ─> reserve ─> pool: read, encode ─┬─ short ───────────────────┬─> answer, release
//	                                          └─ long: queue in loop.joins ┘

const (
	repliesShare = 4         // replies may use 1/repliesShare of max_memory_bytes
	longReply    = 16 << 10  // bytes; a longer reply is queued, and only a few are sent per turn
	maxAnswers   = 256 << 10 // bytes of short replies at which the batch is sent

	replyPatience = 3 * time.Second // how long replies wait while memory is short
)

// replies is the memory budget for the replies that are being built, shared by all loops.
type replies struct {
	readers int // maximum number of concurrent reads, or 0 for no limit; set by New

	mu      sync.Mutex
	running int
	taken   int64 // bytes reserved
	line    fair.Queue[waitingReply]
}

type waitingReply struct {
	size  int64
	begin func()
}

// begin reserves "size" bytes and then calls f. The argument "most" is the total budget in bytes.
// If the bytes are free and no other reply is queued, f is called immediately. Otherwise f is
// queued, and client addresses take turns. The caller must release the bytes with r.end.
func (r *replies) begin(from fair.Address, size, most int64, f func()) {
	r.mu.Lock()
	if r.line.Len() > 0 || !r.take(size, most) {
		r.line.Add(from, waitingReply{size, f})
		f = func() {}
	}
	r.mu.Unlock()
	f()
}

// tryBegin is like r.begin, but does not wait. It reports whether it has reserved the bytes.
func (r *replies) tryBegin(size, most int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.line.Len() == 0 && r.take(size, most)
}

// take reserves "size" bytes and reports whether it did. It fails if the limit on concurrent reads
// is reached, or if the reserved total would exceed the budget "most". The size is not checked if
// nothing is reserved yet. The caller must hold r.mu.
func (r *replies) take(size, most int64) bool {
	if r.taken > 0 && r.taken+size > most || r.running > 0 && r.running == r.readers {
		return false
	}
	r.running++
	r.taken += size
	return true
}

// end releases a reservation of size bytes, and starts the queued reads that now fit.
func (r *replies) end(size, most int64) {
	if size > 0 {
		r.release(1, size, most)
	}
}

// release returns "size" bytes to the memory budget. The argument "readers" is the number of reads
// that have finished. release then starts the waiting reads that now fit.
func (r *replies) release(readers int, size, most int64) {
	var ready []waitingReply
	r.mu.Lock()
	r.running -= readers
	r.taken -= size
	for w, waits := r.line.First(); waits && r.take(w.size, most); w, waits = r.line.First() {
		r.line.Next()
		ready = append(ready, w)
	}
	r.mu.Unlock()
	for i := range ready {
		ready[i].begin()
	}
}

// roomFor returns the bytes to reserve for a reply with the given maximum payload size. The payload
// is in memory twice while it is being encoded.
func roomFor(payload int) int64 { return 2 * int64(payload) }

// roomForReplies returns the memory budget for all replies, in bytes.
func (g *Gateway) roomForReplies() int64 { return g.maxMemory() / repliesShare }

func (g *Gateway) endReply(size int64) { g.replies.end(size, g.roomForReplies()) }

// errand holds a connection's job while it waits for memory or for a worker. The pointer is nil
// once a worker has taken the job. It is also cleared when the connection ends, which frees the
// memory that the job refers to.
type errand struct {
	atomic.Pointer[func(context.Context) joined]
}

// fetch reserves "size" bytes for a reply and runs the function "work" in the worker pool. The loop
// then runs the callback that "work" returns. A size of 0 means a short reply that needs no
// reservation. The argument p is the request state of the connection.
//
// If the pool's queue is full, or if the connection has ended before the read, the loop calls the
// function "refused" instead. A read for an ended connection must not run: it could assign messages
// to that consumer, and the other consumers of its group would not get them. Both callbacks arrive
// through the inbox, and must release the reservation.
func (l *loop) fetch(conn id, p *progress, size int64, work func(context.Context) joined, refused func(*loop)) {
	var from fair.Address
	if c := l.find(conn); c != nil {
		from = l.address(c)
	}
	e := new(errand)
	e.Store(&work)
	if size > 0 {
		p.errand = e
	}
	run := func() {
		work := e.Swap(nil)
		if work == nil {
			l.do(refused)
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), l.g.cfg.StoreTimeout)
		defer cancel()
		l.hand(from, (*work)(ctx))
	}
	begin := func() {
		if !l.g.pool.runFor(from, run) {
			l.do(refused)
		}
	}
	if size == 0 {
		begin()
	} else {
		l.g.replies.begin(from, size, l.g.roomForReplies(), begin)
	}
}

// hand passes the result of a pool job to the loop. A short reply is handled immediately. A long
// reply is queued under the client's address, so that only a few are sent per turn.
func (l *loop) hand(from fair.Address, done joined) {
	if done.effort < longReply/effortJoinBytes {
		l.do(done.then)
	} else {
		l.do(func(l *loop) { l.queueLong(from, done) })
	}
}

// queueLong sends a long reply once the memory budget has space for it. Without this wait, replies
// could be built faster than their clients read them, and these clients would be closed. If memory
// stays short for replyPatience, replies stop waiting, and the largest connections are closed.
func (l *loop) queueLong(from fair.Address, done joined) {
	l.joins.Add(from, joined{func(l *loop) {
		switch {
		case l.resumesMayUse(done.effort * effortJoinBytes):
			l.shortSince = time.Time{}
		case l.shortSince.IsZero():
			l.shortSince = time.Now()
			fallthrough
		case time.Since(l.shortSince) < replyPatience:
			l.after(joinLook, func(l *loop) { l.queueLong(from, done) })
			return
		}
		done.then(l)
	}, done.effort})
}

// sendLong immediately sends c a reply that is too long for the loop's shared answer buffer. The
// caller must not change reply afterwards.
func (l *loop) sendLong(c *conn, reply []byte) {
	l.send(c, reply, l.countsFor(c))
	l.settle(c)
}
