// Package gopushcluster speaks the subscriber protocol that began with gopush-cluster: over TCP, with commands in the form of RESP, and over WebSocket. Each
// connection has one key. docs/reference/protocol.md has the format.
//
//	["sub" "k" "30" …]  ─┐
//	GET /sub?key=k&… ────┴─> subscribe ─> "+h", then messages; "h" is answered "+h"
package gopushcluster

import (
	"bytes"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/wire"
	"gopush/internal/wire/http1"
	"gopush/internal/wire/resp"
)

// Protocol is a gateway.WebSocket, and for connections without HTTP, too.
type Protocol struct {
	Heartbeats *atomic.Int64 // counts those that were answered
}

const (
	grace       = 5 * time.Second // how much longer than its heartbeat a subscriber may be silent
	maxArgument = 4096            // bytes of each argument of sub, except for a JWT
	knowsPrev   = 1 << 31         // Session.Period has it beside the seconds of the heartbeat, if the client came with an ID
)

// Match takes whatever no other protocol does: it is refused in the words of this one.
func (Protocol) Match([]byte) gateway.Match { return gateway.Yes }

// Read takes the command to subscribe, then heartbeats.
func (p Protocol) Read(s gateway.Session, in []byte, do *gateway.Step) int {
	switch {
	case s.IsWebSocket():
		p.readMessage(s, in, do)
	case s.Subscriptions() == 0:
		return p.readCommand(s, in, do)
	default:
		p.readHeartbeats(s, in, do)
	}
	return len(in)
}

func (p Protocol) readCommand(s gateway.Session, in []byte, do *gateway.Step) int {
	limits := s.Limits()
	most := limits.MaxCommandBytes[s.Kind()]
	bounds := resp.Limits{MaxArgs: limits.MaxArguments, MaxArgBytes: most, MaxBytes: most}
	if scan := s.Scan(in); scan != nil && (*resp.Progress)(scan).Incomplete(in, bounds) {
		return 0
	}
	var room [8][]byte
	args, n, err := resp.ParseCommand(room[:0], in, bounds)
	if err == nil && n == 0 && s.Kind() == gateway.Public {
		return 0
	}
	var sub wire.Sub
	if err == nil && n > 0 {
		sub, err = wire.ParseSub(args, subLimits(s))
	}
	long := func(arg []byte) bool { return len(arg) > maxArgument && !hasFormOfJWT(arg) }
	if err != nil || s.Kind() != gateway.Public || slices.ContainsFunc(args, long) {
		why := gateway.BadCommand
		if len(in) > limits.MaxHeadBytes {
			why = gateway.TooLong // it began as HTTP may begin
		}
		refuse(do, why, "")
		return len(in)
	}
	subscribe(s, &sub, sub.Variant(), do)
	return n
}

// hasFormOfJWT reports whether arg has the three parts of a JWT. The tokens of identity providers
// can be longer than maxArgument, so only max_command_bytes limits them.
func hasFormOfJWT(arg []byte) bool { return bytes.Count(arg, []byte(".")) == 2 }

func subLimits(s gateway.Session) wire.Limits {
	limits := s.Limits()
	return wire.Limits{MaxKeyBytes: limits.MaxKeyBytes, MinHeartbeat: limits.MinHeartbeat}
}

func refuse(do *gateway.Step, why gateway.Reason, detail string) {
	do.Reply = append(do.Reply, wire.TextParam...)
	do.Close, do.Detail = why, detail
}

// Opened takes the parameters of a WebSocket handshake.
func (p Protocol) Opened(s gateway.Session, r *http.Request, do *gateway.Step) {
	sub, err := wire.ParseSubQuery(parametersOf(r), subLimits(s))
	if err != nil {
		refuse(do, gateway.BadCommand, err.Error())
		return
	}
	subscribe(s, &sub, sub.Variant()|wire.Bare, do)
}

// Subprotocol implements gateway.WebSocket: there is none.
func (Protocol) Subprotocol(*http.Request) string { return "" }

// Closing implements gateway.WebSocket: the gateway's codes are those of this protocol.
func (Protocol) Closing(gateway.Session, gateway.Reason) (code int, text string) { return 0, "" }

