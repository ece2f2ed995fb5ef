package centrifuge

import (
	"slices"
	"time"

	"gopush/internal/auth"
	"gopush/internal/gateway"
)

// client is the state of a connection. It is kept small because most connections are idle. The
// gateway keeps the connection's user, and the time of the next ping (see Session.SetPeriod).
type client struct {
	format      format
	isConnected bool // the connect command has succeeded
	pinged      bool // the client has not answered the last ping
	// serverRefreshes means that the client is not told when the connection expires. The server
	// asks the backend at that time.
	serverRefreshes bool
	expires         uint32      // when the connection expires, in Unix seconds; 0 means never
	signer          auth.Signer // the signer of the token; 0 without a token

	// verified holds the result of a token check until the command that started the check is
	// repeated. It is nil at other times.
	verified *verifiedToken
	pending  *pendingBatch // subscriptions in progress, or nil
	stream   *httpStream   // state of the HTTP transport; nil for a WebSocket
	extra    *extra        // nil for most connections

	// A client's position is the message ID up to which it has been sent messages. The following
	// two positions are tracked only for a client with exactly one subscription, and are 0
	// otherwise. A client answers a ping only after reading all earlier messages, so its answer
	// confirms that those messages have arrived.
	pingPosition int64 // the client's position when the last ping was sent
	confirmed    int64 // the client's position at the last ping that it answered
}

// extra is the state that only some connections need.
type extra struct {
	subscriptions []subscriptionState
	end           *endReason // the close code and text, if the gateway's reason does not imply them
}

// subscriptionState is kept only for a subscription that has a value for one of its fields.
type subscriptionState struct {
	key  string
	info string // the subscriber's chan_info
	// expires is the time that a backend has set for the end of the subscription, in Unix seconds.
	// 0 means never. The expiry of a subscription token is the gateway's concern.
	expires uint32
}

func (c *client) ensureExtra() *extra {
	if c.extra == nil {
		c.extra = new(extra)
	}
	return c.extra
}

// subscriptionStates returns the states of those subscriptions that have one.
func (c *client) subscriptionStates() []subscriptionState {
	if c.extra == nil {
		return nil
	}
	return c.extra.subscriptions
}

// stateOf returns the state of the subscription to key, or nil.
func (c *client) stateOf(key string) *subscriptionState {
	all := c.subscriptionStates()
	for i := range all {
		if all[i].key == key {
			return &all[i]
		}
	}
	return nil
}

// keepState saves the state of a new subscription, unless it is empty.
func (c *client) keepState(key, info string, expires time.Time) {
	if info != "" || !expires.IsZero() {
		c.ensureExtra().subscriptions = append(c.subscriptionStates(), subscriptionState{key, info, unixSeconds(expires)})
	}
}

// forget drops what c knows about its subscription to key, which has ended.
func (c *client) forget(key string) {
	c.pingPosition, c.confirmed = 0, 0
	if c.extra != nil {
		c.extra.subscriptions = slices.DeleteFunc(c.extra.subscriptions, func(s subscriptionState) bool { return s.key == key })
	}
}

// unsubscribe ends the subscription to key, and reports whether there was one.
func (c *client) unsubscribe(s gateway.Session, key string) bool {
	if !s.Unsubscribe(key, gateway.Live) {
		return false
	}
	c.forget(key)
	return true
}

// endSubscription ends the subscription to key, if there is one, and tells the client why.
func (c *client) endSubscription(s gateway.Session, key string, why *endReason, do *gateway.Step) {
	if c.unsubscribe(s, key) {
		do.Reply = c.format.appendReply(do.Reply, &reply{Push: &push{Channel: key, Unsubscribe: why}})
	}
}
