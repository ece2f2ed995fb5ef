// Package centrifuge speaks the protocol of the Centrifuge SDKs, which exist for browsers, phones and backends. They work as they are. docs/reference/centrifuge.md
// has what is supported.
//
//	{"connect":…}    ─> token ─> client ID, time between pings
//	{"subscribe":…}  ─> gateway.Join ─> position ─> {"push":{"channel":KEY,"pub":{"data":…,"offset":ID}}} …
//
// A channel is a key, and an offset is the ID of a message. A client that reconnects sends the last
// offset that it has seen. The first missed messages are part of the answer, and the others follow
// as ordinary pushes, however many there are. Connections speak JSON or protobuf, over WebSocket,
// or over HTTP where that is impossible.
package centrifuge

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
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
	Position() int64 // an ID below those of all future messages
}

// Backlog returns all stored messages of key after an ID, and the key's last ID, with one small read
// of the store. If the messages are too many or too large for that, isShort is false.
type Backlog func(ctx context.Context, key string, after int64) (messages []message.Message, last int64, isShort bool, err error)

// Config has what the protocol needs of a node.
type Config struct {
	Keys    Keys
	Backlog Backlog              // nil unless the store is reached over a network
	JWT     *auth.JWT            // connection tokens are only read while it is enabled
	Rules   func() auth.Rules    // who may do what
	Expire  func() time.Duration // for how long a published message is stored
	Ping    time.Duration        // between pings; 0: 25 s
	Node    string               // its name in the cluster
	Quota   *quota.Limiter       // limits what clients publish; nil: no limits
	Log     *slog.Logger         // nil: nothing is logged

	// Forward gives commands to the client of another node that has a session, and reports whether there is one. It gets 64 KiB at most. nil: the
	// node is alone.
	Forward func(ctx context.Context, node string, session, commands []byte) (found bool, err error)
}

// Protocol is a gateway.WebSocket. It is used by reference.
type Protocol struct {
	cfg       Config
	started   int64     // Keys.Position when the protocol was created
	warnJoins sync.Once // logs that clients ask for joins and leaves
}

// New returns a protocol.
func New(cfg Config) *Protocol {
	if cfg.Ping == 0 {
		cfg.Ping = pingEvery
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Protocol{cfg: cfg, started: cfg.Keys.Position()}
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

// Subprotocol implements gateway.WebSocket.
func (*Protocol) Subprotocol(r *http.Request) string {
	if ws.Offers(r, subprotocol) {
		return subprotocol
	}
	return ""
}

// MaxMessage implements gateway.WebSocket. Some SDKs send all their subscriptions together, with a token each.
func (*Protocol) MaxMessage(limits *gateway.Limits) int {
	return max(limits.MaxPendingBytes, limits.MaxCommandBytes[gateway.Public], limits.MaxPublishFrame)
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
		return p.refresh(s, c, cmd, do)
	case cmd.SubRefresh != nil:
		return p.refreshSubscription(s, c, cmd, do), true
	case cmd.RPC != nil, cmd.Presence != nil, cmd.PresenceStats != nil:
		return &reply{Error: errNotAvailable}, true
	case cmd.Send == nil: // the answer to a ping
		s.Hasten(delayAfterPong)
		if c.pinged {
			c.pinged, c.confirmed = false, c.pingedAt
		}
	}
	return nil, true
}

// Confirmed implements gateway.Confirming.
func (*Protocol) Confirmed(s gateway.Session) int64 { return s.State().(*client).confirmed }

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
