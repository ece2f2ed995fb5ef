package command

import (
	"crypto/sha256"

	"gopush/internal/message"
	"gopush/internal/trust"
)

// Session is the protocol state of a connection. It belongs to the code that serves the connection,
// which also maintains Subscriptions. A node may have millions of sessions, so rarely used fields
// are kept in a separate sessionExtra.
type Session struct {
	id    int64
	extra *sessionExtra // nil until one of the rarely used fields is needed

	Subscriptions Subscriptions // maintained by the code that applies the steps

	state       state
	lastCommand uint16 // definition.number of the last command, or 0
}

// state holds the flags of a session.
type state uint16

const (
	admin       state = 1 << iota // connected to an admin listener
	apiKey                        // an admin who authenticated with an API key
	revoked                       // an admin whose API key is no longer valid
	needsTokens                   // a public client that needs tokens
	resp3                         // the client has switched to RESP3
	attributes                    // deliveries carry their message ID
	noEvict                       // CLIENT NO-EVICT; affects only CLIENT LIST
	noTouch                       // CLIENT NO-TOUCH; affects only CLIENT LIST
	muted                         // all replies are suppressed, after CLIENT REPLY OFF
	mutedOnce                     // this reply is suppressed after CLIENT REPLY SKIP
	mutesNext                     // the current command is CLIENT REPLY SKIP
	// receivingStarted means that Remote.StartReceiving was already called for the command that is
	// about to be repeated.
	receivingStarted
)

// sessionExtra holds the session fields that few connections use.
type sessionExtra struct {
	// caller says where the connection comes from. It is set only on admin listeners.
	caller                 trust.Caller
	name, library, version string // set by CLIENT SETNAME and CLIENT SETINFO
	apiKey                 presentedAPIKey
	keyring                keyring
	// pipeline has already run, but some of its requests are still in the connection's input.
	pipeline *Pipeline
	// redirect names the node to which the repeated command must redirect the client. It may be
	// nil.
	redirect *message.WrongNode
}

// presentedAPIKey is the API key that an admin has sent.
type presentedAPIKey struct {
	name       string
	hash       [sha256.Size]byte
	key        APIKey // provides the rights of the API key; nil means all rights
	generation any    // the value of Config.APIKeys at the last check
}

// NewSession returns the session for a new connection. The id must be positive and unique on the
// node.
func (s *Server) NewSession(id int64, trust Trust) *Session {
	c := &Session{id: id}
	c.set(admin, trust.Admin)
	c.set(needsTokens, !trust.Admin && s.cfg.Authorize != nil)
	if trust.Admin {
		c.ensureExtra().caller = trust.From
	}
	return c
}

// ID returns the id that NewSession was given.
func (c *Session) ID() int64 { return c.id }

// RESP3 reports whether c uses RESP3 for replies and deliveries.
func (c *Session) RESP3() bool { return c.is(resp3) }

// Attributes reports whether deliveries to c carry their message ID as an attribute. That requires
// RESP3 and CLIENT CAPA attributes.
func (c *Session) Attributes() bool { return c.is(resp3 | attributes) }

func (c *Session) is(flags state) bool { return c.state&flags == flags }

func (c *Session) set(flags state, on bool) {
	c.state &^= flags
	if on {
		c.state |= flags
	}
}

// ensureExtra returns c.extra, and allocates it if necessary.
func (c *Session) ensureExtra() *sessionExtra {
	if c.extra == nil {
		c.extra = &sessionExtra{}
	}
	return c.extra
}

// caller returns the caller of an admin session, or the zero Caller for other sessions.
func (c *Session) caller() trust.Caller {
	if c.extra == nil {
		return trust.Caller{}
	}
	return c.extra.caller
}

// Anonymous reports whether c still has to authenticate with a valid API key or token.
func (c *Session) Anonymous() bool {
	if c.is(admin) {
		return c.is(revoked) || !c.is(apiKey) && c.caller().NeedsKey()
	}
	return c.is(needsTokens) && len(c.keyring()) == 0
}

// AppendSubscribed appends the confirmation of one subscription, or of its end if unsubscribing is
// set. c.Subscriptions must already reflect the change. A nil name means that there was no
// subscription to end.
func (c *Session) AppendSubscribed(dst []byte, kind SubscriptionKind, unsubscribing bool, name []byte) []byte {
	r := reply{dst: dst, resp3: c.RESP3()}
	r.push(3)
	count := c.Subscriptions.Channels + c.Subscriptions.Patterns
	if kind == Shard {
		count = c.Subscriptions.Shards
	}
	r.text(kind.commandName(unsubscribing))
	if name == nil {
		r.null()
	} else {
		r.bulk(name)
	}
	r.int(int64(count))
	return r.dst
}

// setLastCommand remembers which command c ran last.
func (c *Session) setLastCommand(cmd *definition) { c.lastCommand = cmd.number }

// advanceMute reports whether the reply to the current command is suppressed, and advances the
// CLIENT REPLY state to the next command.
func (c *Session) advanceMute() bool {
	once := c.is(mutedOnce)
	c.set(mutedOnce, c.is(mutesNext))
	c.set(mutesNext, false)
	return once || c.is(muted)
}
