package clients

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// Guard admits the clients that send their credential together with a key: those of the subscriber
// protocol, of Server-Sent Events, of JSON lines, of Redis, and of single HTTP requests. It finds
// out who a client is, lets auth.Access decide, and asks the backend where that is needed.
//
//	token ─> Authorize ──────────┐
//	no token ─> connect hook ────┴─> auth.Access.Decide ─┬─ allowed or refused
//	                                                     └─ subscribe hook
//
// Each key is judged by the credential that was sent for it. A token for one key names the user of
// the connection, but opens no other key.
//
// All fields are required, and must not change once the Guard is in use. It is safe for concurrent
// use.
type Guard struct {
	Access func() *auth.Access // returns the current access decisions
	Tokens *auth.Tokens        // must also accept the tokens that the field JWT verifies
	JWT    *auth.JWT
	Hooks  *hooks.Client
	Log    *slog.Logger
}

// Decide decides whether a client may perform an action on key. Here and in the rest of the
// package, a pass is the result of verifying the client's token.
func (g *Guard) Decide(action auth.Action, key string, pass message.VerifiedToken) auth.Verdict {
	return g.Access().Decide(auth.Request{Action: action, Key: key, User: pass.User(), Proof: pass.Proof()})
}

// NeedsTokens reports whether clients need a token for the keys that no namespace covers.
func (g *Guard) NeedsTokens() bool { return !g.Access().OpenByDefault }

// IsDefault reports whether the node's default decides who may read key, because no namespace does.
func (g *Guard) IsDefault(key string) bool { return g.Access().IsDefault(key) }

// IsConnectionToken reports whether JWTs are enabled and token looks like a JWT that names no key.
// It does not verify the token.
func (g *Guard) IsConnectionToken(token string) bool {
	claims, isJWT := g.peekClaims(token)
	return isJWT && claims.Key == ""
}

// peekClaims returns the claims of a JWT without checking its signature.
func (g *Guard) peekClaims(token string) (claims auth.Subscription, isJWT bool) {
	if token == "" || !g.JWT.Enabled() {
		return claims, false
	}
	return g.JWT.Peek(token)
}

// ChecksToken reports whether Authorize would verify token for key. If not, Authorize returns the
// zero value and no error.
func (g *Guard) ChecksToken(key, token string) bool {
	a := g.Access()
	switch {
	case !a.IsDefault(key):
		return token != ""
	case !a.OpenByDefault:
		return true
	}
	// The key needs no token. So a token is only worth verifying if it could identify a user.
	return token != "" && (auth.IsUserToken(token) || g.JWT.Enabled() && auth.LooksLikeJWT(token))
}

// Authorize checks the token that a client has sent for key. It may block. If key is empty, the
// token must be a connection token. Authorize returns the same errors as auth.Tokens.Admit.
//
// Success does not mean that the client may use the key: pass the result to Decide. If the token
// does not apply to the key, but the client may get access without a token, Authorize returns the
// zero value and no error.
func (g *Guard) Authorize(ctx context.Context, key, token string) (message.VerifiedToken, error) {
	if key == "" {
		return g.identify(ctx, token)
	}
	if !g.ChecksToken(key, token) {
		return message.VerifiedToken{}, nil
	}
	a := g.Access()
	if a.ChecksTokens {
		// The token is bound to a Centrifuge connection, whose tokens AuthorizeSecret checks.
		if claims, _ := g.peekClaims(token); claims.Key != "" && claims.Client != "" {
			return message.VerifiedToken{}, auth.ErrOtherClient
		}
	}
	if a.OpenByDefault && a.IsDefault(key) {
		return g.identifyIfPossible(ctx, key, token)
	}
	if !a.IsDefault(key) && g.IsConnectionToken(token) {
		return g.identify(ctx, token)
	}
	pass, err := g.Tokens.Admit(ctx, key, token)
	if isForeign(err) && g.Decide(auth.Subscribe, key, message.VerifiedToken{}) >= auth.AskBackend {
		// Ignore the token, because the client may get access without it. A client may send one
		// token for several keys, or a token that only the backend knows.
		return message.VerifiedToken{}, nil
	}
	return pass, err
}

// isForeign reports whether err means that a token does not belong to the key. It returns false for
// an expired, revoked or forged token.
func isForeign(err error) bool {
	return err == message.ErrToken || errors.Is(err, message.ErrUnknownKey) || errors.Is(err, auth.ErrOtherKey)
}

