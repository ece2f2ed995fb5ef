package actions

import (
	"time"

	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// Conn is the state of a connection that a protocol passes to gateway.Session.SetState before it
// calls the Service. A type implements Conn by embedding Client and adding the exported methods.
type Conn interface {
	// Transport returns how the hooks describe the connection to the backend: its transport, such as
	// "websocket", and its encoding, such as "json".
	Transport() (transport, protocol string)
	// Encoding returns the encoding of the messages that the client gets.
	Encoding() gateway.Encoding
	// Unsubscribed tells the client that the Service has ended its subscription to key. The cause
	// is ErrExpired, or ErrDenied if a new connection token no longer names the key.
	Unsubscribed(key string, cause Code, do *gateway.Step)

	embedsClient
}

// embedsClient is implemented by the types that embed Client.
type embedsClient interface{ state() *Client }

// Client is what the Service knows about a connection, in addition to the user and the
// subscriptions that the gateway keeps. It is kept small because most connections are idle. The
// zero value is a client that has not identified itself.
type Client struct {
	isIdentified bool // Service.Identify has succeeded
	hasTried     bool // Service.Authenticate has been called
	// hasKeyUser means that the client has connected without a user, and has then sent a token for
	// one key that names a user.
	hasKeyUser bool
	// serverRefreshes means that the client is not told when the connection expires. The server
	// asks the backend at that time.
	serverRefreshes bool
	noPongs         bool           // see ConnectRequest.NoPongs
	hasNoCredential bool           // neither a token nor the connect hook has admitted the client
	isConfined      bool           // see confined.go
	acksByCall      bool           // see AcknowledgeByCall
	expires         uint32         // when the connection expires, in Unix seconds; 0 means never
	signer          message.Signer // the signer of the token; 0 without a token

	// checked holds the result of a token check or of the connect hook, until the request that asked
	// for it is repeated. It is nil at other times.
	checked *Identity
	extra   *extra // nil for most connections
}

// extra is the state that only some connections need.
type extra struct {
	headers hooks.Headers // of the connection's first request; sent to every hook
	meta    string        // from the connection token or the connect hook; only hooks see it
	device  Device        // the default for all subscriptions

	// expiries holds, by key, the Unix times that a backend has set for the end of subscriptions. The
	// gateway handles the expiry of subscription tokens.
	expiries map[string]int64
	// crashes holds, by key, when the sub_refresh hook has last answered with the status 500, unless
	// it has succeeded since. The empty key stands for the refresh hook.
	crashes   map[string]time.Time
	publishes []heldPublish // in order; the publish hook has been called for the first one
	// the backend's answer for Service.GrantRead, kept until the request is repeated
	permission *permission
	closeCause error // see Client.CloseCause
}

func (c *Client) state() *Client { return c }

func connOf(s gateway.Session) Conn { return s.State().(Conn) }

func clientOf(s gateway.Session) *Client { return connOf(s).state() }

// identifiedClient returns the Client of s if it has identified itself, and otherwise nil. The
// connection may use any protocol.
func identifiedClient(s gateway.Session) *Client {
	if conn, ok := s.State().(Conn); ok && conn.state().isIdentified {
		return conn.state()
	}
	return nil
}

func (c *Client) ensureExtra() *extra {
	if c.extra == nil {
		c.extra = new(extra)
	}
	return c.extra
}

// IsIdentified reports whether Service.Identify has succeeded. Until then, a protocol may only call
// Service.Authenticate and Service.Identify.
func (c *Client) IsIdentified() bool { return c.isIdentified }

// SetHeaders sets the headers that every hook gets. See Service.Forwarded.
func (c *Client) SetHeaders(headers hooks.Headers) {
	if headers != "" {
		c.ensureExtra().headers = headers
	}
}

func (c *Client) setMeta(meta []byte) {
	if len(meta) > 0 || c.extra != nil {
		c.ensureExtra().meta = string(meta)
	}
}

// Device returns the device that the client has named when it identified itself.
func (c *Client) Device() Device {
	if c.extra == nil {
		return Device{}
	}
	return c.extra.device
}

// setExpiry sets the end of the subscription to key. The zero time means never. If the end is
// earlier than before, the caller must then call Client.schedule.
func (c *Client) setExpiry(key string, expires time.Time) {
	switch {
	case !expires.IsZero():
		if c.ensureExtra().expiries == nil {
			c.extra.expiries = map[string]int64{}
		}
		c.extra.expiries[key] = expires.Unix()
	case c.extra != nil:
		delete(c.extra.expiries, key)
	}
}

// Forget drops what c knows about its subscription to key, which the gateway has ended.
func (c *Client) Forget(key string) {
	c.setExpiry(key, time.Time{})
	c.forgetCrash(key)
}

// close closes the connection. The gateway records the reason, and the client gets the cause.
func (c *Client) close(cause error, reason gateway.Reason, do *gateway.Step) {
	c.ensureExtra().closeCause, do.Close = cause, reason
}

// closeExpired closes the connection so that the client reconnects with a new token. It is for the
// callback of gateway.Gateway.Visit.
func (c *Client) closeExpired(s gateway.Session) {
	c.ensureExtra().closeCause = ErrExpired
	s.Close(gateway.TokenRefused)
}

// CloseCause returns why the Service closes the connection: ErrExpired, ErrSubscriptionExpired,
// ErrNoToken, ErrNoUser, or a *hooks.Refusal. It returns nil if the gateway's reason says
// everything.
func (c *Client) CloseCause() error {
	if c.extra == nil {
		return nil
	}
	return c.extra.closeCause
}

// CloseAsExpired closes the connection, and tells the client to come back with a new token.
func (c *Client) CloseAsExpired(do *gateway.Step) { c.close(ErrExpired, gateway.TokenRefused, do) }
