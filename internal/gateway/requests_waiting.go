package gateway

import (
	"slices"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// In a cluster, a push may wait for seconds until its key has a new owner. It is dropped if its
// connection ends meanwhile, and it does not delay other answers if the protocol allows that.

// waitingKeys is implemented by Keys whose pushes may wait for an owner.
type waitingKeys interface {
	StartFor(caller message.Caller, from channel.SinkID, pushes []message.Push, done func([]message.Result)) ([]message.Result, channel.SinkSet)
}

// Unordered is a Protocol whose answers to pushes may be sent in any order, because they identify
// their requests.
type Unordered interface {
	Protocol
	// AnswersInAnyOrder only marks the protocol, and is never called.
	AnswersInAnyOrder()
}

// start starts the pushes of a call of c. See Keys.Start.
func (call *call) start(l *loop, c *conn, pushes []message.Push) ([]message.Result, channel.SinkSet) {
	keys, mayWait := l.g.cfg.Keys.(waitingKeys)
	if !mayWait {
		return l.g.cfg.Keys.Start(l.id, pushes, call.postResultsFunc)
	}
	if p := c.requestState(); p != nil && p.inputEnded {
		call.hasLeft.Store(true)
	}
	return keys.StartFor(call, l.id, pushes, call.postResultsFunc)
}

// HasLeft implements message.Caller.
func (call *call) HasLeft() bool { return call.hasLeft.Load() }

// NoteWait implements message.Caller.
func (call *call) NoteWait() { call.loop.post(call.stepAside) }

// stopWaiting makes the pushes of the connection fail instead of waiting for an owner.
func (p *requestState) stopWaiting() {
	for _, calls := range [][]*call{p.calls, p.aside} {
		for _, call := range calls {
			call.hasLeft.Store(true)
		}
	}
}

// stepAside lets the later requests of the connection be answered before this call, if the protocol
// allows that. The call may have ended and been reused since it began to wait.
func (call *call) stepAside(l *loop) {
	c := l.find(call.conn)
	if c == nil || c.state != open || c.requestState() == nil || call.done || call.exclusive {
		return
	}
	p := c.aux.requests
	_, isUnordered := l.protocolOf(c).(Unordered)
	if i := slices.Index(p.calls, call); isUnordered && i >= 0 {
		p.calls, p.aside, call.isAside = slices.Delete(p.calls, i, i+1), append(p.aside, call), true
		l.requests.Schedule(c, p)
	}
}

// answerAside answers and ends a call that has stepped aside.
func (rq *requests) answerAside(l *loop, call *call) {
	defer rq.endCall(l, call)
	answer := call.appendAnswer(nil, false)
	c := l.findOrEnded(call.conn)
	if c == nil || c.requestState() == nil {
		return
	}
	p := c.aux.requests
	if i := slices.Index(p.aside, call); i >= 0 {
		p.aside = slices.Delete(p.aside, i, i+1)
	}
	p.pushes -= call.pushes
	p.bytes -= call.bytes
	if c.state == open && !c.hasEnded() {
		rq.performServerStep(l, c, p, func(_ Session, do *Step) { do.Reply = append(do.Reply, answer...) })
		rq.Schedule(c, p)
	}
}
