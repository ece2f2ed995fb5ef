package auth

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"gopush/internal/message"
)

// JWTs are not kept in any store. For a JWT, the Hash field of message.VerifiedToken therefore
// carries the information that the node needs later, at these byte offsets:
//
//	0        4        8          16         32
//	│ digest │ signer │ expires  │ checksum │
//
// The digest is the start of the token's SHA-256 hash. The first 8 bytes of the field are the
// token's tag, which every subscription keeps anyway, so finding the subscriptions of a withdrawn
// signer costs no memory. The expiry is in Unix seconds. The checksum is a hash of the first 16
// bytes, and distinguishes a JWT from a registered token. For a token that never expires, the field
// is the token's SHA-256 hash with only the signer written into it.
//
// The passes for identities and for the answers of hooks have the same layout. Their message.Proof
// takes the place of the digest.

const (
	passSignerOffset  = 4
	passExpiresOffset = 8
	passSealOffset    = 16
)

// Admit checks that token is a valid subscription token for key. It returns the same errors as
// Connection. It does not check the token's user; the protocol may do that.
func (j *JWT) Admit(ctx context.Context, key, token string) (message.VerifiedToken, error) {
	switch {
	case token == "":
		return message.VerifiedToken{}, message.ErrToken
	case !j.Enabled():
		return message.VerifiedToken{}, withDetail(ErrNoKey, "jwt.hmac_secret, jwt.public_key and jwt.jwks_url are not set")
	}
	s, err := j.Subscription(ctx, token)
	switch {
	case err != nil:
		return message.VerifiedToken{}, err
	case s.Key != key:
		return message.VerifiedToken{}, withDetail(ErrOtherKey, "its claim channel is %q", s.Key)
	}
	hash := sha256.Sum256([]byte(token))
	binary.BigEndian.PutUint32(hash[passSignerOffset:], uint32(s.Signer))
	pass := jwtPass(hash, s.Expires, j.now())
	if s.User != "" || s.Info != nil {
		pass.Bearer = &message.Bearer{Identity: message.Identity{User: s.User, IssuedAt: s.IssuedAt}, KeyInfo: string(s.Info)}
	}
	return pass, nil
}

// OnlyBearer reduces a result of JWT.Admit to what it says about the client. The new pass opens no
// key and does not expire, but Confirm refuses it when its signing key is withdrawn.
func OnlyBearer(pass message.VerifiedToken) message.VerifiedToken {
	if pass.Bearer == nil {
		return message.VerifiedToken{}
	}
	bearer := *pass.Bearer
	bearer.Signer = uint32(pass.Tag())
	return message.VerifiedToken{Bearer: &bearer}
}

// IdentityPass returns the pass of a client that is known from a connection token or from the
// connect hook. The pass opens no key by itself, and ends when c does.
func (j *JWT) IdentityPass(c *Connection) message.VerifiedToken {
	var hash [sha256.Size]byte
	message.IdentityProof.Mark(&hash)
	return j.connectionPass(hash, c)
}

// IdentityPassFor is like IdentityPass, but the pass also says whether c lists key. It must not be
// used for another key.
func (j *JWT) IdentityPassFor(c *Connection, key string) message.VerifiedToken {
	if !slices.Contains(c.Channels, key) {
		return j.IdentityPass(c)
	}

	var hash [sha256.Size]byte
	message.MarkListed(&hash)
	return j.connectionPass(hash, c)
}

// connectionPass completes the pass for c, whose hash is already marked.
func (j *JWT) connectionPass(hash [sha256.Size]byte, c *Connection) message.VerifiedToken {
	binary.BigEndian.PutUint32(hash[passSignerOffset:], uint32(c.Signer))
	pass := jwtPass(hash, c.Expires, j.now())
	pass.Bearer = &message.Bearer{Identity: c.Identity(), Meta: string(c.Meta)}
	return pass
}

// BackendPass returns the pass for a subscription that the subscribe hook has allowed until the
// given time, or without a limit if that time is zero. The parameter "identity" is the result of
// IdentityPass or the zero value. The new pass ends no later than that one.
func (j *JWT) BackendPass(identity message.VerifiedToken, expires time.Time) message.VerifiedToken {
	if end, ok := jwtExpiry(identity); ok && (expires.IsZero() || end.Before(expires)) {
		expires = end
	}
	var hash [sha256.Size]byte
	copy(hash[:passExpiresOffset], identity.Hash[:])
	if identity.Tag() == 0 {
		binary.BigEndian.PutUint32(hash[passSignerOffset:], noCredential)
	}
	message.BackendProof.Mark(&hash)
	pass := jwtPass(hash, expires, j.now())
	pass.Bearer = identity.Bearer
	return pass
}

// noCredential takes the place of the signer if the subscribe hook has admitted a client that has
// no other pass.
const noCredential = 0xffffffff

// IsOnlyAnAnswer reports whether pass is a result of BackendPass for a client without an identity.
func IsOnlyAnAnswer(pass message.VerifiedToken) bool {
	return pass.Proof() == message.BackendProof && uint32(pass.Tag()) == noCredential
}

