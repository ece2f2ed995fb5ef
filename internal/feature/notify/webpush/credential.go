package webpush

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/access/hooks"
	"gopush/internal/access/quota"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// A notification contains the message, and a subscription lasts much longer than a connection. So
// the node decides again before each notification whether the client may still read the key.

// credential holds the facts about a client's credential that are needed to get a new grant
// later. The credential cannot be derived from it.
type credential struct {
	User     string `json:"user,omitempty"`
	IssuedAt int64  `json:"issued_at,omitempty"` // see message.Identity
	Meta     string `json:"meta,omitempty"`      // for the subscribe hook
	// TokenHash is set if the credential is a token that gopush has registered.
	TokenHash []byte `json:"token_hash,omitempty"`
	// IsKeyJWT means that the credential is a JWT for the key, or that IsListed is set. If the
	// credential expires, Expires is set.
	IsKeyJWT bool      `json:"is_key_jwt,omitempty"`
	Expires  time.Time `json:"expires,omitzero"`
	IsListed bool      `json:"is_listed,omitempty"` // see grant.Claim
	// SigningKey is set together with IsKeyJWT, except by nodes before 0.5.0.
	SigningKey auth.SigningKeyID `json:"signing_key,omitempty"`
}

var errAnonymous = errors.New("a Web Push subscription needs a user, or a token from gopush")

// maxMetaBytes limits credential.Meta, to keep stored subscriptions small. A larger value is left
// out.
const maxMetaBytes = 4 << 10

// newCredential returns the facts about the credential of an admitted client.
func (s *Service) newCredential(client grant.Grant) (c credential, err error) {
	pass := client.Pass()
	c = credentialOf(pass.Bearer)
	switch c.IsListed = client.Claim().IsListed; {
	case auth.IsRegistered(pass):
		c.TokenHash = pass.Hash[:]
	case c.IsListed, pass.Proof() == message.TokenProof:
		c.IsKeyJWT, c.SigningKey = true, s.cfg.Authority.JWT.SigningKeyOf(pass)
		if pass.RecheckIn > 0 {
			c.Expires = time.Now().Add(pass.RecheckIn)
		}
	}
	if c.User == "" && c.TokenHash == nil {
		return c, errAnonymous
	}
	return c, nil
}

// credentialOf returns the facts about a credential that names no key. The bearer may be nil.
func credentialOf(b *message.Bearer) (c credential) {
	if b != nil {
		c.User, c.IssuedAt = b.User, b.IssuedAt
		if len(b.Meta) <= maxMetaBytes {
			c.Meta = b.Meta
		}
	}
	return c
}

// neededToken returns the hash of the registered token without which the client of g would have no
// access, or nil.
func (s *Service) neededToken(g grant.Grant) []byte {
	pass := g.Pass()
	asUser := grant.Claim{Key: g.Key(), Need: grant.Subscribe, Rules: grant.AnyProtocol, Pass: auth.AssumedPass(false, pass.Bearer)}
	if !auth.IsRegistered(pass) || s.cfg.Authority.Verdict(asUser) >= auth.AskBackend {
		return nil
	}
	return pass.Hash[:]
}

// owner returns the user of c, or else its token.
func (c *credential) owner() message.Holder {
	if c.User != "" || len(c.TokenHash) != 32 {
		return message.Holder{User: c.User}
	}
	return message.Holder{Token: message.TagOf([32]byte(c.TokenHash))}
}

// payer returns the owner to whom the stored data of a subscription with c is charged.
func (c *credential) payer() quota.Owner {
	owner := c.owner()
	return quota.Owner{User: owner.User, Token: owner.Token}
}

// renewGrant returns a grant for one notification. The error wraps message.ErrToken if the client
// of c has lost its access to key. After any other error, the call must be repeated.
//
// It also reports whether the client may see payloads. The client may not if its access depends on
// a credential that names the key, and that credential has lapsed. Such JWTs usually last only
// minutes, so the subscription must outlive them. But only the backend knows whether it would issue
// a new one. Unless the subscribe hook decides for the key, the notification is then sent without
// the payload. A phone has no credential for the key, and is treated as if that had lapsed.
func (s *Service) renewGrant(ctx context.Context, key string, c *credential, isPhone bool) (g grant.Grant, maySeePayload bool, err error) {
	issuer := s.cfg.Authority
	bearer := &message.Bearer{Identity: message.Identity{User: c.User, IssuedAt: c.IssuedAt}, Meta: c.Meta}
	registered := grant.Claim{
		Key: key, Need: grant.Subscribe, Rules: grant.AnyProtocol, Since: issuer.Stamp(), IsListed: c.IsListed,
		Pass: auth.AssumedPass(isPhone || c.IsKeyJWT && !c.IsListed || c.TokenHash != nil, bearer),
	}
	if err := s.checkCredential(ctx, key, c); err != nil {
		return g, false, err
	}
	current := registered
	if isPhone || s.hasLapsed(c) {
		current.Pass, current.IsListed = auth.AssumedPass(false, bearer), false
	}
	if issuer.Verdict(current) < auth.AskBackend {
		g, err = issuer.Grant(registered)
		return g, false, err
	}
	g, err = issuer.Resolve(ctx, current, authority.Question{From: hooks.Caller{Transport: "webpush"}})
	return g, true, err
}

// hasLapsed reports whether c names the key, and has expired or lost its signing key.
func (s *Service) hasLapsed(c *credential) bool {
	return !c.Expires.IsZero() && !time.Now().Before(c.Expires) || c.SigningKey != 0 && !s.cfg.Authority.JWT.HasSigningKey(c.SigningKey)
}

// checkCredential returns an error that wraps message.ErrToken if c is revoked.
func (s *Service) checkCredential(ctx context.Context, key string, c *credential) error {
	if c.User != "" && s.cfg.Authority.IsBanned(c.User, c.IssuedAt) {
		return auth.ErrRevoked
	}
	if c.TokenHash != nil {
		return s.checkRegisteredToken(ctx, key, c.TokenHash)
	}
	return nil
}

var errTokenGone = fmt.Errorf("%w: it was revoked or has expired", message.ErrToken)

// checkRegisteredToken returns an error unless the token with the given hash is still valid for
// key. It does not renew the token, because the client is not using it.
func (s *Service) checkRegisteredToken(ctx context.Context, key string, hash []byte) error {
	if len(hash) != 32 {
		return errTokenGone
	}
	_, expires, found, err := s.cfg.Store.Token(ctx, key, [32]byte(hash))
	if err == nil && (!found || !time.Now().Before(expires)) {
		return errTokenGone
	}
	return err
}
