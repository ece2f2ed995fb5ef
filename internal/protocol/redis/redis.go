// Package redis has the gateway serve clients of Redis. Package gopush/internal/redis says what a command means, and this one has the gateway do it.
//
//	bytes ─> resp.ParseRequest ─> redis.Server.Command ─┬─ a reply
//	                                                    └─ redis.Step ─> gateway.Step: push, subscribe, wait, or work that may block
package redis

import (
	"bytes"
	"errors"
	"sync/atomic"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/redis"
	"gopush/internal/wire"
	"gopush/internal/wire/resp"
)

// Protocol serves the connections of a gateway that speak Redis. It implements redis.Clients.
type Protocol struct {
	gateway *gateway.Gateway
	server  *redis.Server
	busy    []byte       // the reply when too many others wait
	ids     atomic.Int64 // of connections so far
}

// New returns the protocol for connections of g.
func New(g *gateway.Gateway, s *redis.Server) *Protocol {
	busy := errors.Join(message.ErrUnavailable, errors.New("too many commands wait: try again later"))
	return &Protocol{gateway: g, server: s, busy: s.AppendError(nil, busy)}
}

// MatchAny takes every connection: for admin listeners, where commands may be lines of text.
func (*Protocol) MatchAny([]byte) gateway.Match { return gateway.Yes }

// Match takes a connection whose first command Redis has, for public listeners. Its name is enough: the rest may be long, and come in many pieces.
func (p *Protocol) Match(first []byte) gateway.Match {
	limits := p.gateway.Limits()
	most := limits.MaxCommandBytes[gateway.Public]
	name, n, err := resp.ParseName(first, resp.Limits{MaxArgs: limits.MaxArguments, MaxArgBytes: most, MaxBytes: most})
	switch {
	case err != nil:
		return gateway.No
	case n == 0:
		return gateway.NeedMore
	case !wire.IsSub([][]byte{name}) && p.server.Known(name):
		return gateway.Yes
	}
	return gateway.No
}

// client is the state of a connection.
type client struct {
	*redis.Session
	began uint32 // as gateway.Session.Now has it
	looks redis.Delivery
	mute  bool // nobody is told that a subscription failed
}

// scratch is what the commands of an event loop use, one after the other.
type scratch struct {
	args [][]byte
	step redis.Step
	push [1]message.Push
}

// maxSpareArgs is room for how many arguments is kept for the next command.
const maxSpareArgs = 4096

// Read carries out a command.
func (p *Protocol) Read(s gateway.Session, in []byte, do *gateway.Step) int {
	c, _ := s.State().(*client)
	if c == nil {
		if c = p.begin(s, do); c == nil {
			return len(in)
		}
	}
	if reply, n := c.Skip(do.Reply); n > 0 {
		do.Reply = reply
		p.rest(s, c)
		return n
	}
	sc, _ := do.Scratch.(*scratch)
	if sc == nil {
		sc = new(scratch)
		do.Scratch = sc
	}
	limits := s.Limits()
	most := limits.MaxCommandBytes[s.Kind()]
	bounds := resp.Limits{MaxArgs: limits.MaxArguments, MaxArgBytes: most, MaxBytes: most}
	if scan := s.Scan(in); scan != nil && (*resp.Progress)(scan).Incomplete(in, bounds) {
		return 0
	}
	args, n, err := resp.ParseRequest(sc.args[:0], in, bounds, s.Kind() == gateway.Admin)
	if sc.args = args; cap(args) > maxSpareArgs {
		sc.args = nil
	}
	defer clear(args)
	switch {
	case err != nil:
		do.Reply = p.server.Malformed(do.Reply, err)
		do.Close = gateway.BadCommand
		return len(in)
	case n == 0:
		if s.IsProven() && !s.IsPartial() {
			s.SetDue(s.ReadTimeout())
		}
		return 0
	case len(args) == 0:
		return n
	case isHead(args[0]):
		do.Close = gateway.BadCommand
		return len(in)
	case redis.Pushes(args[0]) && !s.HasRoom(), !redis.Pushes(args[0]) && s.IsBusy():
		do.Later = true
		return 0
	}
	if pipeline := p.server.NewPipeline(c.Session, args, n); pipeline != nil {
		if fill(pipeline, in[n:], bounds, s.Kind() == gateway.Admin); pipeline.Worthwhile() {
			p.runPipeline(c, pipeline, do)
			return 0
		}
	}
	from := len(do.Reply)
	do.Reply = p.server.Command(c.Session, args, do.Reply, &sc.step)
	if sc.step.Mute {
		do.Reply = do.Reply[:from]
	}
	p.carryOut(s, c, sc, do)
	p.rest(s, c)
	if sc.step.Kind == redis.Check {
		return 0
	}
	return n
}

// begin greets nobody, but a client of a public listener that cannot be served now is told so.
func (p *Protocol) begin(s gateway.Session, do *gateway.Step) *client {
	if s.Kind() == gateway.Public {
		if retry, why := s.Refused(); why != 0 {
			do.Reply, do.Close = appendAway(do.Reply, retry, why), why
			return nil
		}
	}
	admin := s.Kind() == gateway.Admin
	c := &client{Session: p.server.NewSession(p.ids.Add(1), redis.Trust{Admin: admin, From: s.Caller()}), began: s.Now()}
	s.SetState(c)
	s.KeepAlive()
	return c
}

// isHead tells whether a command is a line of an HTTP head: somebody is tricked into sending commands for somebody else.
// Redis closes such connections without a word, too. Or it is a PROXY header of a proxy that is not trusted: who is behind it is not the peer.
func isHead(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:")) || bytes.Equal(name, []byte("PROXY"))
}

// rest decides how long c may be silent, after a command.
func (p *Protocol) rest(s gateway.Session, c *client) {
	if !s.IsProven() {
		if c.Anonymous() {
			return // first_packet_timeout is for its credential, too
		}
		s.Prove()
	}
	if c.Anonymous() {
		s.SetDue(s.IdleTimeout())
	} else {
		s.SetDue(0)
	}
}

// Due closes a connection that reads nothing, or says too little.
func (p *Protocol) Due(s gateway.Session, do *gateway.Step) {
	c, _ := s.State().(*client)
	switch {
	case s.Unread() >= s.IdleTimeout():
		do.Close = gateway.Slow
	case s.Unread() > 0 && s.IsProven():
		s.SetDue(s.IdleTimeout())
	case s.IsPartial() || c == nil:
		do.Close = gateway.CommandTimeout
	case s.IsBusy():
		if !s.IsProven() { // its credential may be looked at
			s.SetDue(s.Limits().FirstPacketTimeout)
		}
	case c.Anonymous():
		do.Close = gateway.CommandTimeout
	}
}

// Gap closes the connection: clients of Redis know no such thing.
func (*Protocol) Gap(_ gateway.Session, dst []byte, _ gateway.Gap) ([]byte, bool) { return dst, false }

// Ended closes the connection without a word, as Redis itself: libraries take an error that answers no command for a bug.
func (*Protocol) Ended(_ gateway.Session, dst []byte, _ string, _ gateway.Reason) ([]byte, bool) {
	return dst, false
}

// Bye says nothing, for the same reason.
func (*Protocol) Bye(_ gateway.Session, dst []byte, _ gateway.Reason, _ time.Duration) []byte {
	return dst
}
