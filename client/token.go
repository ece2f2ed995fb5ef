package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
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
	input := map[string]int64{}
	if lifetime != 0 {
		input["lifetime"] = int64((lifetime + time.Second - 1) / time.Second)
	}
	var token Token
	if err := p.callTokens(ctx, http.MethodPost, key, input, &token); err != nil {
		return Token{}, fmt.Errorf("create a token for %q: %w", key, err)
	}
	return token, nil
}

// Revocation is the result of a revocation.
type Revocation struct {
	Revoked int `json:"revoked"` // number of tokens that were valid before
	Closed  int `json:"closed"`  // number of connections that were closed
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

func (p *Publisher) revoke(ctx context.Context, key string, which any) (done Revocation, err error) {
	if err := p.callTokens(ctx, http.MethodDelete, key, which, &done); err != nil {
		return Revocation{}, fmt.Errorf("revoke tokens of %q: %w", key, err)
	}
	return done, nil
}

// callTokens sends a request to the token endpoint of key. The parameter "input", unless it is nil,
// is sent as the JSON body, and the answer is decoded into the parameter "response". All token
// requests can be retried safely.
func (p *Publisher) callTokens(ctx context.Context, method, key string, input, response any) error {
	if err := message.CheckKey(key, message.MaxKeyBytes); err != nil {
		return err
	}
	var body []byte
	if input != nil {
		var err error
		if body, err = json.Marshal(input); err != nil {
			return err
		}
	}
	return p.send(ctx, p.retryFor >= 0, func(ctx context.Context, base *url.URL) error {
		u := withKey(base.JoinPath("v1/keys"), key)
		u.RawPath, u.Path = u.RawPath+"/tokens", u.Path+"/tokens"
		return p.call(ctx, request{method: method, url: u, contentType: "application/json", body: body}, response)
	})
}
