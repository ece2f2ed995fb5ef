package actions

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// ConnectRequest is the request with which a client identifies itself. All fields may be empty.
type ConnectRequest struct {
	Token string // a connection token; see Service.checksToken

	// Name, Version and Data are passed on to the connect hook.
	Name, Version string
	Data          []byte

	Device  Device // the default for all subscriptions of the connection
	NoPongs bool   // the client does not answer pings, so pongs cannot acknowledge messages

	// Subs holds, by key, the wishes of a reconnecting client for the subscriptions that the server
	// starts. Only their fields Recovery and WantsNotices are used.
	Subs map[string]Subscription
	Note any // becomes the Subscription.Note of the subscriptions that the request starts
}

// Identity is the result of checking a connection token, or of asking the connect hook. A protocol
// that verifies credentials of its own fills in an Identity itself.
type Identity struct {
	hooks.Connected
	ByHook  bool
	askedAt grant.Stamp // when the connect hook was called
	err     error
}

// Authenticate finds out who a connecting client is. It checks the token, or asks the connect hook
// about a client that has no token which the node could check. A connection may ask the hook only
// once, and is closed if it tries again. Pass the result to Identify.
func (sv *Service) Authenticate(s gateway.Session, r *ConnectRequest, do *gateway.Step) (*Identity, error) {
	c := clientOf(s)
	hasToken, isFirst := sv.checksToken(r.Token), !c.hasTried
	c.hasTried = true
	switch {
	case c.checked != nil && c.checked.ByHook:
	// Checking such a token costs less than passing it to a worker. Only the first token is checked
	// here, so that a client cannot keep the event loop busy.
	case hasToken && isFirst && sv.guard.JWT.IsQuick(r.Token):
		c.checked = sv.checkToken(context.Background(), r.Token)
	case !hasToken && sv.guard.Hooks.Has(hooks.Connect):
		c.checked = nil
		if !isFirst {
			do.Close = gateway.BadCommand
			return nil, ErrInvalid
		}
		sv.askConnectHook(s, r, do)
		return nil, ErrPending
	case !hasToken && sv.guard.Access().RequiresTokens:
		s.ReportRefusal(nil, "", gateway.TokenRefused, message.ErrToken)
		c.close(ErrNoToken, gateway.TokenRefused, do)
		return nil, ErrNoToken
	}
	return sv.verify(s, r.Token, do)
}

// checksToken reports whether a connection token must be checked. By default, the node ignores such
// tokens while it has no key for JWTs.
func (sv *Service) checksToken(token string) bool {
	return token != "" && (sv.guard.JWT.Enabled() || sv.guard.Access().ChecksTokens)
}

// maxConnectHookWait exceeds the longest timeout that a hook can have.
const maxConnectHookWait = 2 * time.Minute

func (sv *Service) askConnectHook(s gateway.Session, r *ConnectRequest, do *gateway.Step) {
	from := sv.caller(s, "")
	request := hooks.ConnectRequest{
		Name:     r.Name,
		Version:  r.Version,
		Data:     bytes.Clone(r.Data),
		Channels: slices.Sorted(maps.Keys(r.Subs)),
	}
	s.SetDue(maxConnectHookWait) // It is no longer the client that the connection waits for.
	do.Job.Ask = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		found := &Identity{ByHook: true, askedAt: sv.guard.Stamp()}
		found.Connected, found.err = sv.guard.Hooks.Connect(ctx, from, request)
		return dst, func(s gateway.Session) {
			clientOf(s).checked = found
			s.SetDue(s.Limits().FirstPacketTimeout) // This ends a refused client that stays.
		}
	}
}

// verify checks a connection token, or returns the answer of the connect hook. The check may block,
// so the first call starts it and returns ErrPending, and the second call returns the result.
func (sv *Service) verify(s gateway.Session, token string, do *gateway.Step) (*Identity, error) {
	c := clientOf(s)
	id := c.checked
	c.checked = nil
	switch {
	// This case accepts a finished token check only if the token's signer is still trusted. If the
	// JWT keys changed during the check and the signer is no longer trusted, the code below checks
	// the token again.
	case id != nil && (id.ByHook || id.err != nil || sv.guard.JWT.Trusts(id.Signer)):
		id.checkChannels(s.Limits(), sv.guard.Access().Namespaces)
		if id.err != nil {
			return nil, c.refuseIdentity(s, id, token, do)
		}
		return id, nil
	case !sv.checksToken(token):
		return &Identity{}, nil
	}
	do.Job.Work = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		found := sv.checkToken(ctx, token)
		return dst, func(gateway.Session) { c.checked = found }
	}
	return nil, ErrPending
}

func (sv *Service) checkToken(ctx context.Context, token string) *Identity {
	found := new(Identity)
	found.Connection, found.err = sv.guard.JWT.Connection(ctx, token)
	return found
}

