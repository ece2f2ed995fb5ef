package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/message"
)

// Token allows clients to subscribe to one key; see Config.Token. Servers with auth = token require
// it.
type Token struct {
	Text string `json:"token"`
	// Expires is when the token expires unless a client uses it. Each use restarts its lifetime.
	Expires time.Time `json:"expires"`
}

// CreateToken creates a token for key. Your backend sends the token to the client that may
// subscribe to the key. The token expires when no client has used it for the given lifetime, which
// is rounded up to whole seconds. Zero means the server's default, 30 days. If the server has auth
// = none, the error is an *Error with CodeNoTokens.
func (p *Publisher) CreateToken(ctx context.Context, key string, lifetime time.Duration) (Token, error) {
	return p.createToken(ctx, key, object{}, lifetime)
}

// CreateUserToken is like CreateToken, but the connections that use the token belong to user. It
// also works if the server has auth = none. The text of the token contains the user's ID. The
// server refuses a lifetime above its setting revocations_keep, and shortens the default to that
// setting.
func (p *Publisher) CreateUserToken(ctx context.Context, key, user string, lifetime time.Duration) (Token, error) {
	if err := message.CheckUser(user); err != nil {
		return Token{}, fmt.Errorf("create a token for %q: %w", key, err)
	}
	return p.createToken(ctx, key, object{"user": user}, lifetime)
}

// RegisterToken is like CreateToken, but the caller chooses the text of the token.
func (p *Publisher) RegisterToken(ctx context.Context, key, token string, lifetime time.Duration) (Token, error) {
	return p.createToken(ctx, key, object{"token": token}, lifetime)
}

func (p *Publisher) createToken(ctx context.Context, key string, body object, lifetime time.Duration) (Token, error) {
	if lifetime != 0 {
		body["lifetime"] = int64((lifetime + time.Second - 1) / time.Second)
	}
	return p.do[Token](ctx, newOperation("create a token for", "POST /v1/keys/{key}/tokens", key).withBody(body))
}

// Revocation is the result of a revocation.
type Revocation struct {
	Revoked int `json:"revoked"` // number of tokens that were valid before
	Closed  int `json:"closed"`  // number of connections that were closed
	// Incomplete means that some servers did not answer, so their connections may still be open.
	Incomplete bool `json:"incomplete,omitempty"`
}

// RevokeToken revokes a token of key and closes the connections that use it.
func (p *Publisher) RevokeToken(ctx context.Context, key, token string) (Revocation, error) {
	if token == "" {
		return Revocation{}, errors.New("revoke a token: it is empty")
	}
	return p.revoke(ctx, key, map[string]string{"token": token})
}

// RevokeTokens revokes all tokens of key and closes all of its connections.
func (p *Publisher) RevokeTokens(ctx context.Context, key string) (Revocation, error) {
	return p.revoke(ctx, key, nil)
}

func (p *Publisher) revoke(ctx context.Context, key string, which any) (Revocation, error) {
	done, err := p.do[struct {
		Revocation
		Missing []string
	}](ctx, newOperation("revoke tokens of", "DELETE /v1/keys/{key}/tokens", key).withBody(which))
	done.Incomplete = len(done.Missing) > 0
	return done.Revocation, err
}