// identify checks a connection token.
func (g *Guard) identify(ctx context.Context, token string) (message.VerifiedToken, error) {
	c, err := g.JWT.Connection(ctx, token)
	if err != nil {
		return message.VerifiedToken{}, err
	}
	return g.JWT.IdentityPass(&c), nil
}

// identifyIfPossible checks a token for a key that needs none, because of the setting auth = none.
// Clients of such keys have always been free to send any token. So an invalid token is not an
// error, unless it is revoked, and the client stays anonymous.
func (g *Guard) identifyIfPossible(ctx context.Context, key, token string) (pass message.VerifiedToken, err error) {
	switch {
	case auth.IsUserToken(token):
		pass, err = g.Tokens.Admit(ctx, key, token)
	case g.IsConnectionToken(token):
		pass, err = g.identify(ctx, token)
	default:
		// Keep only what the token says about the client. The key needs no token, so the
		// subscription must not end when the token expires.
		pass, err = g.JWT.Admit(ctx, key, token)
		pass = message.VerifiedToken{Bearer: pass.Bearer}
	}
	if err != nil && !errors.Is(err, auth.ErrRevoked) {
		g.Log.Debug("token ignored, because the key is open", "key", key, "err", err)
		return message.VerifiedToken{}, nil
	}
	return pass, err
}

// AuthorizeSecret checks the token with which a client of the Service subscribes to key. It accepts
// JWTs and registered tokens. With auth = none, it accepts a registered token only if that token
// names a user, or if auth.Access.AcceptsRegistered is true for key.
//
// If the key's namespace has a sub_refresh hook of its own, the pass of a JWT does not expire. The
// Service asks that hook instead.
func (g *Guard) AuthorizeSecret(ctx context.Context, key, token string) (pass message.VerifiedToken, err error) {
	a := g.Access()
	if a.AcceptsRegistered(key) || auth.IsUserToken(token) {
		pass, err = g.Tokens.Admit(ctx, key, token)
	} else {
		pass, err = g.JWT.Admit(ctx, key, token)
	}
	if a.Namespaces.For(key).Hooks.SubRefresh != "" && auth.IsExpiringJWT(pass) {
		pass.RecheckIn = 0
	}
	return pass, err
}

// MayResume reports whether the client c, which has sent token for key, may read the stored
// messages that it has missed.
func (g *Guard) MayResume(key, token string, c auth.Admitted) bool {
	a := g.Access()
	if a.Namespaces.For(key).Resume == namespace.ResumeDefault {
		return true
	}
	if c.Pass.Proof() == message.TokenProof {
		claims, _ := g.peekClaims(token)
		c.ForceRecovery = claims.Override.ForceRecovery
	}
	// Only Centrifuge clients can get the right to resume from an override.
	if c.ForceRecovery != nil && *c.ForceRecovery {
		c.ForceRecovery = nil
	}
	r := auth.Request{Key: key, User: c.Pass.User(), Proof: c.Pass.Proof()}
	// A key that the client could not subscribe to by itself counts as the server's subscription.
	return a.MayResume(r, !c.IsListed || g.Allows(key, c.Pass), c.ForceRecovery)
}

// AskSubscribe asks the subscribe hook whether a client may read key. It blocks, and returns the
// errors of hooks.Client.Subscribe. The parameter "identity" is the result of checking token. If
// that result does not identify the client, the token is sent to the backend.
func (g *Guard) AskSubscribe(ctx context.Context, from hooks.Caller, key, token string, identity message.VerifiedToken) (message.VerifiedToken, auth.Options, error) {
	if b := identity.Bearer; b != nil {
		from.User, from.Meta, token = b.User, b.Meta, ""
	}
	answer, err := g.Hooks.Subscribe(ctx, from, hooks.SubscribeRequest{Key: key, Token: token})
	if err == nil && hasPassed(answer.Expires) {
		err = auth.ErrExpired
	}
	if err != nil {
		return message.VerifiedToken{}, auth.Options{}, err
	}
	return g.JWT.BackendPass(identity, answer.Expires), answer.Options, nil
}

// hasPassed reports whether t is a time in the past. The zero time means never.
func hasPassed(t time.Time) bool { return !t.IsZero() && !t.After(time.Now()) }
