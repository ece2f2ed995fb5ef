package gateway

import (
	"context"
	"sync/atomic"
	"time"

	"gopush/internal/fair"
)

// joined is the result of a pool job for a client: a function that the loop must run.
type joined struct {
	then   func(*loop)
	effort int // cost of running the function, in the unit of effortJoinsATurn
}

// Effort is a unit for the work that a loop does for connection setup. The budget of one turn,
// effortJoinsATurn, corresponds to a few hundred microseconds.
const (
	effortToJoin     = 4
	effortJoinBytes  = 1 << 10 // bytes of missed messages per unit of effort
	effortJoinsATurn = 64
)

// admit runs the function "work" in the worker pool as part of c's connection setup. That function
// returns a callback, which the loop runs in a turn whose budget (effortJoinsATurn) is not used up.
// admit returns false if the pool's queue is full.
func (l *loop) admit(c *conn, work func() joined) bool {
	from := l.address(c)
	l.g.joining.begin(from)
	queued := l.g.pool.runFor(from, func() {
		done := work()
		l.g.joining.end(from)
		l.do(func(l *loop) { l.joins.Add(from, done) })
	})
	if !queued {
		l.g.joining.end(from)
	}
	return queued
}

// letIn runs the callbacks of finished pool jobs until their total effort reaches the budget.
// Client addresses take turns.
func (l *loop) letIn(budget int) {
	for budget > 0 {
		next, ok := l.joins.Next()
		if !ok {
			return
		}
		budget -= next.effort
		next.then(l)
	}
}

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