// checkChannels makes a valid identity invalid if it names more channels than a connection may
// subscribe to, or a channel that is not a valid key or has no namespace.
func (id *Identity) checkChannels(limits *gateway.Limits, namespaces *namespace.Table) {
	if limit := limits.MaxSubscriptions; id.err == nil && limit > 0 && len(id.Channels) > limit {
		id.err = fmt.Errorf("%w: it names %d channels, and max_subscriptions_per_connection is %d", auth.ErrMalformed, len(id.Channels), limit)
	}
	for _, key := range id.Channels {
		if err := message.CheckKey(key, limits.MaxKeyBytes); id.err == nil && err != nil {
			id.err = fmt.Errorf("%w: claim channels or subs: %v", auth.ErrMalformed, err)
		}
		if id.err == nil && namespaces.IsUnknown(key) {
			id.err = auth.ErrNamespace
		}
	}
}

// refuseIdentity returns the error for a client that its token or the connect hook has not
// admitted, and records the cause. It closes the connection if the token is invalid for another
// reason than its expiry.
func (c *Client) refuseIdentity(s gateway.Session, id *Identity, token string, do *gateway.Step) error {
	err, reason := c.refuse(id.err, do), gateway.TokenRefused
	if refusal, ok := err.(*hooks.Refusal); ok && refusal.Temporary || errors.Is(err, ErrInternal) {
		reason = gateway.AuthFailed
	}
	s.ReportRefusal(id.Channels, token, reason, id.err)
	if errors.Is(id.err, auth.ErrNoUser) {
		c.close(ErrNoUser, gateway.TokenRefused, do)
	} else if err == ErrDenied {
		do.Close = gateway.TokenRefused
	}
	return err
}

// Identify gives the connection an identity. It subscribes the client to the keys that the identity
// names, and to the user's personal key. It returns the time at which the client should send a new
// token, or the zero time. If it has added to do.Join, the protocol answers after Service.Joined.
func (sv *Service) Identify(s gateway.Session, id *Identity, r *ConnectRequest, do *gateway.Step) (refreshAt time.Time, err error) {
	// Refuse an anonymous client that names a device and gets keys from its credentials. Its
	// subscriptions to these keys would fail, and a protocol could not report that later.
	if r.Device.Name != "" && id.User == "" && len(id.Channels) > 0 {
		return time.Time{}, Explained{ErrDenied, message.ErrAnonymous}
	}
	c := clientOf(s)
	c.isIdentified, c.noPongs = true, r.NoPongs
	if r.Device != (Device{}) {
		c.ensureExtra().device = r.Device
	}
	s.SetListenOnly()
	if id.Signer != 0 || id.User != "" {
		s.Prove()
	}
	refreshAt = sv.useIdentity(s, id)
	// A ban may have overtaken the hook or the check of the token. The gateway would close the
	// connection only in its next turn, after the commands that the client has already sent.
	if sv.guard.IsBanned(id.User, id.IssuedAt) {
		do.Close = gateway.Disconnected
		return time.Time{}, ErrDenied
	}
	sv.addTokenSubscriptions(s, id, r, do)
	sv.addPersonalSubscription(s, r, do)
	return refreshAt, nil
}

// useIdentity gives the connection the user and the expiry of id. It returns the time at which the
// client should send a new token.
func (sv *Service) useIdentity(s gateway.Session, id *Identity) (refreshAt time.Time) {
	c := clientOf(s)
	s.SetIdentity(id.Identity())
	c.setMeta(id.Meta)
	s.SetStateSize(len(id.Meta))
	c.hasNoCredential = id.Signer == 0 && !id.ByHook
	c.signer, c.serverRefreshes = id.Signer, id.ByHook || sv.guard.Hooks.Has(hooks.Refresh)
	c.expireAt(s, id.Expires)
	if c.serverRefreshes {
		return time.Time{}
	}
	return refreshTime(id.Expires)
}

// Refresh replaces the connection token by r.Token, and has the results of Identify. Of the
// subscriptions that the old token named, the client keeps only those that the new token names too.
func (sv *Service) Refresh(s gateway.Session, r *ConnectRequest, do *gateway.Step) (refreshAt time.Time, err error) {
	if r.Token == "" {
		return time.Time{}, ErrInvalid
	}
	id, err := sv.verify(s, r.Token, do)
	switch c := clientOf(s); {
	case err != nil:
		return time.Time{}, err
	// A token that the node has ignored must not replace what a backend has decided.
	case id.Signer == 0 && (c.expires != 0 || c.serverRefreshes):
		return time.Time{}, ErrNotAvailable
	case id.User != s.User():
		s.ReportRefusal(id.Channels, r.Token, gateway.TokenRefused, auth.ErrOtherUser)
		return time.Time{}, ErrDenied
	}
	refreshAt = sv.useIdentity(s, id)
	for _, key := range s.Names(gateway.Live) {
		if _, isNamed := slices.BinarySearch(id.Channels, key); !isNamed && originOf(s.Subscription(key).Ref()) == byToken {
			sv.endSubscription(s, key, ErrDenied, do)
		}
	}
	sv.addTokenSubscriptions(s, id, r, do)
	return refreshAt, nil
}
