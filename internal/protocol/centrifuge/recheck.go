package centrifuge

import (
	"context"

	"gopush/internal/gateway"
)

// Recheck applies the current JWT keys and rules to the clients that are connected to g. It closes
// the connections whose token is no longer trusted, and ends the subscriptions that the rules no
// longer allow. It returns when all connections have been checked, or when ctx ends.
func (p *Protocol) Recheck(ctx context.Context, g *gateway.Gateway) {
	g.Visit(p, func(s gateway.Session) (more bool) {
		if c := connectedClient(s); c != nil {
			p.recheck(s, c)
		}
		return ctx.Err() == nil
	})
}

func (p *Protocol) recheck(s gateway.Session, c *client) {
	if c.signer != 0 && !p.cfg.JWT.Trusts(c.signer) {
		c.setEnd(endExpired) // The client reconnects, and is asked for a new token.
		s.Close(gateway.TokenRefused)
		return
	}
	for _, key := range s.Names(gateway.Live) {
		if s.Ref(key) == byClient && !p.maySubscribe(s, c, key) {
			s.End(key, gateway.TokenRefused)
		}
	}
}

// maySubscribe reports whether the current access rules allow c to subscribe to key.
func (p *Protocol) maySubscribe(s gateway.Session, c *client, key string) bool {
	return c.isAllowed(s, p.cfg.Rules().ForUser(key, s.User()).Subscribe, key)
}
