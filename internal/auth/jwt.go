package auth

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/message"
)

// ErrExpired is what a token fails with that was good and has expired: its client has to fetch a new one. It wraps message.ErrToken.
var ErrExpired = fmt.Errorf("%w: it has expired", message.ErrToken)

// clockSkew is how much earlier than its claim nbf a token is accepted: the backend's clock may be ahead.
const clockSkew = 30 * time.Second

// JWTConfig says which JWTs are good. At least one of the first three is set. Tokens with an HMAC need HMACSecret. Others need the key of
// JWKSURL that their header names by its kid, or PublicKey if they name none or there is no JWKSURL.
type JWTConfig struct {
	HMACSecret []byte // HS256, HS384, HS512
	PublicKey  []byte // PEM, an RSA key (RS256, RS384, RS512) or an ECDSA key (ES256, ES384 or ES512, as its curve demands)
	JWKSURL    string // RSA and ECDSA keys

	Audience, Issuer string // what the claims aud and iss must have; "": anything

	Now    func() time.Time // nil: time.Now
	Client *http.Client     // for JWKSURL; nil: one with the defaults. Redirects from HTTPS to HTTP are refused, and a fetch ends after 3 s
}

// JWT checks JSON Web Tokens with the claims that backends of Centrifuge clients use.
type JWT struct {
	now    func() time.Time
	parser *jwt.Parser
	keys   jwtKeys
}

// NewJWT returns what checks tokens by cfg. It fails if cfg has no key, or PublicKey is none. It does not fetch JWKSURL yet.
func NewJWT(cfg JWTConfig) (*JWT, error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	keys, err := newJWTKeys(cfg)
	if err != nil {
		return nil, err
	}
	options := []jwt.ParserOption{jwt.WithValidMethods(jwtMethods[:]), jwt.WithTimeFunc(cfg.Now), jwt.WithLeeway(clockSkew), jwt.WithIssuer(cfg.Issuer)}
	if cfg.Audience != "" {
		options = append(options, jwt.WithAudience(cfg.Audience))
	}
	return &JWT{now: cfg.Now, parser: jwt.NewParser(options...), keys: keys}, nil
}

// Enabled reports whether a secret, a public key or a key set is configured now. j may be nil.
func (j *JWT) Enabled() bool { return j != nil }

// A Signer identifies what verified a token: the key, and the audience and issuer that were
// required at that time. The zero value stands for no token.
type Signer uint32

// Trusts reports whether the tokens that s verified are still accepted. It does not block.
func (j *JWT) Trusts(s Signer) bool { return s != 0 && j.Enabled() }

// Connection is what a connection token says of a client.
type Connection struct {
	User     string          // "": anonymous
	Expires  time.Time       // when the client has to have sent a new token; zero: never
	Channels []string        // keys that the server subscribes the client to, each once
	Info     json.RawMessage // what other clients may know of this one, on one line; nil: nothing
	Signer   Signer          // what verified the token

	// Data has the member "data" of each entry of the claim subs, as compact JSON, by key.
	Data map[string]json.RawMessage
}

// Connection checks a connection token. It fails with ErrExpired, with another error that wraps message.ErrToken if the token is no good, and with
// none of these if the keys to check it with could not be fetched: then the client may try again. It may block for some seconds.
func (j *JWT) Connection(ctx context.Context, token string) (Connection, error) {
	c, err := j.verify(ctx, token)
	if err != nil {
		return Connection{}, err
	}
	if c.Channel != "" {
		return Connection{}, refuse("it has a channel, so it is a subscription token")
	}
	connection := Connection{User: c.Subject, Channels: c.channels(), Signer: 1, Data: c.data()}
	for _, key := range connection.Channels {
		if err := message.CheckKey(key, message.MaxKeyBytes); err != nil {
			return Connection{}, refuse("claim channels or subs: %v", err)
		}
	}
	if connection.Info, err = c.info(); err != nil {
		return Connection{}, err
	}
	connection.Expires, err = c.expires(j.now())
	return connection, err
}

// Subscription is what a subscription token says: that User may subscribe to Key.
type Subscription struct {
	User    string // "": anonymous
	Key     string
	Expires time.Time       // when the subscription ends without a new token; zero: never
	Info    json.RawMessage // as in Connection
}

// Subscription checks a subscription token. Its errors are those of Connection. The caller compares User and Key with what it knows.
func (j *JWT) Subscription(ctx context.Context, token string) (Subscription, error) {
	c, err := j.verify(ctx, token)
	if err != nil {
		return Subscription{}, err
	}
	if err := message.CheckKey(c.Channel, message.MaxKeyBytes); err != nil {
		return Subscription{}, refuse("claim channel: %v", err)
	}
	s := Subscription{User: c.Subject, Key: c.Channel}
	if s.Info, err = c.info(); err != nil {
		return Subscription{}, err
	}
	s.Expires, err = c.expires(j.now())
	return s, err
}

// Peek returns what a subscription token says, without a check of its signature; false: it cannot be read. The caller may
// refuse a client for that, and has Subscription or Admit check the token before it accepts one.
func (j *JWT) Peek(token string) (s Subscription, ok bool) {
	c := new(claims)
	if _, _, err := j.parser.ParseUnverified(token, c); err != nil {
		return s, false
	}
	s.User, s.Key = c.Subject, c.Channel
	s.Expires, _ = c.expires(j.now())
	return s, true
}

// verify returns the claims of a token that is good, but for what only one kind of token has, and may have expired.
func (j *JWT) verify(ctx context.Context, token string) (*claims, error) {
	c := new(claims)
	var noKey error
	_, err := j.parser.ParseWithClaims(token, c, func(t *jwt.Token) (key any, err error) {
		key, noKey = j.keys.find(ctx, t)
		return key, noKey
	})
	switch {
	case noKey != nil:
		return nil, noKey
	case err != nil:
		return nil, refuse("%v", err)
	}
	return c, nil
}

// refuse returns an ErrToken with the reason, which does not repeat the token.
func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{message.ErrToken}, args...)...)
}

// LooksLikeJWT reports whether token has the three parts of a JWT. It checks nothing else.
func LooksLikeJWT(token string) bool {
	dots, length := 0, 0 // length is that of the current part
	for i := range len(token) {
		switch c := token[i]; {
		case c == '.' && length > 0:
			dots, length = dots+1, 0
		case 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '_':
			length++
		default:
			return false
		}
	}
	return dots == 2 && length > 0
}
