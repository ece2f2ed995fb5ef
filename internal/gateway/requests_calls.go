package gateway

import (
	"bytes"
	"context"
	"slices"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// calls holds the request state that all connections of a loop share.
type calls struct {
	answers    []byte          // answers being built; sendBatch does not reset them
	leaving    frames          // answers that are in the batch
	posted     channel.SinkSet // event loops that were given new messages and need a flush
	ready      []id            // connections to continue before the turn ends
	later      []id            // connections whose next request waits for a later turn, in order
	effort     int             // work that requests have caused in this turn; see effortATurn
	spare      []*call
	inProgress int             // number of calls in progress on all connections
	stopped    bool            // no new calls are started
	idle       chan<- struct{} // notified when no call is in progress; may be nil

	crowd     []id // connections that wait for space in the inboxes
	admitting bool // a pool worker is waiting for space in the inboxes
}

// Effort is a unit for the work that requests cause. Counting bytes would not do, because a short
// request can cause much work. Once the effort in one turn reaches effortATurn, the loop starts no
// further requests in that turn, so that its other connections are served too.
const (
	effortATurn  = 256 * effortOfPush
	effortOfPush = 8
	effortOfName = 4  // effort of subscribing to, or unsubscribing from, one key or pattern
	effortBytes  = 64 // this many bytes of immediate answers cost one unit of effort

	// A WebSocket message can be larger than its last frame, for example after decompression. Each
	// effortInflatedBytes of the difference cost one unit of effort.
	effortInflatedBytes = 256
)

// Limits on the memory that is kept for reuse after a burst.
const (
	maxSpareCalls   = 1024
	maxSpareAnswers = 64 << 10 // bytes
)

// call is a request in progress.
type call struct {
	loop *loop // set by newCall and never changed, like the fields "told" and "came"
	conn id
	// answer builds the answer. If it is nil, the field reply is the answer, which may be empty.
	answer func(dst []byte, receipts []message.Receipt, last bool) []byte
	pushes int
	bytes  int   // size of the request
	room   int64 // bytes reserved for the reply in Gateway.replies; 0 for a short reply
	alone  bool  // no other request of the connection starts while this call runs
	again  bool  // the request is read again after this call, and answered then
	done   bool  // the result is available in the field receipts or reply

	// The loop owns the fields "receipts", "reply" and "then" once the field "done" is set.
	receipts []message.Receipt
	reply    []byte
	then     func(Session)           // called by the loop when the call is done; may be nil
	one      [1]message.Push         // storage for a request with a single push
	work     work                    // runs when all earlier calls have been answered
	short    shortWork               // tried before call.work; nil if absent or already tried
	busy     []byte                  // the reply if the pool's queue is full
	told     func([]message.Receipt) // the method value call.tell, allocated once
	came     func(*loop)             // the method value call.take, allocated once
}

// work builds a reply on a goroutine that may block. See Step.Work.
type work func(ctx context.Context, dst []byte) (reply []byte, then func(Session))

// shortWork is the type of Step.Short, a quick attempt to build a reply with little memory.
type shortWork func(ctx context.Context, dst []byte) (reply []byte, ok bool)

// newCall returns an unused call. The function in the field call.told may be passed to other
// goroutines.
func (l *loop) newCall() *call {
	if n := len(l.calls.spare); n > 0 {
		call := l.calls.spare[n-1]
		l.calls.spare = l.calls.spare[:n-1]
		return call
	}
	call := &call{loop: l}
	call.told, call.came = call.tell, call.take
	return call
}

// calledAgain returns the value to which c is reset for reuse.
func calledAgain(c *call) call { return call{loop: c.loop, told: c.told, came: c.came} }

// giveBack keeps a call for reuse. The function call.told must not be called afterwards.
func (l *loop) giveBack(call *call) {
	*call = calledAgain(call)
	if len(l.calls.spare) < maxSpareCalls {
		l.calls.spare = append(l.calls.spare, call)
	}
}

// putInProgress adds a call to the end of c's calls in progress. The call is answered when it and
// all earlier calls are done.
func (l *loop) putInProgress(c *conn, call *call) {
	p := c.startProgress()
	p.calls = append(p.calls, call)
	p.pushes += call.pushes
	p.bytes += call.bytes
	l.calls.inProgress++
}

// tell passes the receipts to the loop through its inbox. It may be called from any goroutine. The
// caller must flush the loop afterwards.
func (call *call) tell(receipts []message.Receipt) {
	call.receipts = receipts
	call.loop.inbox.put(item{do: call.came})
}

// take marks the call as done, so that it is answered in request order.
func (call *call) take(l *loop) {
	call.done = true
	switch c := l.remembered(call.conn); {
	case c == nil:
		call.append(nil, true) // The answer is discarded, but building it updates counters.
		l.end(call)
	case !c.hasEnded(): // If c has ended, loop.abandon releases the call.
		l.came(c, call)
	}
}

// came handles a call of c that is done. If it is the oldest call, c is scheduled to continue.
func (l *loop) came(c *conn, call *call) {
	p := c.aux.progress
	if call.alone {
		p.busy = false
	}
	if call.then != nil {
		call.then(Session{l, c})
	}
	if p.calls[0] == call {
		l.goesOn(c, p)
	}
}

// append appends the answer of the call to dst.
func (call *call) append(dst []byte, last bool) []byte {
	if call.answer == nil {
		return append(dst, call.reply...)
	}
	return call.answer(dst, call.receipts, last)
}

// abandon releases the calls of a closed connection that were only waiting for earlier calls,
// either to be answered or to start. A call that is still running is released later, by call.take.
func (l *loop) abandon(p *progress) {
	for _, call := range p.calls {
		if call.done || call.work != nil {
			call.append(nil, true) // The answer is discarded, but building it updates counters.
			l.end(call)
		}
	}
}

// end releases a call that was in progress, and the memory reserved for its reply.
func (l *loop) end(call *call) {
	l.g.endReply(call.room)
	l.giveBack(call)
	l.calls.inProgress--
	l.tellIdle()
}

// endPushes stops the loop from starting pushes. It signals the channel "idle" when all calls in
// progress have been answered.
func (l *loop) endPushes(idle chan<- struct{}) {
	l.calls.stopped, l.calls.idle = true, idle
	l.tellIdle()
}

func (l *loop) tellIdle() {
	if l.calls.idle != nil && l.calls.inProgress == 0 {
		l.calls.idle <- struct{}{}
		l.calls.idle = nil
	}
}

// goesOn schedules c to be continued before the current turn ends.
func (l *loop) goesOn(c *conn, p *progress) {
	if !p.ready {
		p.ready = true
		l.calls.ready = append(l.calls.ready, c.id)
	}
}

// newTurn resets the count of work done in this turn, so that requests can start again.
func (l *loop) newTurn() { l.calls.effort = 0 }

// waitsForTurn reports whether requests have already caused as much work as one turn allows
// (effortATurn). If so, it schedules c for a later turn.
func (l *loop) waitsForTurn(c *conn) bool {
	if l.calls.effort < effortATurn {
		return false
	}
	if p := c.startProgress(); !p.waits {
		p.waits = true
		l.calls.later = append(l.calls.later, c.id)
	}
	return true
}

// goOn continues the scheduled connections and reports whether there were any.
func (l *loop) goOn() bool {
	ready := l.calls.ready
	for _, id := range ready {
		if c := l.find(id); c != nil && c.state == open && c.inProgress() != nil {
			l.proceed(c, c.aux.progress)
		}
	}
	l.calls.ready = slices.Delete(l.calls.ready, 0, len(ready))
	n := 0
	for ; n < len(l.calls.later) && l.calls.effort < effortATurn; n++ {
		if c := l.find(l.calls.later[n]); c != nil && c.state == open && c.inProgress() != nil {
			c.aux.progress.waits = false
			l.proceed(c, c.aux.progress)
		}
	}
	l.calls.later = slices.Delete(l.calls.later, 0, n)
	return len(ready)+n > 0
}

// proceed sends the answers of c's finished calls in order, and then processes c's buffered input.
func (l *loop) proceed(c *conn, p *progress) {
	p.ready = false
	if c.out == nil {
		p.unsent = unsentAnswers{}
	}
	from := len(l.calls.answers)
	// A long reply is always the last of the finished calls, because no other request starts while
	// a call reads from the store.
	n, long := 0, []byte(nil)
	for ; n < len(p.calls) && p.calls[n].done; n++ {
		call := p.calls[n]
		last := l.whyEnd(c, p) != 0 && n == len(p.calls)-1
		if len(call.reply) > maxSpareAnswers {
			long = l.framed(c, call.reply, 0)
		} else {
			at := len(l.calls.answers)
			l.calls.answers = l.framed(c, call.append(l.calls.answers, last), at)
		}
		p.pushes -= call.pushes
		p.bytes -= call.bytes
		l.end(call)
	}
	if p.calls = slices.Delete(p.calls, 0, n); len(p.calls) > 0 && p.calls[0].work != nil {
		l.beginHead(p)
	}
	l.sendAnswers(c, from)
	if long != nil {
		l.sendLong(c, long)
	}
	if p.rest != nil {
		l.finishMessage(c)
	}
	if c.in != nil {
		l.input(c, nil)
	} else {
		l.arrange(c, nil)
	}
}

// answerInTurn keeps answers in request order. If earlier calls of c are in progress, it moves the
// immediate answer, l.calls.answers[from:], into a call that waits behind them. The request had n
// bytes.
func (l *loop) answerInTurn(c *conn, n, from int) {
	reply := l.calls.answers[from:]
	if p := c.inProgress(); p == nil || len(p.calls) == 0 || len(reply) == 0 {
		return
	}
	call := l.newCall()
	call.conn, call.pushes, call.bytes, call.done = c.id, 1, n, true
	call.reply = bytes.Clone(reply)
	l.calls.answers = l.calls.answers[:from]
	l.putInProgress(c, call)
}

// push begins the pushes of a request of n bytes.
func (l *loop) push(c *conn, do *Step, n int) {
	l.calls.effort += len(do.Push) * effortOfPush
	call, pushes := l.newCall(), do.Push
	if len(pushes) == 1 { // Copy the push, because the caller reuses its slice.
		call.one[0] = pushes[0]
		pushes = call.one[:]
	}
	receipts, posted := l.g.cfg.Keys.Start(l.id, pushes, call.told)
	l.calls.posted |= posted
	if p := c.inProgress(); receipts != nil && (p == nil || len(p.calls) == 0) {
		if do.Answer != nil {
			from := len(l.calls.answers)
			l.calls.answers = l.framed(c, do.Answer(l.calls.answers, receipts, false), from)
		}
		l.giveBack(call)
		return
	}
	call.conn, call.answer, call.pushes, call.bytes = c.id, do.Answer, len(pushes), n
	if receipts != nil {
		call.receipts, call.done = receipts, true
	}
	l.putInProgress(c, call)
}

// beginWork schedules do.Work, which may block, to run in the pool. No other request of c starts
// until it has finished.
func (l *loop) beginWork(c *conn, do *Step, n int) {
	l.calls.effort += effortOfPush
	call := l.newCall()
	call.conn, call.bytes, call.alone, call.again = c.id, n, true, n == 0
	call.work, call.room, call.busy = do.Work, roomFor(do.MaxReply), do.Busy
	call.short = do.Short
	l.putInProgress(c, call)
	p := c.aux.progress
	if p.busy = true; p.calls[0] == call {
		l.beginHead(p)
	}
}

// beginHead submits the work of the oldest call in p to the worker pool.
func (l *loop) beginHead(p *progress) {
	call := p.calls[0]
	if call.short != nil {
		l.beginShort(p, call)
		return
	}
	work := call.work
	call.work = nil
	l.fetch(call.conn, p, call.room, func(ctx context.Context) joined {
		reply, then := work(ctx, nil)
		return joined{func(l *loop) {
			call.reply, call.then = reply, then
			call.take(l)
		}, len(reply) / effortJoinBytes}
	}, func(l *loop) { l.refuseCall(p, call) })
}

// beginShort runs call.short, a quick attempt that needs little memory. If the attempt gives no
// answer, beginShort starts call.work. The memory reserved for the attempt is released before the
// call waits for the larger reservation that call.work needs.
func (l *loop) beginShort(p *progress, call *call) {
	short, work, room := call.short, call.work, call.room
	call.short, call.work, call.room = nil, nil, roomFor(ShortReply)
	l.fetch(call.conn, p, call.room, func(ctx context.Context) joined {
		reply, ok := short(ctx, nil)
		return joined{func(l *loop) {
			if ok || l.find(call.conn) == nil {
				call.reply = reply
				call.take(l)
				return
			}
			l.g.endReply(call.room)
			call.work, call.room = work, room
			l.beginHead(p)
		}, len(reply) / effortJoinBytes}
	}, func(l *loop) { l.refuseCall(p, call) })
}

// refuseCall answers a call whose work the pool has rejected.
func (l *loop) refuseCall(p *progress, call *call) {
	if call.again {
		p.why = AuthFailed // Close the connection, or the request would be answered twice.
	}
	call.reply = call.busy
	call.take(l)
}

// sendAnswers sends l.calls.answers[from:] to c. Two things bound the size of the answers: the
// limits on requests in progress, and mayBegin, which holds back further requests while answers are
// unsent.
func (l *loop) sendAnswers(c *conn, from int) {
	answers, leaving := l.calls.answers[from:], &l.calls.leaving
	switch {
	case len(answers) == 0:
	// Copy, so that a few queued bytes do not keep the answers of the whole turn alive.
	case c.out != nil || c.flags&batched != 0:
		l.send(c, bytes.Clone(answers), l.countsFor(c))
		l.countUnsentAnswers(c, len(answers))
	default:
		at := len(leaving.bytes)
		leaving.bytes = append(leaving.bytes, answers...)
		if l.sendFrames(c, leaving.bytes[at:], 0, leaving); len(leaving.bytes) > maxAnswers {
			l.sendBatch()
		}
	}
	if l.calls.answers = l.calls.answers[:from]; cap(l.calls.answers) > maxSpareAnswers && from == 0 {
		l.calls.answers = nil
	}
}

// countsFor returns how much a queued answer adds to c's count of pending messages. A connection
// with the flag "listens" is read even while it has pending output. Its answers must therefore
// count as messages, or nothing would limit them.
func (*loop) countsFor(c *conn) int {
	if c.flags&listens != 0 {
		return 1
	}
	return 0
}

// flushPosted triggers delivery on the event loops to which requests have posted messages. It may
// do the work of other loops while it holds the lock of l. That cannot deadlock, because a loop
// never waits for another loop's lock.
func (l *loop) flushPosted() {
	if posted := l.calls.posted; posted != 0 {
		l.calls.posted = 0
		l.g.cfg.Keys.Flush(posted)
	}
}

// waitsForRoom reports whether the inboxes are too full for another push. If so, c is continued
// when they have space again.
func (l *loop) waitsForRoom(c *conn) bool {
	keys := l.g.cfg.Keys
	if !keys.Crowded() {
		return false
	}
	if p := c.startProgress(); !p.crowded {
		p.crowded = true
		l.calls.crowd = append(l.calls.crowd, c.id)
	}
	if !l.calls.admitting {
		l.calls.admitting = l.g.pool.run(func() {
			keys.Admit()
			l.do((*loop).admitCrowd)
		})
	}
	return true
}

func (l *loop) admitCrowd() {
	l.calls.admitting = false
	for _, id := range l.calls.crowd {
		if c := l.find(id); c != nil && c.inProgress() != nil {
			c.aux.progress.crowded = false
			l.goesOn(c, c.aux.progress)
		}
	}
	l.calls.crowd = l.calls.crowd[:0]
}

// sendLong immediately sends c a reply that is too long for the loop's shared answer buffer. The
// caller must not change reply afterwards.
func (l *loop) sendLong(c *conn, reply []byte) {
	l.send(c, reply, l.countsFor(c))
	l.settle(c)
}
