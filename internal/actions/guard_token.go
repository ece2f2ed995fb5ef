package actions

import (
	"context"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

// A sentToken is a token in one request. It remembers the work that does not depend on the key,
// because a page sends one long token for all its keys. It is not safe for concurrent use.
type sentToken struct {
	auth.Sent
	isJWT  bool
	claims auth.Subscription // not verified

	connection *auth.Connection   // nil until Guard.verifyConnection has run
	credential message.Credential // the credential for that connection
	err        error              // the error of that verification
}

// readToken parses a token without verifying it.
func (g *Guard) readToken(text string) *sentToken {
	claims, isJWT := g.peekClaims(text)
	return &sentToken{Text: text, isJWT: isJWT, claims: claims}
}

// isConnectionToken reports whether t looks like a JWT that names no key.
func (t *sentToken) isConnectionToken() bool { return t.isJWT && t.claims.Key == "" }

// isCostly reports whether checking t for each key anew would repeat a noticeable amount of work.
// Other tokens can only be registered ones, whose checks had better read the store concurrently.
func (t *sentToken) isCostly() bool {
	return t.isJWT || len(t.Text) > auth.MaxTokenBytes && !auth.IsUserToken(t.Text)
}

// verifyConnection returns the result of auth.JWT.Connection for t. Only the first call may block.
func (g *Guard) verifyConnection(ctx context.Context, t *sentToken) (*auth.Connection, error) {
	if t.connection == nil {
		connection, err := g.JWT.Connection(ctx, t.Text)
		t.connection, t.err = &connection, err
		t.credential = g.JWT.ConnectionCredential(t.connection)
	}
	return t.connection, t.err
}

// identify checks a connection token.
func (g *Guard) identify(ctx context.Context, t *sentToken) (message.Credential, error) {
	if _, err := g.verifyConnection(ctx, t); err != nil {
		return message.Credential{}, err
	}
	return t.credential, nil
}
