package gateway

import (
	"context"
	"time"
)

// keyWorkerDivisor limits the calls that reserve no memory. For one key, such calls may occupy at
// most 1/keyWorkerDivisor of the workers.
const keyWorkerDivisor = 3

// RunCall is like RunRead for the work of a call. A call with a deadline first waits in the queue
// of its key, and is refused instead of beginning late.
func (jb *jobs) RunCall(l *loop, p *requestState, call *call, work func(context.Context) jobResult) {
	refuse := func(l *loop) { l.requests.RefuseCall(l, p, call) }
	if call.deadline.IsZero() {
		jb.RunRead(l, call.conn, p, call.reserved, work, refuse)
		return
	}
	t := jb.newTicket(l, p, call)
	leaveAfter := func(apply func(*loop)) func(*loop) {
		return func(l *loop) {
			apply(l)
			l.g.keyQueues.Leave(t)
		}
	}
	run := func(ctx context.Context) jobResult {
		if !t.isWanted(time.Now()) { // The call has also waited for memory and for a worker.
			l.g.keyQueues.Refused.Add(1)
			return jobResult{apply: leaveAfter(refuse)}
		}
		done := work(ctx)
		return jobResult{leaveAfter(done.apply), done.effort}
	}
	t.decide = func(isAdmitted bool) {
		if isAdmitted {
			jb.submit(l, t.from, t.size, newPendingJob(run), leaveAfter(refuse))
			return
		}
		l.do(func(l *loop) {
			call.reserved = 0 // The call has no memory to release.
			refuse(l)
		})
	}
	l.g.keyQueues.Enter(t)
}

func (jb *jobs) newTicket(l *loop, p *requestState, call *call) *ticket {
	t := &ticket{
		key: call.key, from: jb.addressOf(l, call.conn), size: call.reserved,
		maxRunning: maxReadsPerKey, deadline: call.deadline, hasLeft: call.HasLeft,
	}
	if p.inputEnded {
		call.hasLeft.Store(true)
	}
	if t.size == 0 {
		// A call that reserves no memory may write, so it runs even if its client has disconnected.
		// For example, a web page may mark a message as read and then follow the message's link at
		// once.
		t.hasLeft = func() bool { return false }
		t.maxRunning = max(l.g.pool.MaxWorkers/keyWorkerDivisor, 1)
	}
	return t
}
