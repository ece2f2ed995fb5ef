package gateway

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/fair"
)

// What requests read (XREAD, XRANGE …) makes replies of up to max_pending_bytes each, many times that for backends. They are read where there
// is room for them: a quarter of max_memory_bytes has those that are being made or wait for their turn. A request that finds no room waits in a
// line; nobody else waits for him, nor for long replies, which leave a few a turn.
//
//	request ─> room ─> pool: read the store, encode ─┬─ short ──────────────────────────┬─> answered, the room is free
//	                                                 └─ long: as what was missed, in turn ┘

const (
	repliesShare = 4         // the part of the memory that replies may have, one in so many
	longReply    = 16 << 10  // bytes; longer ones wait for a turn that has time for them
	maxAnswers   = 256 << 10 // bytes of short ones that leave together

	replyPatience = 3 * time.Second // how long replies wait while memory is short
)

// replies are those that are being made, of all loops.
type replies struct {
	readers int // that may be under way at once; 0: any number. Set by New, never changed

	mu      sync.Mutex
	running int
	taken   int64 // bytes that they may have
	line    fair.Queue[waitingReply]
}

type waitingReply struct {
	size  int64
	begin func()
}

// begin calls f when size bytes are free of most, at once if they are, and no other reply waits for them. The addresses take turns. Each is ended by end.
func (r *replies) begin(from fair.Address, size, most int64, f func()) {
	r.mu.Lock()
	if r.line.Len() > 0 || !r.take(size, most) {
		r.line.Add(from, waitingReply{size, f})
		f = func() {}
	}
	r.mu.Unlock()
	f()
}

// tryBegin is like begin, but does not wait. It reports whether it has reserved size bytes.
func (r *replies) tryBegin(size, most int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.line.Len() == 0 && r.take(size, most)
}

// take takes size bytes, if they are free of most and another one may begin, or nobody has any. mu is held.
func (r *replies) take(size, most int64) bool {
	if r.taken > 0 && r.taken+size > most || r.running > 0 && r.running == r.readers {
		return false
	}
	r.running++
	r.taken += size
	return true
}

// end gives size bytes back, and begins what there is room for.
func (r *replies) end(size, most int64) {
	if size > 0 {
		r.release(1, size, most)
	}
}

// release returns size bytes to the memory budget, and lowers the number of running reads by
// readers. It then starts the waiting reads that now fit.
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

// roomFor returns what a reply counts for until it is answered that has up to payload bytes, which are there twice while it is encoded.
func roomFor(payload int) int64 { return 2 * int64(payload) }

// roomForReplies is how much all of them may have.
func (g *Gateway) roomForReplies() int64 { return g.maxMemory() / repliesShare }

func (g *Gateway) endReply(size int64) { g.replies.end(size, g.roomForReplies()) }

// errand is work for a connection that waits for the pool, or for room. nil: the pool has taken it, or the connection has gone and with it what the work holds.
type errand struct {
	atomic.Pointer[func(context.Context) joined]
}

// fetch has the pool do work for p, which the connection conn has in progress, when there is room for a reply of size bytes (0: it is short), and then does what that returns. refused is called instead if too
// much waits for the pool, or if nobody is there any more for whom to read: what a group's consumer is given is gone for others. Either comes later, by the inbox, and
// ends the reply.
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

// hand has the loop go on with done, for a client of an address: in a turn that has time for it.
func (l *loop) hand(from fair.Address, done joined) {
	if done.effort < longReply/effortJoinBytes {
		l.do(done.then)
	} else {
		l.do(func(l *loop) { l.queueLong(from, done) })
	}
}

// queueLong continues with a long reply when the connections leave memory for it. Otherwise replies
// could be made faster than their clients read them, and these clients would be closed. If memory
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

// sendLong sends c a reply that is too long for the answers that a loop sends together. It leaves at once. It is not changed any more.
func (l *loop) sendLong(c *conn, reply []byte) {
	l.send(c, reply, l.countsFor(c))
	l.settle(c)
}
