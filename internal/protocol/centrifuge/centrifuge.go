// Package centrifuge speaks the protocol of the Centrifuge SDKs, which exist for browsers, phones and backends. They work as they are. docs/reference/centrifuge.md
// has what is supported.
//
//	{"connect":…}    ─> token ─> client ID, time between pings
//	{"subscribe":…}  ─> gateway.Join ─> position ─> {"push":{"channel":KEY,"pub":{"data":…,"offset":ID}}} …
//
// A channel is a key, and an offset is the ID of a message. A client that comes back sends the offset that it has seen last, and gets everything after it as
// ordinary messages, however much that is. Connections speak JSON or protobuf, over WebSocket, or over HTTP where that is impossible.
package centrifuge

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"gopush/internal/auth"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/quota"
	"gopush/internal/wire/ws"
)

// Keys is what commands read; *channel.Hub is one.
type Keys interface {
	Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error)
	Info(ctx context.Context, key string) (message.KeyInfo, error)
}

// Config has what the protocol needs of a node.
type Config struct {
	Keys   Keys
	JWT    *auth.JWT            // nil: connection tokens are not read
	Rules  func() auth.Rules    // who may do what
	Expire func() time.Duration // for how long a published message is stored
	Ping   time.Duration        // between pings; 0: 25 s
	Node   string               // its name in the cluster
	Quota  *quota.Limiter       // limits what clients publish; nil: no limits
	Log    *slog.Logger         // nil: nothing is logged

	// Forward gives commands to the client of another node that has a session, and reports whether there is one. It gets 64 KiB at most. nil: the
	// node is alone.
	Forward func(ctx context.Context, node string, session, commands []byte) (found bool, err error)
}

// Protocol is a gateway.WebSocket. It is used by reference.
type Protocol struct{ cfg Config }

