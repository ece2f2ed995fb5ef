package provider

import (
	"context"
	"crypto/subtle"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// issueRetryWait is how long a failure to get a token is remembered.
const issueRetryWait = 5 * time.Second

// A bearer keeps the token that all requests of an app share, and renews it.
type bearer struct {
	// issue returns a new token, and how long it is valid.
	issue func(context.Context) (string, time.Duration, error)
	// minInterval is the shortest time between two renewals that are caused by rejections.
	minInterval time.Duration
	rejected    atomic.Value // the token that the service has rejected last

	turn       chan struct{} // capacity 1; its holder may use the following fields
	token      string
	err        error
	renewAt    time.Time
	expires    time.Time
	lastForced time.Time
}

func newBearer(minInterval time.Duration, issue func(context.Context) (string, time.Duration, error)) *bearer {
	return &bearer{issue: issue, minInterval: minInterval, turn: make(chan struct{}, 1)}
}

// get returns a valid token. It renews the token after three quarters of its lifetime, and keeps
// the old one for the last quarter if that fails. Only one caller renews, while the others wait.
func (b *bearer) get(ctx context.Context) (string, error) {
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	now := time.Now().Round(0) // The monotonic clock stops while the machine is suspended.
	rejected, _ := b.rejected.Load().(string)
	if subtle.ConstantTimeCompare([]byte(rejected), []byte(b.token)) == 1 && b.token != "" && now.Sub(b.lastForced) >= b.minInterval {
		b.lastForced, b.renewAt, b.expires = now, now, now
	}
	if !now.Before(b.renewAt) {
		token, lifetime, err := b.issue(ctx)
		if ctx.Err() != nil { // One caller's cancellation must not fail the others.
			return token, err
		}
		b.err = err
		if err == nil {
			b.token, b.renewAt, b.expires = token, now.Add(lifetime*3/4), now.Add(lifetime)
		} else {
			b.renewAt = time.Now().Round(0).Add(issueRetryWait)
		}
	}
	if b.err != nil && !time.Now().Before(b.expires) {
		return "", b.err
	}
	return b.token, nil
}

// reject records that the service no longer accepts the token of r.
func (b *bearer) reject(r *http.Request) { b.rejected.Store(bearerOf(r)) }

func bearerOf(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

// sign returns a JWT with the given claims, the issuer and the current time.
func (c *Config) sign(method jwt.SigningMethod, claims jwt.MapClaims) (string, error) {
	claims["iss"], claims["iat"] = c.Issuer, time.Now().Unix()
	token := jwt.NewWithClaims(method, claims)
	token.Header["kid"] = c.KeyID
	return token.SignedString(c.Key)
}
