package audience

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/access/hooks"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// Grant returns a grant for one notification. The error wraps message.ErrToken if the client
// of c has lost its access to key. After any other error, the call must be repeated.
//
// It also reports whether the client may see payloads. The client may not see them if its access
// depends on a credential that names the key, and that credential has lapsed. Such JWTs usually
// last only minutes, so the subscription must outlive them. But only the backend knows whether it
// would issue a new one. Unless the subscribe hook decides for the key, the notification is then
// sent without the payload. A phone has no credential for the key, and is treated like a client
// whose credential has lapsed.
func (a *Audience) Grant(ctx context.Context, key string, c *devices.Credential, isPhone bool) (g grant.Grant, maySeePayload bool, err error) {
	issuer := a.cfg.Authority
	registered := grant.NewRequest(c.Restore(key), key, grant.Subscribe, issuer.Stamp()).Under(grant.AnyProtocol)
	if isPhone {
		registered.Credential.Kind = message.KeyJWT
	}
	if err := a.CheckCredential(ctx, key, c); err != nil {
		return g, false, err
	}

	current := registered
	if isPhone || a.hasLapsed(c) {
		current.Credential = c.RestoreUser()
	}
	if issuer.Verdict(current) < auth.AskBackend {
		g, err = issuer.Grant(registered)
		return g, false, err
	}
	g, err = issuer.Resolve(ctx, current, authority.Question{From: hooks.Caller{Transport: "webpush"}})
	return g, true, err
}

// hasLapsed reports whether c names the key, and has expired or lost its signing key.
func (a *Audience) hasLapsed(c *devices.Credential) bool {
	return !c.Expires.IsZero() && !time.Now().Before(c.Expires) || c.SigningKey != 0 && !a.cfg.Authority.JWT.HasSigningKey(c.SigningKey)
}

// CheckCredential returns an error that wraps message.ErrToken if c is revoked.
func (a *Audience) CheckCredential(ctx context.Context, key string, c *devices.Credential) error {
	if c.User != "" && a.cfg.Authority.IsBanned(c.User, c.IssuedAt) {
		return auth.ErrRevoked
	}
	if c.TokenHash != nil {
		return a.checkRegisteredToken(ctx, key, c.TokenHash)
	}
	return nil
}

var errTokenGone = fmt.Errorf("%w: it was revoked or has expired", message.ErrToken)

// checkRegisteredToken returns an error unless the token with the given hash is still valid for
// key. It does not renew the token, because the client is not using it.
func (a *Audience) checkRegisteredToken(ctx context.Context, key string, hash []byte) error {
	if len(hash) != 32 {
		return errTokenGone
	}
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()
	_, expires, found, err := a.cfg.Tokens.Token(ctx, key, [32]byte(hash))
	if err == nil && (!found || !time.Now().Before(expires)) {
		return errTokenGone
	}
	return err
}