// New returns a protocol.
func New(cfg Config) *Protocol {
	if cfg.Ping == 0 {
		cfg.Ping = pingEvery
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Protocol{cfg}
}

const (
	pingEvery     = 25 * time.Second
	grace         = 25 * time.Second // clients refresh a token when it has expired, not before
	mostUnread    = 5 * time.Minute  // after that a client has gone that answers no pings
	epoch         = "g"              // of all positions
	subprotocol   = "centrifuge-protobuf"
	serverVersion = "gopush"
)

// client is the state of a connection. It is small: most connections are idle.
type client struct {
	form    form
	pinged  bool        // it has not answered the last ping
	expired bool        // its token has
	expires uint32      // when it needs a new token, Unix seconds; 0: never
	id      uint64      // 0: it has not connected
	user    string      // that its token names
	signer  auth.Signer // verified its token; 0: it has none

	verified *verified   // what came of a token; nil: it was not looked at
	asking   *asking     // subscriptions in progress; nil: there are none
	stream   *httpStream // over HTTP; nil: it is a WebSocket

	// Of a client with one subscription, else 0. A client answers a ping when it has read all messages before that.
	pingedAt  int64 // position when it was sent the last ping
	confirmed int64 // and the last ping that it has answered
}

// name returns the ID as clients get it.
func (c *client) name() string { return strconv.FormatUint(c.id, 36) }

// verified is what came of a connection token.
type verified struct {
	auth.Connection
	err error
}

// Subprotocol implements gateway.WebSocket.
func (*Protocol) Subprotocol(r *http.Request) string {
	if ws.Offers(r, subprotocol) {
		return subprotocol
	}
	return ""
}

// MaxMessage implements gateway.WebSocket. Some SDKs send all their subscriptions together, with a token each.
func (*Protocol) MaxMessage(limits *gateway.Limits) int {
	return max(limits.MaxPendingBytes, limits.MaxCommandBytes[gateway.Public])
}

// Opened implements gateway.WebSocket.
func (*Protocol) Opened(s gateway.Session, r *http.Request, _ *gateway.Step) {
	c := &client{form: frameJSON}
	if ws.Offers(r, subprotocol) {
		c.form = frameProtobuf
		s.SetBinary()
	}
	s.SetState(c)
}

// next takes the first command of in, which has n bytes.
func (c *client) next(in []byte) (cmd command, n int, err error) {
	if c.form.isProtobuf() {
		size, head := binary.Uvarint(in)
		if head <= 0 || size > uint64(len(in)-head) {
			return cmd, len(in), errProtobuf
		}
		n = head + int(size)
		cmd, err = parseCommand(in[head:n])
		return cmd, n, err
	}
	line, _, _ := bytes.Cut(in, []byte("\n"))
	n = min(len(line)+1, len(in))
	if len(bytes.TrimSpace(line)) > 0 {
		err = json.Unmarshal(line, &cmd)
	}
	return cmd, n, err
}

// Read takes one command, or several that subscribe: they are checked together.
func (p *Protocol) Read(s gateway.Session, in []byte, do *gateway.Step) int {
	c := s.State().(*client)
	cmd, n, err := c.next(in)
	if err != nil || c.id == 0 && cmd.Connect == nil && c.form.isFrame() {
		do.Close = gateway.BadCommand
		return len(in)
	}
	if cmd.Subscribe != nil {
		return p.subscribe(s, c, &cmd, in, n, do)
	}
	if answer, ok := p.carryOut(s, c, &cmd, do); !ok {
		return 0 // it comes again
	} else if answer != nil {
		answer.ID = cmd.ID
		do.Reply = c.form.append(do.Reply, answer)
	}
	return n
}

// carryOut returns the answer to a command; nil: there is none, or it comes later. If ok is false, the command has to come again.
func (p *Protocol) carryOut(s gateway.Session, c *client, cmd *command, do *gateway.Step) (answer *reply, ok bool) {
	switch {
	case cmd.Connect != nil:
		return p.connect(s, c, cmd, do)
	case cmd.Unsubscribe != nil:
		s.Unsubscribe(cmd.Unsubscribe.Channel, gateway.Live)
		return &reply{Unsubscribe: &empty{}}, true
	case cmd.Publish != nil:
		if do.Later = !s.HasRoom(); do.Later {
			return nil, false
		}
		return p.publish(s, c, cmd, do), true
	case cmd.History != nil:
		return p.history(s, c, cmd, do), true
	case cmd.Refresh != nil:
		return p.refresh(c, cmd, do)
	case cmd.SubRefresh != nil:
		return p.refreshSubscription(s, c, cmd, do), true
	case cmd.RPC != nil, cmd.Presence != nil, cmd.PresenceStats != nil:
		return &reply{Error: errNotAvailable}, true
	case cmd.Send == nil: // the answer to a ping
		if c.pinged {
			c.pinged, c.confirmed = false, c.pingedAt
		}
	}
	return nil, true
}

// Confirmed implements gateway.Confirming.
func (*Protocol) Confirmed(s gateway.Session) int64 { return s.State().(*client).confirmed }

// connect answers the first command of a client.
func (p *Protocol) connect(s gateway.Session, c *client, cmd *command, do *gateway.Step) (answer *reply, ok bool) {
	if c.id != 0 {
		do.Close = gateway.BadCommand
		return nil, true
	}
	v, ok := p.verify(c, cmd.Connect.Token, do)
	switch {
	case !ok:
		return nil, false
	case v.err != nil:
		if f := failureOf(v.err); f == errDenied || f == errExpired {
			s.ReportRefusal(v.Channels, cmd.Connect.Token, gateway.TokenRefused, v.err)
		}
		return refuseToken(v.err, do), true
	}
	c.id = rand.Uint64() | 1
	c.user, c.signer = v.User, v.Signer
	c.expires = unix(v.Expires)
	if s.Listen(); cmd.Connect.Token != "" && p.cfg.JWT != nil {
		s.Prove()
	}
	s.SetDue(rand.N(p.cfg.Ping) + time.Second) // not all at once
	r := &connectResult{Client: c.name(), Version: serverVersion, Ping: uint32(p.cfg.Ping / time.Second), Pong: c.form.isFrame()}
	r.Expires, r.TTL = ttl(v.Expires)
	if c.stream != nil {
		r.Session, r.Node = c.stream.session(s), p.cfg.Node
	}
	answer = &reply{ID: cmd.ID, Connect: r}
	if len(v.Channels) == 0 {
		return answer, true
	}
	c.asking = &asking{answer: answer}
	p.subscribeByToken(c, cmd.Connect.Token, v.Channels, cmd.Connect.Subs, do)
	return nil, true
}

// verify looks at a connection token; ok is false if that has to be done where it may block.
func (p *Protocol) verify(c *client, token string, do *gateway.Step) (v *verified, ok bool) {
	if v = c.verified; v != nil {
		c.verified = nil
		return v, true
	}
	if token == "" || p.cfg.JWT == nil {
		return &verified{}, true
	}
	do.Work = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		found := new(verified)
		found.Connection, found.err = p.cfg.JWT.Connection(ctx, token)
		return dst, func(gateway.Session) { c.verified = found }
	}
	return nil, false
}

