package gateway

import (
	"time"

	"gopush/internal/wire/ws"
)

// Requests of a connection begin in their order, and are answered in it. What one asks for may take a while, such as a push that is to be stored.
//
//	input ─> requests ─> Protocol.Read ─┬─ answered at once ───────────────┬─> answers, in order, in one write
//	                                    └─ a call: later, by the inbox ────┘

// Bounds of what one connection may have in progress, and one request. Past them nothing more is
// begun, and nothing read, until half of that is answered.
const (
	maxPushesInProgress = 1024
	maxBytesInProgress  = 256 << 10  // of requests
	maxUnread           = pushBuffer // of requests that cannot begin yet
)

// progress is what a connection has in progress. Most connections have nothing, and no progress.
type progress struct {
	calls  []*call // in the order of their requests
	pushes int     // of calls
	bytes  int     // of calls

	full      bool // it came to the bounds, and not yet back to half of them
	crowded   bool // it waits for room for what is pushed
	busy      bool // something lets nothing else begin
	ready     bool // it is to be looked at before the loop's turn ends
	waits     bool // for a turn with room for its next request
	partial   bool // the next request is not whole yet
	handsOver bool // the next request is for net/http
	ended     bool // the peer sends no more

	why    Reason        // it is closed when all is answered; 0: it goes on
	retry  time.Duration // when the client may connect again then
	detail string

	unsent unsentAnswers // of a client that sends batches
	scan   Scan          // of the request that is not whole yet
	rest   *buffer       // of a WebSocket message whose first requests have begun
	errand *errand       // the last read that a reply is made of; nil: there was none
}

// Scan is where a protocol notes how far it has checked a request that is not whole yet.
type Scan struct{ Offset, Left int }

// longRequest is the request size, in bytes, from which keeping a Scan is worthwhile.
const longRequest = 1 << 10

// Scan returns the saved parsing progress for the incomplete request at the start of in. The
// progress is zero until the protocol updates it. Scan returns nil if the request is new or short;
// the protocol then parses the request from the start.
func (s Session) Scan(in []byte) *Scan {
	if len(in) < longRequest || !s.IsPartial() {
		return nil
	}
	return &s.c.aux.progress.scan
}

// inProgress returns what c has in progress, or nil.
func (c *conn) inProgress() *progress {
	if c.aux == nil {
		return nil
	}
	return c.aux.progress
}

func (c *conn) startProgress() *progress {
	a := c.more()
	if a.progress == nil {
		a.progress = new(progress)
	}
	return a.progress
}

// isNothing reports whether p can be forgotten.
func (p *progress) isNothing() bool {
	return len(p.calls) == 0 && !p.crowded && !p.busy && !p.ready && !p.waits && !p.partial && !p.handsOver && !p.ended && p.why == 0 && p.rest == nil &&
		p.unsent.count == 0
}

// speak has c speak p from now on.
func (l *loop) speak(c *conn, p Protocol) {
	c.state, c.protocol = open, l.g.protocols.number(p)
	l.g.speaking[c.protocol].Add(1)
}

func (l *loop) protocolOf(c *conn) Protocol { return l.g.protocols.at(c.protocol) }

// serve carries out what b asks for, as far as that may begin now, and returns how much of b is done with.
func (l *loop) serve(c *conn, b []byte) (used int) {
	if c.flags&isWebSocket != 0 {
		return l.frame(c, b)
	}
	return l.requests(c, b)
}

// next says what comes after a request was looked at.
type next uint8

const (
	goOn       next = iota // the next request
	incomplete             // more bytes have to come
	later                  // the same request, when something has ended that it waits for
)

// requests is serve for bytes without frames.
func (l *loop) requests(c *conn, b []byte) (used int) {
	from, next := len(l.calls.answers), goOn
	for begun := false; next == goOn && (used < len(b) || !begun) && l.mayBegin(c) && !l.waitsForTurn(c); begun = true { // a message may be empty
		n := 0
		n, next = l.request(c, b[used:])
		used += n
	}
	if next == incomplete {
		c.startProgress().partial = true
	}
	l.sendAnswers(c, from)
	l.arrange(c, b[used:])
	return used
}

// request carries out the request that b begins with, as far as that may be now, and returns its length.
func (l *loop) request(c *conn, b []byte) (n int, next next) {
	from, do := len(l.calls.answers), &l.asked
	*do = Step{Reply: l.calls.answers, Scratch: l.scratch[c.protocol]}
	n = l.protocolOf(c).Read(Session{l, c}, b, do)
	next = goOn
	switch {
	case n > 0:
		c.heard = l.seconds()
	case do.Later || do.HandOver || do.Work != nil || do.Close != 0:
		next = later
	default:
		next = incomplete
	}
	if p := c.inProgress(); p != nil {
		if p.partial = next == incomplete; !p.partial {
			p.scan = Scan{}
		}
	}
	l.carryOut(c, do, n, from)
	return n, next
}

// carryOut does what a request of n bytes asks for. The answers begin at from, with what it was answered at once.
func (l *loop) carryOut(c *conn, do *Step, n, from int) {
	l.calls.answers, l.scratch[c.protocol] = do.Reply, do.Scratch
	l.calls.effort += 1 + (len(l.calls.answers)-from)/effortBytes
	l.answerInTurn(c, n, from)
	l.calls.answers = l.framed(c, l.calls.answers, from)
	switch {
	case do.Push != nil:
		l.push(c, do, n)
	case do.Work != nil:
		l.beginWork(c, do, n)
	case do.Join != nil:
		l.subscribe(c, do.Join)
	case do.Wait != nil:
		l.beginWait(c, do.Wait)
	}
	if do.HandOver {
		c.startProgress().handsOver = true
	}
	if do.Close != 0 {
		p := c.startProgress()
		p.why, p.detail = do.Close, do.Detail
	}
	*do = Step{}
}

