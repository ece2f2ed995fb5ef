package auth

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"gopush/internal/message"
)

// Connection describes a client according to its connection token.
type Connection struct {
	User     string    // empty for an anonymous client
	Expires  time.Time // deadline for the client to send a new token; zero if there is none
	Channels []string  // keys that the server subscribes the client to, each once
	// single-line JSON that other clients may see about this client, or nil
	Info   json.RawMessage
	Signer message.Signer // identifies the signing key, issuer and audience of the token

	IssuedAt int64              // in Unix seconds; 0 if the token does not say
	Meta     json.RawMessage    // single-line JSON that only the backend's hooks see, or nil
	Subs     map[string]Options // the options of those keys in Channels that have any
}

// Identity returns the identity of the client.
func (c *Connection) Identity() message.Identity {
	identity := message.Identity{User: c.User, Info: string(c.Info)}
	if c.User != "" {
		identity.IssuedAt = c.IssuedAt
	}
	return identity
}

// Connection checks a connection token. If the token is invalid, the error wraps message.ErrToken
// and one of the causes, such as ErrExpired. After any other error the client may try again.
// Connection may block for some seconds while it fetches keys.
//
// If only the time in the claim exp or expire_at has passed, the result still describes the token.
// With any other error, the result is the zero value.
func (j *JWT) Connection(ctx context.Context, token string) (Connection, error) {
	c, signer, err := j.verify(ctx, j.main, token)
	if err != nil {
		return Connection{}, err
	}
	if c.Channel != "" {
		return Connection{}, withDetail(ErrKind, "it has the claim channel, so it is a subscription token and cannot connect")
	}

	connection := Connection{
		User:     string(c.Subject),
		Channels: c.channels(),
		Signer:   signer,
		IssuedAt: int64(c.IssuedAt),
		Meta:     message.CompactOptional(c.Meta),
		Subs:     c.options(),
	}
	for _, key := range connection.Channels {
		if err := message.CheckKey(key, message.MaxKeyBytes); err != nil {
			return Connection{}, withDetail(ErrMalformed, "claim channels or subs: %v", err)
		}
	}
	if connection.Info, err = c.info(); err != nil {
		return Connection{}, err
	}
	if connection.Expires, err = c.expires(j.now()); err != nil {
		return connection, err
	}
	if connection.User == "" && j.main.settings.Load().requiresUser {
		return Connection{}, ErrNoUser
	}

	j.noteAccepted(connection.User, connection.IssuedAt, c.lifetime(j.now()))
	return connection, nil
}

// Subscription is the content of a subscription token, which allows User to subscribe to Key.
type Subscription struct {
	User    string // empty for an anonymous client
	Key     string
	Expires time.Time       // when the subscription ends without a new token; zero means never
	Info    json.RawMessage // single-line JSON that other clients may see about this client, or nil
	Signer  message.Signer  // identifies the signing key, issuer and audience of the token

	IssuedAt int64 // in Unix seconds; 0 if the token does not say
	Override Override
	Allow    Allow
	Client   string // the claim client; only JWT.Peek sets it
}

// Subscription checks a subscription token. It returns the same errors as Connection. The caller
// must compare User and Key with the client's user and the requested key.
func (j *JWT) Subscription(ctx context.Context, token string) (Subscription, error) {
	c, signer, err := j.verify(ctx, j.forSubscriptions(), token)
	if err != nil {
		return Subscription{}, err
	}

	s := Subscription{
		User:     string(c.Subject),
		Key:      string(c.Channel),
		Signer:   signer,
		IssuedAt: int64(c.IssuedAt),
		Override: c.Override,
		Allow:    c.Allow,
	}
	if s.Key == "" {
		return Subscription{}, withDetail(ErrKind, "it has no claim channel, so it is a connection token and cannot subscribe")
	}
	if err := message.CheckKey(s.Key, message.MaxKeyBytes); err != nil {
		return Subscription{}, withDetail(ErrMalformed, "claim channel: %v", err)
	}
	if s.Info, err = c.info(); err != nil {
		return Subscription{}, err
	}
	if s.Expires, err = c.expires(j.now()); err != nil {
		return s, err
	}

	j.noteAccepted(s.User, s.IssuedAt, c.lifetime(j.now()))
	return s, nil
}

// Peek returns the content of a subscription token without verifying its signature. ok is false if
// the token cannot be parsed. The caller may refuse a client based on the result, but must check
// the token with Subscription or Admit before it accepts the client.
func (j *JWT) Peek(token string) (s Subscription, ok bool) {
	t, err := parseJWS(token)
	if err != nil {
		return s, false
	}
	c, err := parseClaims(t.payload, j.forSubscriptions().settings.Load().userClaim)
	if err != nil {
		return s, false
	}
	s.User = string(c.Subject)
	s.Key = string(c.Channel)
	s.Client = string(c.Client)
	s.Override = c.Override
	s.Allow = c.Allow
	s.Info, _ = c.info()
	s.Expires, _ = c.expires(j.now())
	return s, true
}

// IsQuick reports whether checking token takes only microseconds and cannot block. That is true for
// a short token that is signed with a shared secret.
func (j *JWT) IsQuick(token string) bool {
	const maxQuickBytes = 2 << 10
	if len(token) > maxQuickBytes {
		return false
	}
	if header, _, _ := strings.Cut(token, "."); isPlainHS256(header) {
		return true
	}
	t, err := parseJWS(token)
	return err != nil || t.isSymmetric() // A malformed token is refused quickly.
}

// forSubscriptions returns the verifier of subscription tokens.
func (j *JWT) forSubscriptions() *verifier {
	if j.separate.settings.Load().hasKeys() {
		return j.separate
	}
	return j.main
}

// verify makes the checks that connection tokens and subscription tokens have in common: those of
// the verifier v, and those of the token's user. It does not check the expiry.
func (j *JWT) verify(ctx context.Context, v *verifier, token string) (*claims, message.Signer, error) {
	c, signer, err := v.verify(ctx, token)
	if err != nil {
		return nil, 0, err
	}

	user := string(c.Subject)
	if j.isAppUser(user) {
		return nil, 0, ErrAppUser
	}
	if j.isRevoked(user, int64(c.IssuedAt)) {
		return nil, 0, userError{ErrRevoked, user}
	}
	return c, signer, nil
}
