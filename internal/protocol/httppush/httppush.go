// Package httppush has event loops serve plain pushes over HTTP, without net/http, which alone needs more time than push and delivery together.
//
//	request ─> http1.Parse ─> Pusher ─> gateway.Step.Push ─> receipts ─> answer
//	                └─ not plainly a push ─> when all before it is answered: net/http, for good
package httppush

import (
	"cmp"
	"sync/atomic"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/trust"
	"gopush/internal/wire/http1"
)

// Pusher judges a request of one connection: what does it push, and how are the receipts answered? answer
// appends to dst; last: nothing follows on the connection. No pushes: net/http is to have the request. A Pusher
// keeps nothing of r and does not block.
type Pusher = func(r *http1.Request) (pushes []message.Push, answer func(dst []byte, receipts []message.Receipt, last bool) []byte)

// Pushers returns the Pusher of a connection of from, whose address is peer, "IP:PORT".
type Pushers func(from trust.Caller, peer string) Pusher

// Protocol is for admin listeners. It is used by reference.
type Protocol struct {
	gateway.PushOnly

	Pushers  Pushers
	Requests *atomic.Int64 // counts those that were served

	// Idle is how long a connection without requests stays open; 0: as long as the gateway's Config.IdleTimeout, which also limits how long a client may
	// not read its answers. If a load balancer reuses a connection just when the server closes it, somebody gets a 502, so this one is longer.
	Idle time.Duration
}

// maxBody is the largest body that a loop serves, in bytes.
const maxBody = 32 << 10

// maxHead is the largest head that a loop serves, in bytes. It is parsed again for each piece of a
// request that arrives, so longer ones are left to net/http.
const maxHead = 8 << 10

// Match takes a connection that begins with a strict request, whose headers are whole.
func (*Protocol) Match(first []byte) gateway.Match {
	if _, strict := http1.Parse(new(http1.Request), first, http1.Limits{MaxHead: maxHead, MaxBody: maxBody}); strict {
		return gateway.Yes
	}
	return gateway.No
}

// connection is what is remembered of one.
type connection struct{ pusher Pusher }

// Read takes a request.
func (p *Protocol) Read(s gateway.Session, in []byte, do *gateway.Step) int {
	if !s.HasRoom() {
		do.Later = true
		return 0
	}
	c, _ := s.State().(*connection)
	if c == nil {
		c = &connection{p.Pushers(s.Caller(), s.Peer())}
		s.SetState(c)
	}
	r, _ := do.Scratch.(*http1.Request)
	if r == nil {
		r = new(http1.Request)
		do.Scratch = r
	}
	n, strict := http1.Parse(r, in, http1.Limits{MaxHead: min(s.Limits().MaxHeadBytes, maxHead), MaxBody: maxBody})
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
	s.Prove()
	s.SetDue(min(p.idleTimeout(s), s.IdleTimeout()))
	p.Requests.Add(1)
	return n
}

// Due closes a connection on which nothing happens.
func (p *Protocol) Due(s gateway.Session, do *gateway.Step) {
	switch left := p.idleTimeout(s) - s.Idle(); {
	case s.Unread() >= s.IdleTimeout():
		do.Close = gateway.Slow
	case s.Unread() > 0 || s.IsBusy():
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

// Bye says nothing: the last answer has Connection: close.
func (*Protocol) Bye(_ gateway.Session, dst []byte, _ gateway.Reason, _ time.Duration) []byte {
	return dst
}
