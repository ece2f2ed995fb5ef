package clients

import (
	"errors"

	"gopush/internal/access/auth"
	"gopush/internal/gateway"
	"gopush/internal/message/grant"
)

// Stream returns the grant of a client that may use the stream at key. The client must subscribe to
// the key, and must be allowed to resume that subscription.
func (sv *Service) Stream(s gateway.Session, key string) (grant.Grant, error) {
	claim := sv.claim(s, key, grant.Subscribe|grant.Resume)
	claim.AsksToResume = true
	switch g, err := sv.guard.Grant(claim); {
	case !claim.IsSubscribed:
		return grant.Grant{}, ErrDenied
	case s.Subscription(key).Ref()&deniedResume != 0, errors.Is(err, auth.ErrResume):
		return grant.Grant{}, Explained{ErrDenied, auth.ErrResume}
	case err != nil:
		// The subscription is about to end, and the client then learns the cause.
		return g, Explained{ErrInternal, err}
	default:
		return g, nil
	}
}
