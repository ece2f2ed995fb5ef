package centrifuge

import (
	"math"

	"gopush/internal/gateway"
)

// The server sends a ping for three reasons: to keep the connection alive (timer.go), to learn that
// the client has handled the answer to a subscription (subscribe_reply.go), and to have messages
// acknowledged (gateway.Pinging). A pong does not say which ping it answers, so all pings are
// counted. Only the first kind has a deadline.

// keepAliveMode says what the server sends to keep an idle connection alive.
//
// Over HTTP, each pong is a request of its own. Clients must nevertheless be told to send pongs
// when they connect, because any later subscription may name a device. centrifuge-js accepts any
// data as a sign of life, so it gets an empty push, which it does not answer. It needs one real
// ping first to reset its reconnect delay.
type keepAliveMode uint8

const (
	alwaysPing keepAliveMode = iota
	pingOnce                 // changes to emptyPush with the first pong
	emptyPush
	noPongs // the client is sent pings, and is told not to answer them
)

// keepAliveFor returns the keep-alive mode for a client with the connect command r and the
// credentials v.
func (p *Protocol) keepAliveFor(c *client, r *connectRequest, v *credentials) keepAliveMode {
	switch {
	case c.format.isFrame():
		return alwaysPing
	// A client that gets its keys from its token needs no further commands, so its proxy may not
	// forward them. centrifuge-js would then reconnect after each pong that it fails to send.
	case len(v.Channels) > 0 && !v.byHook && c.deviceDefaults() == deviceOptions{} && !p.wakesUsers():
		return noPongs
	case r.Name == "js":
		return pingOnce
	}
	return alwaysPing
}

// wakesUsers reports whether any namespace has wake_after.
func (p *Protocol) wakesUsers() bool {
	for _, policy := range p.cfg.Access().Namespaces.All() {
		if policy.WakeAfter > 0 {
			return true
		}
	}
	return false
}

// appendPing appends a ping, and counts it.
func (c *client) appendPing(dst []byte) []byte {
	if c.unanswered < math.MaxUint16 { // Only a client that never answers reaches this limit.
		c.unanswered++
	}
	return c.format.appendReply(dst, nil)
}

var _ gateway.Pinging = (*Protocol)(nil)

// AppendPing implements gateway.Pinging.
func (*Protocol) AppendPing(s gateway.Session, dst []byte) (ping []byte, unanswered int) {
	c := s.State().(*client)
	c.pingPosition, dst = s.Position(), c.appendPing(dst)
	return dst, int(c.unanswered)
}

// handlePong handles the answer to the oldest unanswered ping. If there is none, the pong only
// shows that the client is alive.
func (c *client) handlePong(s gateway.Session) {
	if c.pinged = false; c.keepAlive == pingOnce {
		c.keepAlive = emptyPush
	}
	if c.unanswered > 0 {
		c.unanswered--
		s.HandlePong()
	}
	if c.unanswered == 0 {
		c.confirmed = c.pingPosition
		s.ShortenDelays(delayAfterPong)
	}
}

// Confirmed implements gateway.Confirming.
func (*Protocol) Confirmed(s gateway.Session) int64 { return s.State().(*client).confirmed }
