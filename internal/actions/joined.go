package actions

import (
	"errors"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// Subscribed is the outcome of a Subscription.
type Subscribed struct {
	ID        uint32        // of the Subscription
	Note      any           // of the Subscription
	Join      *gateway.Join // has the key, and the first missed messages
	IsRefresh bool          // Service.RefreshSubscription has made the request
	// If Err is not nil, the following fields are not set. The client is then not subscribed to the
	// key, unless IsRefresh is set.
	Err error

	RefreshAt     time.Time // when the client should send a new token; zero means never
	Data          []byte    // from a token or a backend, for the client
	Position      int64     // the message ID from which the client can resume
	IsUnstored    bool      // the key's namespace stores nothing
	IsLiveOnly    bool      // the subscription cannot be resumed
	WasRecovering bool      // the client or its device had a position
	HasRecovered  bool      // the client gets all messages after that position
	// ReceiptDevice is the device whose position the client must move itself, because of
	// Subscription.AcksByCall. It is empty if pongs would not have moved any position either.
	ReceiptDevice string
}

// Joined completes the subscriptions that gateway.Protocol.Joined has got, and calls report with
// the outcome of each. If it returns false, it has stopped early, and the connection must be
// closed.
func (sv *Service) Joined(s gateway.Session, joins []gateway.Join, report func(Subscribed)) (keepOpen bool) {
	c, expires := clientOf(s), false
	for i := range joins {
		j, sub := &joins[i], joins[i].Note.(*Subscription)
		if cause := disconnectOf(j.Err); cause != nil {
			c.ensureExtra().closeCause = cause
			return false
		}
		hasMisdirectedToken := sv.guard.Access().ChecksTokens && isMisdirected(j.Err)
		if mustReconnect(j, sub) || hasMisdirectedToken {
			return false
		}

		result := Subscribed{ID: sub.ID, Note: sub.Note, Join: j, IsRefresh: sub.isRefresh}
		result.Err = sv.complete(s, sub, &result)
		if result.Err == nil && sub.AcksByCall && sub.Device.Ack != AckManual {
			result.ReceiptDevice = j.RecordedDevice()
			s.Subscription(j.Key).AwaitReceipts(j)
		}
		if sub.done != nil {
			sub.done(result.Err)
		}
		expires = expires || !sub.endsAt.IsZero()
		report(result)
	}
	if expires {
		c.schedule(s)
	}
	return true
}

// mustReconnect reports whether the subscription j failed in a way that requires a new connection.
// After a temporary error, a client retries a subscription that it has requested. A subscription
// that comes from the connection token is retried only when the client reconnects.
func mustReconnect(j *gateway.Join, sub *Subscription) bool {
	switch j.Why {
	case gateway.Draining, gateway.Shutdown:
		return true
	case gateway.Busy, gateway.AuthFailed, gateway.ResumeFailed:
		return sub.ID == 0 && sub.done == nil
	}
	return false
}

// isMisdirected reports whether err means that a token was issued for another subscription. A
// correct client never sends such a token.
func isMisdirected(err error) bool {
	return errors.Is(err, auth.ErrOtherKey) || errors.Is(err, auth.ErrOtherUser) || errors.Is(err, auth.ErrOtherClient)
}

// complete makes the last checks of a subscription, and fills in the result if they pass.
func (sv *Service) complete(s gateway.Session, sub *Subscription, result *Subscribed) error {
	j, recovery := result.Join, sub.Recovery
	if j.Restored {
		// The result is that of a recovery, although the client has not asked for one. Otherwise
		// centrifuge-js would ignore the messages in the answer for a server-side subscription.
		recovery = Recovery{IsWanted: true}
	}
	policy, isComplete := sv.guard.Access().Namespaces.For(j.Key), !recovery.IsForeign && !j.HasGap && !sub.isLiveOnly
	if !sub.expires.IsZero() && j.GrantRequest.Credential.RecheckIn == 0 {
		// The sub_refresh hook decides when the token expires; see Guard.AuthorizeSecret.
		sub.endsAt, sub.expires = sub.expires, time.Time{}
	}

	switch {
	case j.Why != 0:
		return joinError(j)
	case sub.isRefresh:
		if sub.options.Info != nil {
			s.Subscription(j.Key).SetInfo(string(sub.options.Info))
		}
		if !sub.endsAt.IsZero() {
			clientOf(s).setExpiry(j.Key, sub.endsAt)
		}
		result.RefreshAt = refreshTime(sub.expires)
		return nil
	case originOf(j.Ref) == byClient && recovery.IsWanted && recovery.FailsOnGap && !isComplete && !policy.Cache && !sub.isLiveOnly:
		s.Unsubscribe(j.Key, gateway.Live)
		return ErrGap
	}

	result.RefreshAt, result.Data, result.IsUnstored = refreshTime(sub.expires), sub.options.Data, policy.IsUnstored()
	result.WasRecovering, result.HasRecovered = recovery.IsWanted, recovery.IsWanted && isComplete
	result.Position, result.IsLiveOnly = sv.startPositionOf(j, result.HasRecovered), sub.isLiveOnly
	clientOf(s).setExpiry(j.Key, sub.endsAt)
	return nil
}

// joinError returns the error for a subscription that the gateway has refused.
func joinError(j *gateway.Join) error {
	switch {
	case errors.Is(j.Err, hooks.ErrRefused), errors.Is(j.Err, hooks.ErrFailed), errors.Is(j.Err, grant.ErrRemoved):
		return accessError(j.Err)
	case errors.Is(j.Err, message.ErrAnonymous):
		return Explained{ErrDenied, message.ErrAnonymous}
	}
	switch j.Why {
	case gateway.SubscriberLimit:
		return ErrLimit
	case gateway.TokenRefused, gateway.KeyUnknown:
		return accessError(j.Err)
	case gateway.Busy:
		return ErrBusy
	case gateway.WrongNode:
		// Another node owns the key, and this node does not relay the messages of other nodes. A
		// client with many keys cannot be redirected to the owner.
		return ErrNotAvailable
	}
	return ErrInternal
}