// mayBegin reports whether the next request of c may begin now. If not, c goes on when it may.
func (l *loop) mayBegin(c *conn) bool {
	if c.state != open || c.hasEnded() {
		return false
	}
	if c.out != nil && (c.flags&listens == 0 || l.hasManyUnsentAnswers(c)) {
		c.startProgress() // c goes on when its answers have left
		return false
	}
	p := c.inProgress()
	if p == nil {
		if !l.calls.stopped || c.flags&listens != 0 {
			return true
		}
		p = c.startProgress()
	}
	switch {
	case p.pushes >= maxPushesInProgress || p.bytes >= maxBytesInProgress:
		p.full = true
	case p.pushes <= maxPushesInProgress/2 && p.bytes <= maxBytesInProgress/2:
		p.full = false
	}
	return !p.full && !p.busy && !p.handsOver && l.whyEnd(c, p) == 0
}

// whyEnd returns why c is closed when its requests are answered; 0: it goes on.
func (l *loop) whyEnd(c *conn, p *progress) Reason {
	if p.why == 0 && l.calls.stopped && c.flags&listens == 0 {
		return Shutdown
	}
	return p.why
}

// arrange decides how c goes on. rest is what was read and is not used yet.
func (l *loop) arrange(c *conn, rest []byte) {
	p := c.inProgress()
	if p == nil || c.state != open || len(p.calls) == 0 && l.leaves(c, p, rest) {
		return
	}
	if l.weigh(c); c.flags&mayHandOver != 0 {
		// While something of c could begin, it may be handed over: then nobody must be reading.
		l.read(c, !p.ended && (len(rest) == 0 || p.partial) && l.mayBegin(c) && !l.waitsForRoom(c))
	} else {
		l.read(c, !p.ended && (p.partial || len(rest) < maxUnread)) // also while it waits: so it is known when its peer goes
	}
	if wt := c.waits(); c.deadline == 0 && wt != nil && wt.state == follower {
		l.wheel.set(&l.conns, c, l.in(followOn))
	}
	if c.flags&listens != 0 && p.isNothing() {
		c.aux.progress = nil
		c.tidy()
	}
}

// leaves ends c, for which no call is in progress, or gives it to net/http, if it is time to.
func (l *loop) leaves(c *conn, p *progress, rest []byte) bool {
	why := l.whyEnd(c, p)
	if why == 0 && !p.handsOver && !p.ended {
		return false // without a look at the batch, so that answers of several connections leave together
	}
	switch l.settle(c); {
	case why == Slow:
		l.close(c, Slow)
	case why != 0:
		l.read(c, !p.ended)
		l.sayBye(c, why, p.retry, p.detail)
		l.finish(c, why)
	case c.out != nil:
		return false // c goes on when it has left
	case p.ended && (len(rest) == 0 || c.flags&mayHandOver == 0 && (p.partial || p.busy)):
		l.close(c, PeerClosed)
	case p.handsOver, p.partial && p.ended:
		l.handOver(c, behindPost(rest))
	default:
		return false
	}
	return true
}

// behindPost returns b without the line ends that some clients send behind the body of a POST. net/http
// ignores as many, where it has seen the POST.
func behindPost(b []byte) []byte {
	for n := 0; n < 4 && len(b) > 0 && (b[0] == '\r' || b[0] == '\n'); n++ {
		b = b[1:]
	}
	return b
}

// read has c read, or not.
func (l *loop) read(c *conn, on bool) {
	if on != (c.flags&paused == 0) && !c.hasEnded() {
		c.flags ^= paused
		l.engine(c).read(c)
		if on {
			l.decryptAgain(c)
		}
	}
}

// noMore is told that c's peer sends no more. What it pushed is carried out and answered.
func (l *loop) noMore(c *conn) {
	p := c.inProgress()
	if c.state != open || p == nil && c.flags&listens != 0 {
		l.close(c, PeerClosed)
		return
	}
	p = c.startProgress()
	p.ended = true
	l.proceed(c, p)
}

// due is told that the time has come that c's protocol has asked for.
func (l *loop) due(c *conn) {
	if wt := c.waits(); wt != nil && wt.state == follower {
		l.endFollowing(c)
	}
	from, do := len(l.calls.answers), &l.asked
	*do = Step{Reply: l.calls.answers, Scratch: l.scratch[c.protocol]}
	l.protocolOf(c).Due(Session{l, c}, do)
	l.carryOut(c, do, 0, from)
	l.sendAnswers(c, from)
	switch p := c.inProgress(); {
	case p == nil:
	case p.why != 0:
		l.arrange(c, nil)
	case p.crowded: // there may be room, and nobody who says so
		l.goesOn(c, p)
	}
}

// frame takes a WebSocket frame that b begins with and returns its length.
func (l *loop) frame(c *conn, b []byte) int {
	if !l.mayBegin(c) || !l.finishMessage(c) {
		l.arrange(c, b)
		return 0
	}
	var part *ws.Assembly
	if c.aux != nil {
		part = c.aux.part
	}
	protocol := l.protocolOf(c).(WebSocket)
	l.parser.MaxMessage = protocol.MaxMessage(l.g.limits.Load())
	_, l.parser.KeepStart = protocol.(Batching)
	msg, n, part, err := l.parser.Next(b, part, c.flags&deflates != 0)
	if err != nil {
		l.frameError(c, err)
		return len(b)
	}
	if n > 0 {
		l.keepPart(c, part)
		l.received(c, msg)
		l.calls.effort += max(len(msg.Payload)-n, 0) / effortInflatedBytes
	}
	return n
}