// refuseToken answers a client whose connection token is no good. After code 109 it comes back with a new one.
func refuseToken(err error, do *gateway.Step) *reply {
	f := failureOf(err)
	if f == errDenied {
		do.Close = gateway.TokenRefused
		return nil
	}
	return &reply{Error: f}
}

// refresh takes a new connection token.
func (p *Protocol) refresh(c *client, cmd *command, do *gateway.Step) (answer *reply, ok bool) {
	if cmd.Refresh.Token == "" {
		return &reply{Error: errBadRequest}, true
	}
	v, ok := p.verify(c, cmd.Refresh.Token, do)
	switch {
	case !ok:
		return nil, false
	case v.err != nil:
		return refuseToken(v.err, do), true
	case v.User != c.user:
		return &reply{Error: errDenied}, true
	}
	c.expires, c.signer = unix(v.Expires), v.Signer
	r := &refreshResult{Client: c.name(), Version: serverVersion}
	r.Expires, r.TTL = ttl(v.Expires)
	return &reply{Refresh: r}, true
}

// unix returns 0 if t is zero, or too late for anybody to wait for it.
func unix(t time.Time) uint32 {
	if t.IsZero() || t.Unix() > math.MaxUint32 {
		return 0
	}
	return uint32(max(t.Unix(), 1))
}

// ttl returns when a client is to send a new token: before the old one expires, since clients wait for exactly as long as they are told.
func ttl(expires time.Time) (doesExpire bool, seconds uint32) {
	if expires.IsZero() {
		return false, 0
	}
	left := time.Until(expires)
	left -= min(grace, left/3)
	return true, uint32(max(left/time.Second, 1))
}

// Due sends a ping. The client is gone if it has not answered the one before.
func (p *Protocol) Due(s gateway.Session, do *gateway.Step) {
	c := s.State().(*client)
	switch {
	case c.id == 0:
		do.Close = gateway.FirstPacketTimeout
		return
	case c.pinged && s.Unread() == 0, s.Unread() > mostUnread:
		do.Close = gateway.HeartbeatTimeout
		return
	case c.expires != 0 && time.Now().Unix() > int64(c.expires)+int64(grace/time.Second):
		c.expired = true
		do.Close = gateway.TokenRefused
		return
	}
	if c.form.isFrame() {
		c.pinged, c.pingedAt = true, s.Position()
	} else {
		s.Heard()
	}
	do.Reply = c.form.append(do.Reply, nil)
	s.SetDue(p.cfg.Ping)
}

// Closing implements gateway.WebSocket. Clients connect again after codes from 3000 to 3499, and after those below.
func (*Protocol) Closing(s gateway.Session, why gateway.Reason) (code int, text string) {
	c := s.State().(*client)
	switch why {
	case gateway.PeerClosed:
		return 0, ""
	case gateway.Draining, gateway.Shutdown:
		return 3001, "shutdown"
	case gateway.TokenRefused, gateway.KeyUnknown:
		if c.expired {
			return 3005, "connection expired"
		}
		return 3500, "invalid token"
	case gateway.Slow, gateway.Memory:
		return 3008, "slow"
	case gateway.HeartbeatTimeout:
		return 3012, "no pong"
	case gateway.BadCommand:
		if c.id == 0 { // centrifuge-go may begin with another command after a cut
			return 3011, "connect has to come first"
		}
		return 3501, "bad request"
	case gateway.Kicked:
		return 3011, "force reconnect"
	}
	return 3000, why.Public()
}

// Bye says the same to clients without a close frame.
func (p *Protocol) Bye(s gateway.Session, dst []byte, why gateway.Reason, _ time.Duration) []byte {
	c := s.State().(*client)
	if c.form.isFrame() {
		return dst
	}
	code, text := p.Closing(s, why)
	if code == 0 {
		return dst
	}
	return c.form.append(dst, &reply{Push: &push{Disconnect: &ending{uint32(code), text}}})
}
