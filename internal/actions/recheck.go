package actions

import (
	"cmp"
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
		case c != nil && sv.needsNewToken(c):
			c.closeExpired(s)
		case c != nil:
			s.EndForbidden(func(sub gateway.Subscriber) (stays, getsNotices bool) {
				stays, getsNotices = sv.guard.rights(sv.request(s, sub.Key, grant.Subscribe))
				return stays, getsNotices || s.Subscription(sub.Key).Ref()&forcedNotices != 0
			})
		case s.Kind() == gateway.Public:
			ended += s.EndForbidden(func(sub gateway.Subscriber) (stays, getsNotices bool) {
				return sv.guard.rights(sv.guard.requestOfSubscriber(s, sub))
			})
		}
		return ctx.Err() == nil
	})
	return ended
}

// needsNewToken reports whether the current settings would not let the client connect as it has.
func (sv *Service) needsNewToken(c *Client) bool {
	if c.hasNoCredential {
		return sv.guard.Access().RequiresTokens
	}
	return sv.guard.JWT.IsWithdrawn(c.signer)
}

// rights reports whether the subscriber of r may stay, and whether it may get joins and leaves.
func (g *Guard) rights(r grant.Request) (stays, getsNotices bool) {
	return g.Verdict(r) == auth.Allowed, g.notifiesAll(r.Key) || g.seesMembers(r)
}

// requestOfSubscriber describes a subscription of a client that sends a credential with each key.
func (g *Guard) requestOfSubscriber(s gateway.Session, sub gateway.Subscriber) grant.Request {
	// Count the user only if the subscription was made with a credential. Otherwise the
	// subscription would keep the user's rights after the user's credential has ended.
	credential := s.Subscription(sub.Key).Credential()
	if credential.Kind != message.NoCredential {
		credential.Bearer = cmp.Or(credential.Bearer, new(message.Bearer))
		credential.Bearer.Identity = s.Identity()
	}

	r := grant.NewRequest(credential, sub.Key, grant.Subscribe, g.Stamp())
	r.User = s.User()
	r.IsSubscribed = true
	if sub.Reads {
		r.Need |= grant.History
	}
	return r
}
