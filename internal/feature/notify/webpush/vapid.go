package webpush

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/store"
)

// GenerateKey returns a new VAPID key pair in base64url, the format of the setting
// webpush.private_key and of browsers.
func GenerateKey() (private, public string, err error) {
	key, err := generateKey()
	if err != nil {
		return "", "", err
	}
	return base64.RawURLEncoding.EncodeToString(key.raw), key.public, nil
}

// vapidKey is the key that identifies the nodes to push services (RFC 8292). A browser ties its
// subscription to this key, so a new key makes all subscriptions useless.
type vapidKey struct {
	private *ecdsa.PrivateKey
	raw     []byte // the private key as the store keeps it
	public  string // in base64url

	mu     sync.Mutex
	tokens map[string]vapidToken // by origin of the push service
}

type vapidToken struct {
	header string
	signed time.Time
}

const (
	// A signed token is used for tokenReuse, and is valid for tokenLifetime. Apple asks senders not
	// to sign a new token more than once an hour, and the lifetime may be at most 24 hours. Both
	// values keep a margin, in case a clock is wrong.
	tokenReuse    = 3 * time.Hour
	tokenLifetime = 12 * time.Hour
	// maxTokens limits the cache of tokens, which is emptied when it is full.
	maxTokens = 1024
)

func generateKey() (*vapidKey, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	return newVAPIDKey(private)
}

func newVAPIDKey(private *ecdsa.PrivateKey) (*vapidKey, error) {
	raw, rawErr := private.Bytes()
	public, publicErr := private.PublicKey.Bytes()
	key := &vapidKey{private: private, raw: raw, public: base64.RawURLEncoding.EncodeToString(public), tokens: map[string]vapidToken{}}
	return key, errors.Join(rawErr, publicErr)
}

// authorization returns the value of the Authorization header for a push service.
func (k *vapidKey) authorization(origin, contact string, now time.Time) (string, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if t, ok := k.tokens[origin]; ok && now.Sub(t.signed).Abs() < tokenReuse {
		return t.header, nil
	}
	claims := jwt.MapClaims{"aud": origin, "sub": contact, "exp": now.Add(tokenLifetime).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(k.private)
	if err != nil {
		return "", err
	}
	if len(k.tokens) >= maxTokens {
		clear(k.tokens)
	}
	header := "vapid t=" + token + ", k=" + k.public
	// Round(0) drops the monotonic clock reading, because the token expires by the wall clock.
	k.tokens[origin] = vapidToken{header, now.Round(0)}
	return header, nil
}

// keySource provides the VAPID key: the configured one, or else the one that all nodes share in
// the store. The first node that needs a key creates it.
type keySource struct {
	items        store.Items
	isConfigured bool
	current      atomic.Pointer[vapidKey]
}

const vapidSet = "webpush:vapid"

// get returns the key. It uses the store only until it has succeeded once.
func (s *keySource) get(ctx context.Context) (*vapidKey, error) {
	if s.current.Load() == nil {
		if err := s.sync(ctx); err != nil {
			return nil, fmt.Errorf("load the VAPID key: %w", err)
		}
	}
	return s.current.Load(), nil
}

// sync adopts the key in the store. If there is none, it stores the node's key or a new one. So the
// nodes agree on one key again after a shared store has lost its data.
func (s *keySource) sync(ctx context.Context) error {
	if s.isConfigured {
		return nil
	}
	raw, err := s.readOrCreate(ctx)
	if err != nil {
		return err
	}
	private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), raw)
	if err != nil {
		return err
	}
	old := s.current.Load()
	if old != nil && old.private.Equal(private) {
		return nil
	}
	key, err := newVAPIDKey(private)
	if err == nil {
		s.current.CompareAndSwap(old, key)
	}
	return err
}

func (s *keySource) readOrCreate(ctx context.Context) ([]byte, error) {
	// Read first, because a full store refuses CreateItem even for an item that exists.
	found, err := s.items.GetItems(ctx, vapidSet, []string{""})
	if err != nil {
		return nil, err
	}
	if found[0] != nil {
		return found[0].Value, nil
	}
	key := s.current.Load()
	if key == nil {
		if key, err = generateKey(); err != nil {
			return nil, err
		}
	}
	stored, _, err := s.items.CreateItem(ctx, store.Item{Set: vapidSet, Value: key.raw})
	return stored.Value, err
}
