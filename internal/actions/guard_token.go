package actions

import (
	"context"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

// A sentToken is a token in one request. It remembers the work that does not depend on the key,
// because a page sends one long token for all its keys. It is not safe for concurrent use.
type sentToken struct {
	text   string
	isJWT  bool
	claims auth.Subscription // not verified

	connection *auth.Connection // nil until Guard.verifyConnection has run
	err        error            // the error of that verification
}

// readToken parses a token without verifying it.
func (g *Guard) readToken(text string) *sentToken {
	claims, isJWT := g.peekClaims(text)
	return &sentToken{text: text, isJWT: isJWT, claims: claims}
}

// isConnectionToken reports whether t looks like a JWT that names no key.
func (t *sentToken) isConnectionToken() bool { return t.isJWT && t.claims.Key == "" }

// verifyConnection returns the result of auth.JWT.Connection for t. Only the first call may block.
func (g *Guard) verifyConnection(ctx context.Context, t *sentToken) (*auth.Connection, error) {
	if t.connection == nil {
		connection, err := g.JWT.Connection(ctx, t.text)
		t.connection, t.err = &connection, err
	}
	return t.connection, t.err
}

// identify checks a connection token.
func (g *Guard) identify(ctx context.Context, t *sentToken) (message.Credential, error) {
	c, err := g.verifyConnection(ctx, t)
	if err != nil {
		return message.Credential{}, err
	}
	return g.JWT.ConnectionCredential(c), nil
}
