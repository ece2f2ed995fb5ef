package provider

import (
	"context"
	"crypto/subtle"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// issueRetryWait is how long a failure to get a token is remembered.
const issueRetryWait = 5 * time.Second

// A bearer keeps the token that all requests of an app share, and renews it.
type bearer struct {
	// issue returns a new token, and how long it is valid. It must set its own timeout.
	issue func(context.Context) (string, time.Duration, error)
	// minInterval is the shortest time between two renewals that are caused by rejections.
	minInterval time.Duration
	rejected    atomic.Value // the token that the service has rejected last

	mu         sync.Mutex
	renewal    chan struct{} // closed when the renewal in progress ends; nil if there is none
	token      string
	err        error
	renewAt    time.Time
	expires    time.Time
	lastForced time.Time
}

func newBearer(minInterval time.Duration, issue func(context.Context) (string, time.Duration, error)) *bearer {
	return &bearer{issue: issue, minInterval: minInterval}
}

// get returns a valid token. After three quarters of its lifetime, the token is renewed in the
// background. Callers wait for that only if the old token has expired or was rejected.
func (b *bearer) get(ctx context.Context) (string, error) {
	if renewed := b.renewIfDue(ctx); renewed != nil {
		select {
		case <-renewed:
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err != nil && !time.Now().Before(b.expires) {
		return "", b.err
	}
	return b.token, nil
}

// renewIfDue starts a renewal if one is due. It returns the renewal for which the caller must wait,
// or nil.
func (b *bearer) renewIfDue(ctx context.Context) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now().Round(0) // The monotonic clock stops while the machine is suspended.
	rejected, _ := b.rejected.Load().(string)
	if subtle.ConstantTimeCompare([]byte(rejected), []byte(b.token)) == 1 && b.token != "" && now.Sub(b.lastForced) >= b.minInterval {
		b.lastForced, b.renewAt, b.expires = now, now, now
	}
	if b.renewal == nil && !now.Before(b.renewAt) {
		b.renewal = make(chan struct{})
		// One caller's cancellation must not fail the others.
		go b.renew(context.WithoutCancel(ctx), now)
	}
	if now.Before(b.expires) {
		return nil
	}
	return b.renewal
}

func (b *bearer) renew(ctx context.Context, began time.Time) {
	token, lifetime, err := b.issue(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err = err
	if err == nil {
		b.token, b.renewAt, b.expires = token, began.Add(lifetime*3/4), began.Add(lifetime)
	} else {
		b.renewAt = time.Now().Round(0).Add(issueRetryWait)
	}
	close(b.renewal)
	b.renewal = nil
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
