package gateway

import (
	"time"

	"gopush/internal/wire/ws"
)

// The requests of a connection start, and are answered, in order. Some take a while, such as a push
// that has to be stored.
//
//	input ─> requests ─> Protocol.Read ─┬─ answered at once ───────┬─> answers, in order,
//	                                    └─ a call, answered later ─┘   in one write

// Limits on the requests in progress on one connection. The last request that starts may exceed
// them. When a limit is reached, the connection starts no more requests and is not read until its
// load is down to half of the limits.
const (
	maxPushesInProgress = 1024
	maxBytesInProgress  = 256 << 10  // total size of the requests
	maxUnread           = pushBuffer // bytes of buffered requests that cannot start yet
)

// progress is the state of a connection's requests in progress. Most connections have no such
// requests, and then this struct is not allocated.
type progress struct {
	calls  []*call // in the order of their requests
	pushes int     // number of pushes in calls
	bytes  int     // size of the requests in calls

	full      bool // a limit was reached, and the load is not yet down to half of it
	crowded   bool // waits for space in the inboxes
	busy      bool // a request is running that no other may overlap
	ready     bool // scheduled to continue before the turn ends
	waits     bool // the next request waits because this turn's work limit is reached
	partial   bool // the next request is incomplete
	handsOver bool // the next request is for net/http
	ended     bool // the peer has closed its side

	why    Reason        // if not 0, the connection is closed once all requests are answered
	retry  time.Duration // retry time for the disconnect notice
	detail string

	unsent unsentAnswers // only for Batching protocols
	scan   Scan          // parsing progress of the incomplete request
	rest   *buffer       // the unprocessed requests of a WebSocket message
	errand *errand       // the last job that reserved memory for a reply; may be nil
}

// Scan is where a protocol saves how far it has parsed an incomplete request.
type Scan struct{ Offset, Left int }

// longRequest is the smallest request size, in bytes, for which saving the parsing progress in a
// Scan is worthwhile.
const longRequest = 1 << 10

// Scan returns the saved parsing progress for the incomplete request at the start of the input
// "in". The progress is zero until the protocol updates it. Scan returns nil if the request is new
// or short; the protocol then parses the request from the start.
func (s Session) Scan(in []byte) *Scan {
	if len(in) < longRequest || !s.IsPartial() {
		return nil
	}
	return &s.c.aux.progress.scan
}

// inProgress returns the state of c's requests in progress, or nil if c has no such state.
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

// isNothing reports whether p holds no state and can be released.
func (p *progress) isNothing() bool {
	return len(p.calls) == 0 && !p.crowded && !p.busy && !p.ready && !p.waits && !p.partial && !p.handsOver && !p.ended && p.why == 0 && p.rest == nil &&
		p.unsent.count == 0
}

// speak sets the protocol of c to p and marks c as open.
func (l *loop) speak(c *conn, p Protocol) {
	c.state, c.protocol = open, l.g.protocols.number(p)
	l.g.speaking[c.protocol].Add(1)
}

// serve handles the requests in b that may start now, and returns the number of bytes consumed.
func (l *loop) serve(c *conn, b []byte) (used int) {
	if c.flags&isWebSocket != 0 {
		return l.frame(c, b)
	}
	return l.requests(c, b)
}

// next says how to continue after a request has been parsed.
type next uint8

const (
	goOn       next = iota // continue with the next request
	incomplete             // wait for more input
	later                  // try the same request again when the work that it waits for is done
)

// requests handles the requests in b that may start now, and returns the number of bytes consumed.
// The input must not contain WebSocket framing.
func (l *loop) requests(c *conn, b []byte) (used int) {
	from, next := len(l.calls.answers), goOn
	// Run at least once, because a WebSocket message may be empty.
	for begun := false; next == goOn && (used < len(b) || !begun) && l.mayBegin(c) && !l.waitsForTurn(c); begun = true {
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

// request handles the request at the start of b as far as is possible now, and returns its length.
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

// carryOut performs the Step of a request of n bytes. The immediate answer to the request starts at
// do.Reply[from].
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

// mayBegin reports whether the next request of c may start now. If not, the loop continues c by
// itself once the request may start.
func (l *loop) mayBegin(c *conn) bool {
	if c.state != open || c.hasEnded() {
		return false
	}
	if c.out != nil && (c.flags&listens == 0 || l.hasManyUnsentAnswers(c)) {
		c.startProgress() // c continues when its answers have been written.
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

// whyEnd returns the reason for closing c once its requests are answered, or 0 if c stays open.
func (l *loop) whyEnd(c *conn, p *progress) Reason {
	if p.why == 0 && l.calls.stopped && c.flags&listens == 0 {
		return Shutdown
	}
	return p.why
}

// arrange decides whether c is closed, handed over to net/http, paused or read further. The
// argument "rest" is the input that has not been consumed.
func (l *loop) arrange(c *conn, rest []byte) {
	p := c.inProgress()
	if p == nil || c.state != open || len(p.calls) == 0 && l.leaves(c, p, rest) {
		return
	}
	if l.weigh(c); c.flags&mayHandOver != 0 {
		// Pause reading while a buffered request could start. That request may hand the connection
		// over to net/http, and no read may be in progress during a handover.
		l.read(c, !p.ended && (len(rest) == 0 || p.partial) && l.mayBegin(c) && !l.waitsForRoom(c))
	} else {
		// Keep reading while requests wait, to notice when the peer disconnects.
		l.read(c, !p.ended && (p.partial || len(rest) < maxUnread))
	}
	if wt := c.waits(); c.deadline == 0 && wt != nil && wt.state == follower {
		l.wheel.set(&l.conns, c, l.in(followOn))
	}
	if c.flags&listens != 0 && p.isNothing() {
		c.aux.progress = nil
		c.tidy()
	}
}

// leaves closes c or hands it over to net/http if that is due, and reports whether it did. c must
// have no calls in progress.
func (l *loop) leaves(c *conn, p *progress, rest []byte) bool {
	why := l.whyEnd(c, p)
	if why == 0 && !p.handsOver && !p.ended {
		// Do not send the batch, so that the answers of several connections are sent together.
		return false
	}
	switch l.settle(c); {
	case why == Slow:
		l.close(c, Slow)
	case why != 0:
		l.read(c, !p.ended)
		l.sayBye(c, why, p.retry, p.detail)
		l.finish(c, why)
	case c.out != nil:
		return false // c continues when its output has been written.
	case p.ended && (len(rest) == 0 || c.flags&mayHandOver == 0 && (p.partial || p.busy)):
		l.close(c, PeerClosed)
	case p.handsOver, p.partial && p.ended:
		l.handOver(c, behindPost(rest))
	default:
		return false
	}
	return true
}

// behindPost returns b without the line endings that some clients send after the body of a POST.
// Package net/http also skips up to four such bytes, but only if it has read the POST itself.
func behindPost(b []byte) []byte {
	for n := 0; n < 4 && len(b) > 0 && (b[0] == '\r' || b[0] == '\n'); n++ {
		b = b[1:]
	}
	return b
}

// noMore handles the end of c's input. Pushes that have been received are still applied and
// answered.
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

// due calls Protocol.Due when the time set with Session.SetDue has elapsed.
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
	case p.crowded: // The inboxes may have space again without a notification.
		l.goesOn(c, p)
	}
}

// frame processes the WebSocket frame at the start of b and returns its length.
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
