package command

import (
	"crypto/sha256"

	"gopush/internal/base/trust"
	"gopush/internal/message"
)

// Session is the protocol state of a connection. It belongs to the code that serves the connection,
// which also maintains Subscriptions. A node may have millions of sessions, so rarely used fields
// are kept in a separate sessionExtra.
type Session struct {
	id    int64
	extra *sessionExtra // nil until one of the rarely used fields is needed

	// updated by the code that serves the connection, not by this package
	Subscriptions Subscriptions

	state       state
	lastCommand uint16 // definition.number of the last command, or 0
}

// state holds the flags of a session.
type state uint16

const (
	admin       state = 1 << iota // connected to an admin listener
	apiKey                        // an admin who authenticated with an API key
	revoked                       // an admin whose API key is no longer valid
	needsTokens                   // a public client that must send a token for each key it reads
	resp3                         // the client has switched to RESP3
	attributes                    // the client asked to get the ID of each delivered message
	noEvict                       // CLIENT NO-EVICT; affects only CLIENT LIST
	noTouch                       // CLIENT NO-TOUCH; affects only CLIENT LIST
	muted                         // all replies are suppressed, after CLIENT REPLY OFF
	mutedOnce                     // the previous command was CLIENT REPLY SKIP, so send no reply
	mutesNext                     // this command is CLIENT REPLY SKIP, which mutes the next one
	// receivingStarted means that the current command has already called Remote.StartReceiving for
	// its keys. When the command is repeated, it must not make these calls again.
	receivingStarted
	guarded   // a public client about which Config.Guard decides
	admitted  // Config.Guard has allowed a command with keys
	forwarded // the client has come through a proxy
)

// sessionExtra holds the session fields that few connections use.
type sessionExtra struct {
	// The field caller says where the connection comes from. It is set only for connections to
	// admin listeners.
	caller                 trust.Caller
	name, library, version string // set by CLIENT SETNAME and CLIENT SETINFO
	apiKey                 presentedAPIKey
	keyring                keyring
	// The field askErr is set if the backend has not allowed the current command. When the command
	// is repeated, it replies with this error.
	askErr error
	// The field pipeline holds a Pipeline that has run, until all its requests have been removed
	// from the connection's input. It is nil at other times.
	pipeline *Pipeline
	// The field redirect is set if Remote.StartReceiving reported that the client must use another
	// node. When the current command is repeated, it replies with a MOVED error for that node.
	redirect *message.WrongNode
}

// presentedAPIKey is the API key that an admin has sent.
type presentedAPIKey struct {
	name       string
	hash       [sha256.Size]byte
	key        APIKey // used to check the rights of the API key; if nil, the admin has all rights
	generation any    // the result of Config.APIKeys when this API key was last found valid
}

// NewSession returns the session for a new connection. The id must be positive and unique on the
// node.
func (s *Server) NewSession(id int64, trust Trust) *Session {
	c := &Session{id: id}
	c.set(admin, trust.Admin)
	c.set(needsTokens, !trust.Admin && s.cfg.Authorize != nil && (s.cfg.Guard == nil || s.cfg.Guard.NeedsTokens()))
	c.set(guarded, !trust.Admin && s.cfg.Guard != nil)
	c.set(forwarded, trust.From.IsForwarded())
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

// caller returns where the connection of an admin session comes from. For other sessions, it
// returns the zero trust.Caller.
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
	return c.is(needsTokens) && !c.keyring().hasVerified() && !c.is(admitted)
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
