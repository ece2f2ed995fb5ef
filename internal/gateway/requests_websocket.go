package gateway

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"gopush/internal/wire"
	"gopush/internal/wire/ws"
)

// finishMessage processes the remaining requests of a partly processed WebSocket message, and
// reports whether none are left.
func (rq *requests) finishMessage(l *loop, c *conn) bool {
	p := c.requestState()
	if p == nil || p.rest == nil {
		return true
	}
	rest := p.rest
	p.rest = nil
	rest.used += rq.startRequests(l, c, rest.bytes())
	if len(rest.bytes()) == 0 || c.state != open || c.hasEnded() {
		l.memory.Update(c)
		return true
	}
	c.ensureRequestState().rest = rest
	l.memory.Update(c)
	return false
}

// startMessage processes the requests in a complete WebSocket message, and keeps those that cannot
// start yet.
func (rq *requests) startMessage(l *loop, c *conn, payload []byte) {
	if used := rq.startRequests(l, c, payload); used < len(payload) && c.state == open && !c.hasEnded() {
		c.ensureRequestState().rest = newBuffer(payload[used:])
		l.memory.Update(c)
	}
}

// keepFragments stores the fragments of an incomplete message with c. If the argument "part" is
// nil, it releases the stored fragments.
func (rq *requests) keepFragments(l *loop, c *conn, part *ws.Assembly) {
	if part != nil {
		c.ensureAux().fragments = part
		l.memory.Update(c)
	} else if c.aux != nil && c.aux.fragments != nil {
		c.aux.fragments = nil
		l.memory.Update(c)
		c.releaseAux()
	}
}

// Batching is a WebSocket protocol whose clients put many requests into one message. These clients
// do not reconnect after the close code 1009 (message too big), so the gateway sends that code only
// if a single request is too large. If a message is too large because it has too many requests, the
// Closing method chooses the code.
type Batching interface {
	WebSocket
	// IsOneRequest reports whether a message is too large because of a single request. The argument
	// "start" is the beginning of the message, up to about MaxMessage bytes.
	IsOneRequest(s Session, start []byte) bool
}

// unsentAnswers counts the answers that were queued for a connection since its queue was last
// empty.
type unsentAnswers struct{ count, bytes int }

// countUnsentAnswers counts an answer of n bytes if it had to be queued for c instead of being
// written at once. It counts only for Batching protocols.
func (rq *requests) countUnsentAnswers(l *loop, c *conn, n int) {
	if _, batches := l.protocolOf(c).(Batching); batches && c.out != nil && !c.isClosing() {
		p := c.ensureRequestState()
		p.unsent.count++
		p.unsent.bytes += n
	}
}

// hasManyUnsentAnswers reports whether the requests of c have to wait until its output queue is
// empty. One WebSocket message can ask for more answers than the queue holds. Without this wait,
// the client would be closed as slow.
func (rq *requests) hasManyUnsentAnswers(l *loop, c *conn) bool {
	p, limits := c.requestState(), l.g.limits.Load()
	return p != nil && (p.unsent.count > limits.MaxPendingMessages/2 || p.unsent.bytes > limits.MaxPendingBytes/2)
}

// handleFrameError closes c, whose client has sent a bad frame.
func (rq *requests) handleFrameError(l *loop, c *conn, err error) {
	closing := &ws.CloseError{Code: ws.CloseInternal}
	errors.As(err, &closing)
	code, reason := closing.Code, closing.Reason
	batching, ok := l.protocolOf(c).(Batching)
	isFinal := ok && code == ws.CloseTooBig && batching.IsOneRequest(Session{l, c}, closing.Start)
	if own, _ := l.protocolOf(c).(WebSocket).Closing(Session{l, c}, BadFrame); own != 0 && !isFinal {
		code = own
	}
	rq.closeWebSocket(l, c, code, reason, BadFrame)
}

