package clients

import (
	"context"

	"gopush/internal/access/auth"
	"gopush/internal/gateway"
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
				return sv.mayStay(s, sub.Key), sv.mayKeepNotices(s, sub.Key)
			})
		case s.Kind() == gateway.Public:
			ended += s.EndForbidden(sv.guard.rights)
		}
		return ctx.Err() == nil
	})
	return ended
}

// mayStay reports whether the current access rules allow the client's subscription to key.
func (sv *Service) mayStay(s gateway.Session, key string) bool {
	if originOf(s.Ref(key)) != byClient {
		return !sv.guard.IsSealed(key)
	}
	return sv.decide(s, auth.Subscribe, key) == auth.Allowed
}

// mayKeepNotices reports whether the client may still get the joins and leaves of key.
func (sv *Service) mayKeepNotices(s gateway.Session, key string) bool {
	return s.Ref(key)&forcedNotices != 0 || sv.guard.notifiesAll(key) || sv.decide(s, auth.Presence, key) == auth.Allowed
}

// rights implements gateway.Rights for the clients that g has admitted.
func (g *Guard) rights(s gateway.Subscriber) (stays, getsNotices bool) {
	access := g.Access()
	allows := func(action auth.Action) bool {
		return access.Decide(auth.Request{Action: action, Key: s.Key, User: s.User, Proof: s.Proof, IsSubscribed: true}) == auth.Allowed
	}
	return allows(auth.Subscribe) && (!s.Reads || allows(auth.History)), g.notifiesAll(s.Key) || allows(auth.Presence)
}
