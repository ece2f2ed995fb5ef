package actions

import (
	"context"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// A confined client belongs to a protocol that has keys and users of its own, and verifies its own
// signatures. The access rules and the hooks do not apply to such a client, and a backend cannot
// subscribe it to other keys. Its protocol uses the methods in this file, and SubscribeGranted.

// Confine replaces Authenticate and Identify for a confined client, which is anonymous at first.
// The device may be the zero value.
func (*Service) Confine(s gateway.Session, device Device) {
	c := clientOf(s)
	c.isIdentified, c.isConfined = true, true
	if device != (Device{}) {
		c.ensureExtra().device = device
	}
	s.SetListenOnly()
}

// ForgetDevice keeps the client's later subscriptions from using the positions of its device.
func (c *Client) ForgetDevice() {
	if c.extra != nil {
		c.extra.device = Device{}
	}
}

// IsBanned reports whether a ban applies to a valid credential that names user.
func (sv *Service) IsBanned(user string, issuedAt time.Time) bool {
	return !sv.guard.AcceptUser(user, issuedAt.Unix())
}

// Stamp returns the stamp for the signatures that a backend makes from now on.
func (sv *Service) Stamp() grant.Stamp { return sv.guard.Stamp() }

// IsRemoved reports whether a signature with the given stamp may be older than a removal of user
// from key.
func (sv *Service) IsRemoved(user, key string, since grant.Stamp) bool {
	r := grant.NewRequest(message.Credential{}, key, 0, since).Under(grant.Signed)
	r.User = user
	_, err := sv.guard.Grant(r)
	return err != nil
}

// SignIn gives a confined client a user. The client may have subscribed before, so from now on its
// pongs also cancel the user's wake-ups in those keys.
func (sv *Service) SignIn(s gateway.Session, identity message.Identity) {
	wasAnonymous := s.User() == ""
	s.SetIdentity(identity)
	if wasAnonymous {
		s.ReportUser()
	}
	s.Prove()
	for _, key := range s.Names(gateway.Live) {
		if sv.guard.Access().Namespaces.For(key).WakeAfter > 0 {
			s.Subscription(key).UseDefaultDevice()
		}
	}
}

// PublishGranted is like Publish, for an unstored push that the protocol has allowed. It sets the
// sender in push.Meta, which must not be nil. The push counts towards the limits of the given user,
// or of the client's address if user is empty.
func (sv *Service) PublishGranted(s gateway.Session, push message.Push, user string, answer Answer, do *gateway.Step) error {
	do.Later = !s.HasQueueSpace()
	if do.Later {
		return ErrPending
	}
	if limit := s.Limits().MaxMessageBytes; limit > 0 && len(push.Payload) > limit {
		return ErrTooLarge
	}
	g, err := sv.guard.Grant(sv.request(s, push.Key, grant.Publish))
	if err != nil {
		return accessError(err)
	}
	push.Meta.Sender = &message.Sender{User: user, Client: s.ClientID()}
	if err := sv.chargeQuota(s, user, &push); err != nil {
		return err
	}
	startPush(g, push, answer, do)
	return nil
}

// Leave is like Unsubscribe, but also forgets the position of a temporary device, so that a later
// subscription starts at the present.
func (sv *Service) Leave(s gateway.Session, key string, do *gateway.Step) {
	holder, isTemporary := s.Subscription(key).TemporaryHolder()
	if !sv.Unsubscribe(s, key) || !isTemporary {
		return
	}
	do.Job.Work = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		// After a failure, a later subscription gets the events in between, which loses nothing.
		if err := sv.cfg.ForgetPosition(ctx, key, holder); err != nil {
			sv.cfg.Log.Debug("position of a temporary device not deleted", "key", key, "err", err)
		}
		return dst, nil
	}
}

// useTemporaryDevice makes j start from the position of a temporary device, unless the client has
// a position of its own or the key stores nothing.
func useTemporaryDevice(s gateway.Session, j *gateway.Join, device Device, policy *namespace.Policy) {
	if !j.Resume && !policy.IsUnstored() {
		j.UseTemporaryDevice(message.Holder{Device: device.Name, Temporary: message.Temporary{Keep: device.Keep, Address: s.Address()}})
	}
}

// StartOfDevice returns the position at which a new temporary device starts in key. It may block.
func (sv *Service) StartOfDevice(ctx context.Context, key string) (int64, error) {
	position, err := sv.cfg.KeyPosition(ctx, key)
	return max(position, sv.earliestPosition()), err
}