// handleMessage handles a complete message or a control frame.
func (rq *requests) handleMessage(l *loop, c *conn, msg ws.Message) {
	switch msg.Op {
	case ws.Continuation: // The frame was consumed, but the message is still incomplete.
	case ws.Close:
		rq.closeWebSocket(l, c, echoCode(msg.Code), "", PeerClosed)
	case ws.Pong:
		rq.noteControlFrame(l, c)
		l.slow.HandlePong(c, msg.Payload)
	case ws.Ping:
		rq.noteControlFrame(l, c)
		l.sender.Send(l, c, ws.AppendFrame(nil, ws.Pong, false, msg.Payload), 1)
	default:
		rq.startMessage(l, c, msg.Payload)
	}
}

// Splitting is a WebSocket protocol whose clients accept only one answer in a message. Where its
// methods append several answers in one call, they separate them with EndOfMessage. This does not
// apply to an Encoding. Ping frames and pong frames of its clients reset Session.Idle.
type Splitting interface {
	WebSocket
	// SplitsMessages only marks the protocol, and is never called.
	SplitsMessages()
}

// EndOfMessage separates the messages of a Splitting protocol. The byte never occurs in UTF-8.
const EndOfMessage = 0xff

// SendPingFrame sends a ping frame, which every WebSocket client answers with a pong frame. The
// connection must be a WebSocket.
func (s Session) SendPingFrame() {
	s.l.sender.Send(s.l, s.c, ws.AppendFrame(nil, ws.Ping, false, nil), 1)
}

// noteControlFrame is called when the client of c has sent a ping frame or a pong frame.
func (rq *requests) noteControlFrame(l *loop, c *conn) {
	if l.encoder.Splits[c.protocol] {
		c.lastRequest = l.seconds()
	}
}

// echoCode returns the code for answering a close frame: the same code, or ws.CloseNormal if the
// frame had none.
func echoCode(code int) int {
	if code == 0 || code == ws.CloseNoStatus {
		return ws.CloseNormal
	}
	return code
}

// closeWebSocket sends a WebSocket close frame, unless one was already sent, and closes c
// gracefully.
func (rq *requests) closeWebSocket(l *loop, c *conn, code int, reason string, why Reason) {
	l.inspector.ReportEnd(l, c, why, 0)
	if c.flags&noticeSent == 0 {
		c.flags |= noticeSent
		l.sender.Send(l, c, ws.AppendClose(nil, code, reason), 1)
	}
	l.closeGracefully(c, why)
}

// closeCode is the WebSocket code for a reason to close.
func closeCode(why Reason) int {
	switch why {
	case PeerClosed:
		return ws.CloseNormal
	case Shutdown, Draining:
		return ws.CloseGoingAway
	// The reason Slow is not listed, because a full queue has no space for a close frame.
	case ResumeFailed, AuthFailed, Busy, MissedMessage:
		return ws.CloseTryLater
	case TooLong:
		return ws.CloseTooBig
	default:
		return ws.ClosePolicy
	}
}

// closeReason returns the text of a close frame, which is the only explanation that a browser
// shows.
func closeReason(why Reason, retry time.Duration, detail string) string {
	switch {
	case retry > 0 || why == Draining:
		return fmt.Sprintf("%v, retry-after-ms=%d", why, retry.Milliseconds())
	case detail != "":
		return why.String() + ": " + detail
	}
	return why.Public()
}

// CallOpened calls the Opened method of the protocol p with r, the WebSocket handshake request of
// c, and performs the resulting Step.
func (rq *requests) CallOpened(l *loop, c *conn, p WebSocket, r *http.Request) {
	for _, mistake := range wire.QueryMistakes(r.URL) {
		l.g.refusals.LogParameter(mistake, l.peers.AddrText(l, c))
	}
	from, do := len(rq.Answers), &rq.step
	*do = Step{Reply: rq.Answers, Scratch: rq.scratch[c.protocol]}
	p.Opened(Session{l, c}, r, do)
	rq.performStep(l, c, do, 0, from)
	rq.SendAnswers(l, c, from)
	rq.UpdateConn(l, c, nil)
}
