package gateway

// Not all work on a connection begins with a request, and not all requests must be answered in
// order. If the answers of a protocol identify their request, for example by an ID, the protocol
// can use two more ways to perform a Step:
//
//	Gateway.Visit ─> Session.Do ─> waits for a running Work or Join ─> Step
//	Protocol.Read ─> Session.Defer ─> any goroutine ─> Deferred.Finish ─> Step

const (
	// maxDeferred limits the unfinished deferred requests of a connection. At the limit, the
	// connection's next request has to wait.
	maxDeferred = 32
	// maxServerSteps limits the steps that wait on one connection. Above the limit, the connection
	// is closed as slow.
	maxServerSteps = 1024
)

// serverSteps is the state of a connection's steps that are performed outside Protocol.Read.
type serverSteps struct {
	waiting  []func(Session, *Step) // the functions that were passed to Session.Do, in order
	deferred int                    // number of deferred requests that have not finished
}

func (s *serverSteps) isEmpty() bool { return len(s.waiting) == 0 && s.deferred == 0 }

// Do performs a Step that the client has not requested, such as a subscription that the server
// starts. The function f fills in the Step. Do calls f immediately, unless the Step.Job or
// Step.Join of an earlier step is still running. In that case f is called afterwards, or never if
// the connection closes first. Steps are performed in the order of the calls.
//
// Do is for callbacks such as that of Gateway.Visit. The methods of a Protocol must not call it.
func (s Session) Do(f func(Session, *Step)) {
	if s.c.isClosing() {
		return
	}
	p := s.c.ensureRequestState()
	if len(p.server.waiting) >= maxServerSteps {
		s.l.disconnect(s.c, Slow, 0)
		return
	}
	p.server.waiting = append(p.server.waiting, f)
	s.l.requests.startServerSteps(s.l, s.c, p)
	s.l.requests.Schedule(s.c, p)
}

// startServerSteps performs the waiting steps of c in order. It stops after a step whose Work or
// Join must finish before the next step may start.
func (rq *requests) startServerSteps(l *loop, c *conn, p *requestState) {
	for len(p.server.waiting) > 0 && !p.exclusive {
		f := p.server.waiting[0]
		p.server.waiting = p.server.waiting[1:]
		if len(p.server.waiting) == 0 {
			p.server.waiting = nil
		}
		rq.performServerStep(l, c, p, f)
	}
}

// performServerStep performs the Step that f describes, unless c is about to be closed. The reply
// does not wait for the answers to earlier requests.
func (rq *requests) performServerStep(l *loop, c *conn, p *requestState, f func(Session, *Step)) {
	if c.isClosing() || p.why != 0 {
		return
	}
	from := len(rq.Answers)
	do := Step{Reply: rq.Answers, Scratch: rq.scratch[c.protocol]}
	f(Session{l, c}, &do)
	do.Reply = l.encoder.Frame(c, do.Reply, from)
	rq.performStep(l, c, &do, 0, len(do.Reply))
	rq.SendAnswers(l, c, from)
}

// Deferred is a request that is answered later, while the connection continues with its other
// requests.
type Deferred struct {
	loop  *loop
	conn  id
	bytes int
}

// Defer lets a protocol answer the current request later and out of order. The protocol must call
// Finish exactly once. Until then, the request counts with the given size towards the connection's
// memory and towards its limits on requests in progress.
func (s Session) Defer(bytes int) Deferred {
	p := s.c.ensureRequestState()
	p.server.deferred++
	p.pushes += maxPushesInProgress / maxDeferred
	p.bytes += bytes
	return Deferred{s.l, s.c.id, bytes}
}

// Finish ends the request with the Step that f describes. The event loop calls f, unless the
// connection is closed or about to be closed. The Step must not have Work, Join or Wait. Finish may
// be called from any goroutine.
func (d Deferred) Finish(f func(Session, *Step)) {
	d.loop.do(func(l *loop) {
		c := l.find(d.conn)
		if c == nil || c.state != open {
			return
		}
		p := c.aux.requests
		p.server.deferred--
		p.pushes -= maxPushesInProgress / maxDeferred
		p.bytes -= d.bytes
		l.requests.performServerStep(l, c, p, f)
		l.requests.Schedule(c, p)
	})
}

// HasDeferred reports whether a request that Defer has started is not finished yet.
func (s Session) HasDeferred() bool {
	p := s.c.requestState()
	return p != nil && p.server.deferred > 0
}

// IsInputHeld reports whether the connection's next request has to wait for requests in progress,
// or for a later turn. The client may then have sent input that the protocol has not seen yet.
func (s Session) IsInputHeld() bool {
	p := s.c.requestState()
	return p != nil && (p.exclusive || p.full || p.postponed)
}

// DoLater is like Do, but never calls f before it returns. An Encoding may therefore use it while a
// message is being delivered, for example to close the connection after that message. The
// connection can get further messages before f is called.
func (s Session) DoLater(f func(Session, *Step)) {
	p := s.c.ensureRequestState()
	p.server.waiting = append(p.server.waiting, f)
	s.l.requests.Schedule(s.c, p)
}
