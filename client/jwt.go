package client

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"gopush/internal/message"
)

const defaultJWTLifetime = 10 * time.Minute

// TokenOption is an option of Publisher.SignToken.
type TokenOption func(*tokenOptions)

type tokenOptions struct {
	lifetime time.Duration
	claims   object
}

// ValidFor sets the lifetime of a token, which is rounded up to whole seconds. The default is ten
// minutes. Keep it short, because a single JWT cannot be revoked.
func ValidFor(d time.Duration) TokenOption { return func(o *tokenOptions) { o.lifetime = d } }

// ForKey makes a token a subscription token, which opens the given key and no other.
func ForKey(key string) TokenOption { return Claim("channel", key) }

// AllowPublish lets the client publish to the key of ForKey while it is subscribed with this token.
// That has an effect only where no namespace or rule sets publish.
func AllowPublish() TokenOption { return Claim("allow", []string{"pub"}) }

// Claim adds a claim to a token. For example, "info" is what other users may see of the user, and
// "channels" lists keys to which the server subscribes the connection. Claim cannot change "sub",
// "iat" and "exp".
func Claim(name string, value any) TokenOption {
	return func(o *tokenOptions) { o.claims[name] = value }
}

// SignToken returns a JWT with which a client connects as user. The user "" is anonymous. It signs
// the token with PublisherConfig.JWTSecret (HS256), and sends no request.
func (p *Publisher) SignToken(user string, options ...TokenOption) (string, error) {
	if p.jwtSecret == "" {
		return "", errors.New("sign a token: set PublisherConfig.JWTSecret to the server's jwt.hmac_secret")
	}
	o := tokenOptions{lifetime: defaultJWTLifetime, claims: object{}}
	for _, option := range options {
		option(&o)
	}
	claims, err := o.encode(user, time.Now().Unix())
	if err != nil {
		return "", fmt.Errorf("sign a token: %w", err)
	}
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(p.jwtSecret))
	mac.Write([]byte(signed))
	return signed + "." + encode(mac.Sum(nil)), nil
}

// encode checks the options, and returns all claims as JSON. The time is in Unix seconds.
func (o *tokenOptions) encode(user string, now int64) ([]byte, error) {
	if o.lifetime <= 0 {
		return nil, errors.New("the lifetime must be positive")
	}
	if err := message.CheckUser(user); err != nil && user != "" {
		return nil, err
	}
	// With an empty key, the token would be a connection token, which opens more keys.
	if key, ok := o.claims["channel"].(string); ok {
		if err := message.CheckKey(key, message.MaxKeyBytes); err != nil {
			return nil, err
		}
	}
	if _, isList := o.claims["allow"].([]string); isList && o.claims["channel"] == nil {
		return nil, errors.New("AllowPublish needs ForKey")
	}
	o.claims["sub"], o.claims["iat"], o.claims["exp"] = user, now, now+*wholeSeconds(o.lifetime)
	return json.Marshal(o.claims)
}
