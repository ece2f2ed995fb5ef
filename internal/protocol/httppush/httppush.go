// Package httppush serves simple HTTP push requests directly in the gateway's event loops. It
// bypasses net/http, whose overhead alone exceeds the cost of the push and its delivery.
//
//	request ─> http1.Parse ─> Pusher ─> gateway.Step.Push ─> results ─> answer
//	                └─ any other request ─> net/http
//
// A push request is simple if it is small, and both the strict parser http1.Parse and the Pusher
// accept it. When any other request arrives, the earlier requests are answered first. The
// connection is then handed over to net/http, until gateway.Listener.TakeBack returns it.
package httppush

import (
	"cmp"
	"sync/atomic"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/wire/http1"
)

// A Pusher examines a request on one connection. It returns the pushes that the request asks for,
// and a function that appends the response for their results to dst. The argument last is true for
// the final response on the connection. If a Pusher returns no pushes, net/http handles the
// request. A Pusher must not retain r or block.
type Pusher = func(r *http1.Request) (pushes []message.Push, answer func(dst []byte, results []message.Result, last bool) []byte)

// Pushers returns the Pusher for a connection from the given caller. The parameter peer is the
// caller's address, as "IP:PORT".
type Pushers func(from trust.Caller, peer string) Pusher

// Protocol serves plain HTTP pushes. It must not be copied.
type Protocol struct {
	gateway.PushOnly

	Pushers  Pushers
	Requests *atomic.Int64 // counts the served requests

	// Idle is how long a connection without requests stays open. If Idle is 0, the gateway's
	// Config.IdleTimeout applies. That timeout also limits how long a client may leave responses
	// unread.
	//
	// Idle should be longer than Config.IdleTimeout, because closing idle connections has a risk:
	// if a load balancer reuses a connection just as the server closes it, the request fails with
	// the status 502.
	Idle time.Duration
}

// maxBodyBytes is the size of the largest request body that an event loop handles, in bytes.
const maxBodyBytes = 32 << 10

// maxHeaderBytes is the maximum size in bytes of the request line and headers that an event loop
// handles. The loop parses the headers again whenever more bytes of the request arrive, so requests
// with longer headers are left to net/http.
const maxHeaderBytes = 8 << 10

// Match accepts a connection that begins with the complete headers of a request that the strict
// parser http1.Parse accepts.
func (*Protocol) Match(first []byte) gateway.Match {
	if _, strict := http1.Parse(new(http1.Request), first, http1.Limits{MaxHeaderBytes: maxHeaderBytes, MaxBodyBytes: maxBodyBytes}); strict {
		return gateway.Yes
	}
	return gateway.No
}

// connection is the state of a connection.
type connection struct {
	pusher    Pusher
	nextProof uint32 // when to call Session.ProveBackend again, on the clock of Session.Now
}

// proofInterval is the number of seconds between two calls of Session.ProveBackend.
const proofInterval = 60

// Name returns the name of the protocol in records and in the admin API.
func (*Protocol) Name(bool) string { return "http" }

// Read handles one request.
func (p *Protocol) Read(s gateway.Session, in []byte, do *gateway.Step) int {
	if !s.HasQueueSpace() {
		do.Later = true
		return 0
	}

	c, _ := s.State().(*connection)
	if c == nil {
		c = &connection{pusher: p.Pushers(s.Caller(), s.Peer())}
		s.SetState(c)
	}
	r, _ := do.Scratch.(*http1.Request)
	if r == nil {
		r = new(http1.Request)
		do.Scratch = r
	}

	n, strict := http1.Parse(r, in, http1.Limits{MaxHeaderBytes: min(s.Limits().MaxHeadBytes, maxHeaderBytes), MaxBodyBytes: maxBodyBytes})
	if strict && n == 0 {
		if !s.IsPartial() {
			s.SetDue(s.ReadTimeout())
		}
		return 0
	}

	if strict {
		do.Push, do.Answer = c.pusher(r)
	}
	if len(do.Push) == 0 {
		do.HandOver = true
		return 0
	}

	if !s.KeepsAlive() {
		closeAfterAnswer(do)
	}
	if now := s.Now(); now >= c.nextProof {
		s.ProveBackend()
		c.nextProof = now + proofInterval
	}
	s.SetDue(min(p.idleTimeout(s), s.IdleTimeout()))
	p.Requests.Add(1)
	return n
}

// closeAfterAnswer makes the response to a request the last one on its connection.
func closeAfterAnswer(do *gateway.Step) {
	answer := do.Answer
	do.Answer = func(dst []byte, results []message.Result, _ bool) []byte { return answer(dst, results, true) }
	do.Close = gateway.Draining
}

// Due closes a connection that is idle, has stalled within a request, or does not read its
// responses.
func (p *Protocol) Due(s gateway.Session, do *gateway.Step) {
	switch left := p.idleTimeout(s) - s.Idle(); {
	case s.UnreadFor() >= s.IdleTimeout():
		do.Close = gateway.Slow
	case s.UnreadFor() > 0 || s.IsBusy():
		s.SetDue(s.IdleTimeout())
	case left > 0 && !s.IsPartial():
		s.SetDue(left)
	default:
		do.Close = gateway.HTTPTimeout
	}
}

func (p *Protocol) idleTimeout(s gateway.Session) time.Duration {
	return cmp.Or(p.Idle, s.IdleTimeout())
}

// Bye sends nothing, because the last response already has the header Connection: close.
func (*Protocol) Bye(_ gateway.Session, dst []byte, _ gateway.Reason, _ time.Duration) []byte {
	return dst
}
