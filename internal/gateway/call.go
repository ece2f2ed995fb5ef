package gateway

import (
	"bytes"
	"context"
	"slices"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// calls is what a loop has for the connections that it serves.
type calls struct {
	answers    []byte          // that are being made; a flush leaves them alone
	leaving    frames          // that are in the batch
	posted     channel.SinkSet // to be flushed
	ready      []id            // connections to look at before the turn ends
	later      []id            // connections whose next request waits for a turn with room for it, in order
	effort     int             // of this turn
	spare      []*call
	inProgress int             // calls of all connections
	stopped    bool            // no more are begun
	idle       chan<- struct{} // told when none is in progress; nil: nobody waits for it

	crowd     []id // connections that wait for room
	admitting bool // for which somebody waits
}

// effortATurn is how much a loop begins in a turn, and one request: behind that it looks at its other
// connections. A few bytes can ask for very much.
const (
	effortATurn  = 256 * effortOfPush
	effortOfPush = 8
	effortOfName = 4  // to subscribe to one, or not any more
	effortBytes  = 64 // of answers that are there at once, for each unit

	effortInflatedBytes = 256 // by which a WebSocket message is larger than its last frame, for each unit
)

// What a burst leaves behind.
const (
	maxSpareCalls   = 1024
	maxSpareAnswers = 64 << 10 // bytes
)

// call is a request in progress.
type call struct {
	loop   *loop // set by newCall, never changed, as told and came are
	conn   id
	answer func(dst []byte, receipts []message.Receipt, last bool) []byte // nil: reply is the answer, if there is one
	pushes int
	bytes  int   // of the request
	room   int64 // that the reply has among the replies; 0: it is short
	alone  bool  // nothing else of the connection is begun meanwhile
	again  bool  // its request comes again, and is answered then
	done   bool  // receipts or reply are there

	receipts []message.Receipt // the loop's once done, as reply and then are
	reply    []byte
	then     func(Session)           // nil: nothing
	one      [1]message.Push         // of a request that pushes once
	work     work                    // to be done when the calls before it have been answered
	short    shortWork               // is tried before work; nil: there is none, or it was tried
	busy     []byte                  // the reply if the pool has no room for it
	told     func([]message.Receipt) // tell
	came     func(*loop)             // take
}

// work makes a reply somewhere where it may block, as Step.Work says.
type work func(ctx context.Context, dst []byte) (reply []byte, then func(Session))

// shortWork is Step.Short.
type shortWork func(ctx context.Context, dst []byte) (reply []byte, ok bool)

// newCall returns a call whose told may be given away.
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

// calledAgain is what a call is before it is used again.
func calledAgain(c *call) call { return call{loop: c.loop, told: c.told, came: c.came} }

// giveBack keeps a call that nobody will tell any more for another request.
func (l *loop) giveBack(call *call) {
	*call = calledAgain(call)
	if len(l.calls.spare) < maxSpareCalls {
		l.calls.spare = append(l.calls.spare, call)
	}
}

// putInProgress has call answered when it is done and all before it are.
func (l *loop) putInProgress(c *conn, call *call) {
	p := c.startProgress()
	p.calls = append(p.calls, call)
	p.pushes += call.pushes
	p.bytes += call.bytes
	l.calls.inProgress++
}

// tell brings the receipts to the loop, which whoever calls will flush. Anyone may call it.
func (call *call) tell(receipts []message.Receipt) {
	call.receipts = receipts
	call.loop.inbox.put(item{do: call.came})
}

// take has the receipts answered in their turn.
func (call *call) take(l *loop) {
	call.done = true
	switch c := l.remembered(call.conn); {
	case c == nil:
		call.append(nil, true) // it is counted
		l.end(call)
	case !c.hasEnded(): // else abandon ends it
		l.came(c, call)
	}
}

// came has c go on if it waits for call.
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

// append appends the answer.
func (call *call) append(dst []byte, last bool) []byte {
	if call.answer == nil {
		return append(dst, call.reply...)
	}
	return call.answer(dst, call.receipts, last)
}

// abandon ends those calls of a connection that is closed which only waited for others before them: to be answered, or
// to begin. take ends the others.
func (l *loop) abandon(p *progress) {
	for _, call := range p.calls {
		if call.done || call.work != nil {
			call.append(nil, true) // it is counted
			l.end(call)
		}
	}
}

// end forgets a call that was in progress.
func (l *loop) end(call *call) {
	l.g.endReply(call.room)
	l.giveBack(call)
	l.calls.inProgress--
	l.tellIdle()
}

// endPushes begins no more pushes, and idle is told when those in progress are answered.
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

// goesOn has c looked at before the loop's turn ends.
func (l *loop) goesOn(c *conn, p *progress) {
	if !p.ready {
		p.ready = true
		l.calls.ready = append(l.calls.ready, c.id)
	}
}

// newTurn lets requests begin again.
func (l *loop) newTurn() { l.calls.effort = 0 }

// waitsForTurn reports whether enough requests have begun in this turn. c continues in a later one.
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

// goOn looks at the connections that can go on, and tells whether there were any.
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

// proceed answers what is done, in order, and goes on with what was read of c.
func (l *loop) proceed(c *conn, p *progress) {
	p.ready = false
	if c.out == nil {
		p.unsent = unsentAnswers{}
	}
	from := len(l.calls.answers)
	n, long := 0, []byte(nil) // the last reply: nothing begins behind a read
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

// answerInTurn has what c was answered at once, from from on, wait for the answers to the requests before it.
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
	if len(pushes) == 1 { // the caller uses its slice again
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

// beginWork has the pool do what may block. Nothing else of c begins before it has ended.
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

// beginHead has the pool do the work of the first call, which waited for those before it.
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

// beginShort tries the short form of the first call's work, and begins the work itself if that
// gives no answer. The small reservation is released before the call waits for the large one.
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

// refuseCall answers a call whose work the pool has not taken.
func (l *loop) refuseCall(p *progress, call *call) {
	if call.again {
		p.why = AuthFailed // its request would be answered twice
	}
	call.reply = call.busy
	call.take(l)
}

// sendAnswers sends c the answers that begin at from. What is in progress bounds them, and nothing more of
// c is begun before they have left.
func (l *loop) sendAnswers(c *conn, from int) {
	answers, leaving := l.calls.answers[from:], &l.calls.leaving
	switch {
	case len(answers) == 0:
	case c.out != nil || c.flags&batched != 0: // a few bytes are not to hold the answers of the whole turn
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

// countsFor returns how many messages an answer counts for that waits for c. Where c is read whatever waits, nothing else bounds that.
func (*loop) countsFor(c *conn) int {
	if c.flags&listens != 0 {
		return 1
	}
	return 0
}

// flushPosted lets go what requests have posted. It may do some work of other loops, with the lock of
// this one held: they never wait for each other's.
func (l *loop) flushPosted() {
	if posted := l.calls.posted; posted != 0 {
		l.calls.posted = 0
		l.g.cfg.Keys.Flush(posted)
	}
}

// waitsForRoom tells whether there is no room for what is posted. c goes on when there is.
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
