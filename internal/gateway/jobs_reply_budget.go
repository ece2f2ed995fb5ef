package gateway

import (
	"sync"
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
//	                                          └─ long: queue in jobs.results ┘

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