// MaxMessage implements gateway.WebSocket.
func (Protocol) MaxMessage(limits *gateway.Limits) int { return limits.MaxCommandBytes[gateway.Public] }

// parametersOf returns the parameters of a handshake. A client that can set headers sends its token as Authorization: Bearer, which proxies
// do not log. The parameter token comes first: the header may be for a proxy on the way.
func parametersOf(r *http.Request) url.Values {
	q := r.URL.Query()
	if token := http1.Bearer(r.Header.Get("Authorization")); token != "" && q.Get("token") == "" {
		q.Set("token", token)
	}
	return q
}

func subscribe(s gateway.Session, sub *wire.Sub, v wire.Variant, do *gateway.Step) {
	period := uint32(sub.Heartbeat / time.Second)
	if sub.Resume {
		period |= knowsPrev
	}
	s.SetPeriod(period)
	do.Join = []gateway.Join{{Key: sub.Key, Token: sub.Token, Encoding: v, Resume: sub.Resume, After: sub.Mid}}
}

// Joined greets a subscriber, or says why the client is none.
func (Protocol) Joined(s gateway.Session, dst []byte, joins []gateway.Join) (answer []byte, stays bool) {
	switch joins[0].Why {
	case 0:
		s.Listen()
		isAlive(s)
		return append(dst, wire.TextHeartbeat...), true
	case gateway.SubscriberLimit:
		dst = append(dst, wire.TextChannel...)
	case gateway.WrongNode:
		dst = append(dst, wire.TextNode...)
	case gateway.TokenRefused, gateway.KeyUnknown:
		dst = append(dst, wire.TextToken...)
	}
	return dst, false
}

// isAlive gives the client until its next heartbeat.
func isAlive(s gateway.Session) {
	s.SetDue(time.Duration(s.Period()&^knowsPrev)*time.Second + grace)
}

// readHeartbeats takes what a subscriber over RESP may send: h, each answered, and line ends.
func (p Protocol) readHeartbeats(s gateway.Session, in []byte, do *gateway.Step) {
	beats := 0
	for _, b := range in {
		switch b {
		case 'h':
			beats++
			do.Reply = append(do.Reply, wire.TextHeartbeat...)
		case '\r', '\n':
		default:
			do.Close = gateway.BadHeartbeat
			p.count(s, beats)
			return
		}
	}
	p.count(s, beats)
}

func (p Protocol) count(s gateway.Session, beats int) {
	if beats > 0 {
		p.Heartbeats.Add(int64(beats))
		isAlive(s)
	}
}

func (p Protocol) readMessage(s gateway.Session, in []byte, do *gateway.Step) {
	if string(bytes.TrimRight(in, "\r\n")) != "h" {
		refuse(do, gateway.BadHeartbeat, "")
		return
	}
	p.count(s, 1)
	do.Reply = append(do.Reply, wire.TextHeartbeat...)
}

// Gap tells a client that came with an ID. It sees by prev what is gone between two messages. Others would not understand.
func (Protocol) Gap(s gateway.Session, dst []byte, gap gateway.Gap) (notice []byte, stays bool) {
	switch {
	case s.Period()&knowsPrev == 0:
		return dst, false
	case gap.Within:
		return dst, true
	}
	return wire.AppendGap(dst, gap.First), true
}

// Ended closes the connection, which had no other subscription.
func (Protocol) Ended(_ gateway.Session, dst []byte, _ string, why gateway.Reason) (notice []byte, stays bool) {
	if why == gateway.TokenRefused || why == gateway.KeyUnknown {
		dst = append(dst, wire.TextToken...)
	}
	return dst, false
}

// Due closes a connection whose client was silent for too long.
func (Protocol) Due(s gateway.Session, do *gateway.Step) {
	do.Close = gateway.HeartbeatTimeout
	if s.Subscriptions() == 0 {
		do.Close = gateway.FirstPacketTimeout
	}
}

// Bye says when the client may connect again, if it came with an ID. A WebSocket's close frame says it by itself.
func (Protocol) Bye(s gateway.Session, dst []byte, why gateway.Reason, retry time.Duration) []byte {
	if retry == 0 && why != gateway.Draining || s.IsWebSocket() || s.Period()&knowsPrev == 0 {
		return dst
	}
	return wire.AppendRetry(dst, retry)
}
