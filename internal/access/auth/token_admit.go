package auth

import (
	"context"
	"errors"
	"fmt"

	"gopush/internal/message"
)

// A token is either a JWT, which its signature proves, or a registered token, whose hash the store
// keeps for one key. The text of a registered token may name a user, its bearer (usertoken.go). The
// rules for users, such as their revocation, then apply to it. t.jwt has those rules for both
// kinds.

// Check is like Admit, but for a single request. It returns the token's tag, a short identifier
// that is taken from the token's hash.
func (t *Tokens) Check(ctx context.Context, key, token string) (tag uint64, err error) {
	credential, err := t.Admit(ctx, key, token)
	return credential.Tag(), err
}

// Admit checks that token is valid for key, and renews the token. It fails with
// message.ErrUnknownKey if key has no tokens at all, with message.ErrToken if the token is empty,
// wrong, expired or revoked, and with the store's error if the store fails. A valid token is
// accepted even if it cannot be renewed; RenewErrors counts these cases.
//
// A Tokens from NewSharedTokens may accept a token for up to CacheTime after another node revoked
// it, unless Forget is called. Refusals always come from the store, never from the cache. A
// connection stays open for as long as Extend allows, unless it is kicked.
func (t *Tokens) Admit(ctx context.Context, key, token string) (message.Credential, error) {
	return t.AdmitSent(ctx, key, &Sent{Text: token})
}

// AdmitSent is like Admit, for a token that may also be checked for other keys.
func (t *Tokens) AdmitSent(ctx context.Context, key string, token *Sent) (message.Credential, error) {
	if t.jwt != nil && token.looksLikeJWT() {
		return t.admitJWT(ctx, key, token)
	}
	return t.admitRegistered(ctx, key, token.Text)
}

// admitJWT checks a token that looks like a JWT. If the token is not a valid JWT, admitJWT also
// looks it up in the store, because operators can register any text as a token.
func (t *Tokens) admitJWT(ctx context.Context, key string, token *Sent) (message.Credential, error) {
	credential, jwtErr := t.jwt.AdmitSent(ctx, key, token)
	canBeRegistered := len(token.Text) <= MaxTokenBytes
	if jwtErr == nil || !canBeRegistered {
		return credential, jwtErr
	}

	registered, storeErr := t.admitRegistered(ctx, key, token.Text)
	if !isNotRegistered(storeErr) {
		return registered, storeErr
	}

	// Both checks refuse the token. If it was probably meant as a JWT, that check explains why.
	if _, isWellFormed := t.jwt.Peek(token.Text); isWellFormed || t.jwt.Enabled() {
		return message.Credential{}, jwtErr
	}
	return message.Credential{}, storeErr
}

// isNotRegistered reports whether the error of admitRegistered says that the store does not have
// the token. An expired token is registered.
func isNotRegistered(err error) bool {
	isWrong := errors.Is(err, message.ErrToken) && !errors.Is(err, ErrExpired)
	return isWrong || errors.Is(err, message.ErrUnknownKey)
}

// admitRegistered checks a registered token, and adds the user that it names to the result. It
// works without AcceptJWTs, because the methods of t.jwt that it calls accept nil.
func (t *Tokens) admitRegistered(ctx context.Context, key, token string) (message.Credential, error) {
	bearer := bearerOf(token)
	if bearer == nil && len(token) > MaxTokenBytes {
		return message.Credential{}, t.notFoundError(ctx, key) // Such a token is not worth hashing.
	}
	if bearer != nil && t.jwt.isAppUser(bearer.User) {
		return message.Credential{}, ErrAppUser
	}
	// This check precedes lookUp, so that attempts to use a revoked token do not renew it.
	if bearer != nil && t.jwt.isRevoked(bearer.User, bearer.IssuedAt) {
		return message.Credential{}, userError{ErrRevoked, bearer.User}
	}
	credential, err := t.lookUp(ctx, key, token)
	if err == nil && bearer != nil {
		credential.Bearer = bearer
		const noLifetime = 0 // what JWT.OnAccept promises for registered tokens
		t.jwt.noteAccepted(bearer.User, bearer.IssuedAt, noLifetime)
	}
	return credential, err
}

// lookUp checks a registered token in the cache or the store. It also renews the token if that is
// due, and adds it to the cache.
func (t *Tokens) lookUp(ctx context.Context, key, token string) (message.Credential, error) {
	hash := hashOf(key, token)
	now := t.now()
	revocations := t.cache.revocations.Load() // before the store is read; see cache.put
	if recheckIn, isCached := t.cache.lookup(key, hash, now); isCached {
		t.cachedChecks.Add(1)
		return message.Credential{Kind: message.RegisteredToken, Hash: hash, RecheckIn: recheckIn}, nil
	}

	lifetime, expires, found, err := t.store.Token(ctx, key, hash)
	if err != nil {
		return message.Credential{}, fmt.Errorf("check a token of %q: %w", key, err)
	}
	if !found {
		return message.Credential{}, t.notFoundError(ctx, key)
	}
	span := lifespanUntil(expires, lifetime)
	if span.hasEnded(now) {
		return message.Credential{}, ErrExpired
	}

	// This use restarts the lifetime for the connection, even if the store fails to record that.
	outcome := upToDate
	if now.After(span.renewalDue()) {
		span = span.restartedAt(now)
		outcome = t.renew(ctx, key, hash, now)
	}

	switch outcome {
	case revokedMeanwhile:
		return message.Credential{}, message.ErrToken
	case notRenewed:
		// The token stays out of the cache, so that its next use tries to renew it again.
	case upToDate:
		t.cache.put(key, newCachedToken(hash, span, now), revocations, now)
	}
	return message.Credential{Kind: message.RegisteredToken, Hash: hash, RecheckIn: span.untilNextCheck(now)}, nil
}

// notFoundError returns the error for a token that is not stored: message.ErrToken if key has other
// tokens, and message.ErrUnknownKey if it has none.
func (t *Tokens) notFoundError(ctx context.Context, key string) error {
	switch has, err := t.store.HasTokens(ctx, key); {
	case err != nil:
		return fmt.Errorf("look for tokens of %q: %w", key, err)
	case has:
		return message.ErrToken
	}
	return message.ErrUnknownKey
}
