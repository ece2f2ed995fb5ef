package acme

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

// challengeMaxAge is how long a node reuses a read of the challenge. Anybody can ask for the
// challenge, so the reads need a limit, and refusing handshakes would also lock out the CA.
const challengeMaxAge = 500 * time.Millisecond

var errNoChallenge = errors.New("no ACME challenge is in progress")

// challenges holds the last read of the challenge.
type challenges struct {
	mu     sync.Mutex
	began  time.Time
	result func() (*tls.Certificate, error) // waits for the read
}

// shareChallenge stores a challenge, and returns when no node uses an earlier read any more.
func (m *Manager) shareChallenge(ctx context.Context, challenge []byte) error {
	m.hasChallenge.Store(true)
	item := store.Item{Set: challengeSet, Name: m.itemName(), Value: challenge, Expires: time.Now().Add(orderTimeout)}
	if err := m.cfg.Items.PutItems(store.WithReserve(ctx), []store.Item{item}); err != nil {
		return err
	}
	return sleep.For(ctx, challengeMaxAge)
}

// ExpectsChallenge reports whether the CA may be about to connect to validate a challenge. It also
// returns true for as long as certificate orders fail, because another node may retry the order at
// any time without telling this node.
func (m *Manager) ExpectsChallenge() bool { return m.hasChallenge.Load() || m.Err() != nil }

// Challenge returns the certificate that answers the CA's challenge (RFC 8737), whichever node has
// placed the order. It may wait for the store, and returns an error if there is no challenge.
func (m *Manager) Challenge() (*tls.Certificate, error) {
	c := &m.challenges
	c.mu.Lock()
	if time.Since(c.began) >= challengeMaxAge {
		c.began, c.result = time.Now(), sync.OnceValues(m.readChallenge)
	}
	result := c.result
	c.mu.Unlock()
	return result()
}

func (m *Manager) readChallenge() (*tls.Certificate, error) {
	found, err := m.cfg.Items.GetItems(context.Background(), challengeSet, []string{m.itemName()})
	if err != nil {
		return nil, err
	}
	if found[0] == nil {
		return nil, errNoChallenge
	}
	var challenge acme.Challenge
	if err := json.Unmarshal(found[0].Value, &challenge); err != nil {
		return nil, err
	}
	return acmez.TLSALPN01ChallengeCert(challenge)
}