// IsWithdrawn reports whether tag identifies a JWT that Admit accepted and whose signer is no
// longer trusted. It does not block. The tags of tokens that are not JWTs are random, so one in
// four billion of them matches a given withdrawn signer by chance. The client with that token then
// has to subscribe again.
func (j *JWT) IsWithdrawn(tag uint64) bool {
	signer := Signer(uint32(tag))
	return j.signersOf(signer).isWithdrawn(signer)
}

// jwtPass returns the VerifiedToken for a JWT with the given digest and expiry. The zero time means
// that the token never expires.
func jwtPass(digest [sha256.Size]byte, expires, now time.Time) message.VerifiedToken {
	if expires.IsZero() {
		return message.VerifiedToken{Hash: digest}
	}
	binary.BigEndian.PutUint64(digest[passExpiresOffset:], uint64(expires.Unix()))
	checksum := sha256.Sum256(digest[:passSealOffset])
	copy(digest[passSealOffset:], checksum[:])
	return message.VerifiedToken{Hash: digest, RecheckIn: min(max(expires.Sub(now), 1), MaxLifetime)}
}

// Confirm checks again a pass that is based on a JWT or on the answer of a hook, and updates the
// time until its next check. It fails with ErrExpired or ErrWithdrawn. It does not block, so it
// returns the pass of a registered token unchanged.
func (j *JWT) Confirm(pass message.VerifiedToken) (message.VerifiedToken, error) {
	if b := pass.Bearer; b != nil && b.Signer != 0 && !j.Trusts(Signer(b.Signer)) {
		return message.VerifiedToken{}, ErrWithdrawn
	}
	if pass.Tag() == 0 {
		return pass, nil
	}
	if expires, ok := jwtExpiry(pass); ok {
		left := expires.Sub(j.now())
		if left <= 0 {
			return message.VerifiedToken{}, ErrExpired
		}
		pass.RecheckIn = min(pass.RecheckIn, left)
	}
	if j.IsWithdrawn(pass.Tag()) {
		return message.VerifiedToken{}, ErrWithdrawn
	}
	return pass, nil
}

// Extend is like Confirm, for a subscription that has kept only the hash of an expiring JWT.
func (j *JWT) Extend(_ context.Context, _ string, pass message.VerifiedToken, _ time.Duration) (message.VerifiedToken, error) {
	if !IsExpiringJWT(pass) {
		return message.VerifiedToken{}, message.ErrToken
	}
	return j.Confirm(message.VerifiedToken{Hash: pass.Hash, RecheckIn: MaxLifetime})
}

// AssumedPass returns a pass without verifying anything. It counts as a token for the key if
// isForKey is true, and otherwise as a connection token. It is for a caller that has verified the
// real credential earlier, or wants to know what a valid one would allow.
func AssumedPass(isForKey bool, bearer *message.Bearer) message.VerifiedToken {
	pass := message.VerifiedToken{Hash: [sha256.Size]byte{1}, Bearer: bearer}
	if !isForKey {
		message.IdentityProof.Mark(&pass.Hash)
	}
	return pass
}

// IsExpiringJWT reports whether pass belongs to a JWT that has an expiry.
func IsExpiringJWT(pass message.VerifiedToken) bool {
	_, ok := jwtExpiry(pass)
	return ok
}

// jwtExpiry returns when a verified token expires. ok is false if the token is not a JWT or never
// expires.
func jwtExpiry(pass message.VerifiedToken) (expires time.Time, ok bool) {
	checksum := sha256.Sum256(pass.Hash[:passSealOffset])
	if [passSealOffset]byte(checksum[:]) != [passSealOffset]byte(pass.Hash[passSealOffset:]) {
		return time.Time{}, false
	}
	return time.Unix(int64(binary.BigEndian.Uint64(pass.Hash[passExpiresOffset:])), 0), true
}

// AcceptJWTs makes t accept the subscription tokens that j verifies, in addition to registered
// tokens. It must be called before t is used. Revoke does not apply to JWTs.
func (t *Tokens) AcceptJWTs(j *JWT) { t.jwt = j }

// admitJWT checks a token that looks like a JWT. If the token is not a valid JWT, admitJWT also
// looks it up in the store, because operators can register any text as a token.
func (t *Tokens) admitJWT(ctx context.Context, key, token string) (message.VerifiedToken, error) {
	pass, err := t.jwt.Admit(ctx, key, token)
	if err == nil || len(token) > MaxTokenBytes {
		return pass, err
	}
	registered, other := t.admitRegistered(ctx, key, token)
	isUnknown := errors.Is(other, message.ErrToken) && !errors.Is(other, ErrExpired) || errors.Is(other, message.ErrUnknownKey)
	if _, isJWT := t.jwt.Peek(token); isUnknown && (isJWT || t.jwt.Enabled()) {
		// The JWT check explains the refusal better than the store does.
		return message.VerifiedToken{}, err
	}
	return registered, other
}

// IsRegistered reports whether pass comes from a token that is registered in the store, and not
// from a JWT or a hook.
func IsRegistered(pass message.VerifiedToken) bool {
	// A RecheckIn of 0 means a JWT: only a JWT is never checked again.
	if pass.Proof() != message.TokenProof || pass.RecheckIn == 0 {
		return false
	}
	_, isJWT := jwtExpiry(pass)
	return !isJWT
}
