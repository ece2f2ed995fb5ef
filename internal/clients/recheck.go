package clients

import (
	"context"

	"gopush/internal/access/auth"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// Recheck applies the current JWT keys and access rules to all clients. It closes the connections
// whose connection token is no longer trusted, or is missing but required, and ends the
// subscriptions and notices that the rules no longer allow. It returns when all connections have
// been checked, or when ctx ends. The result counts the ended subscriptions that the Guard had
// admitted.
func (sv *Service) Recheck(ctx context.Context) (ended int) {
	sv.cfg.Gateway.Visit(nil, func(s gateway.Session) (more bool) {
		switch c := identifiedClient(s); {
		case c != nil && c.signer != 0 && !sv.guard.JWT.Trusts(c.signer), c != nil && c.hasNoCredential && sv.guard.Access().RequiresTokens:
			c.closeExpired(s)
		case c != nil:
			s.EndForbidden(func(sub gateway.Subscriber) (stays, getsNotices bool) {
				stays, getsNotices = sv.guard.rights(sv.claim(s, sub.Key, grant.Subscribe))
				return stays, getsNotices || s.Subscription(sub.Key).Ref()&forcedNotices != 0
			})
		case s.Kind() == gateway.Public:
			ended += s.EndForbidden(func(sub gateway.Subscriber) (stays, getsNotices bool) {
				return sv.guard.rights(claimOfSubscriber(s, sub))
			})
		}
		return ctx.Err() == nil
	})
	return ended
}

// rights reports whether the subscriber of c may stay, and whether it may get joins and leaves.
func (g *Guard) rights(c grant.Claim) (stays, getsNotices bool) {
	return g.Verdict(c) == auth.Allowed, g.notifiesAll(c.Key) || g.seesMembers(c)
}

// claimOfSubscriber describes a subscription of a client that sends a credential with each key.
func claimOfSubscriber(s gateway.Session, sub gateway.Subscriber) grant.Claim {
	c := grant.Claim{Key: sub.Key, Need: grant.Subscribe, Pass: s.Subscription(sub.Key).Pass(), IsSubscribed: true}
	c.IsListed = c.Pass.IsListed()
	if sub.Reads {
		c.Need |= grant.History
	}
	// Count the user only if the subscription was made with a credential. Otherwise the
	// subscription would keep the user's rights after the user's credential has ended.
	if c.Pass.Tag() != 0 {
		c.Pass.Bearer = &message.Bearer{Identity: s.Identity()}
	}
	return c
}
