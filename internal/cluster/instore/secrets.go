package instore

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"gopush/internal/store"
)

// minSecret is the minimum length of a secret in bytes, as for the setting cluster.secret.
const minSecret = 16

var errShortSecret = errors.New("the cluster's secret in the store is too short: delete it, or set cluster.secret")

// secrets decides which secrets this node accepts on its links to other nodes. It accepts up to
// two, so that links stay up while the nodes change their secret one after the other. For example:
//
//	Event                         | configured | adopted | current | previous
//	the node finds A in the store | -          | A       | A       | -
//	a reload sets the secret B    | B          | -       | B       | A
//	a reload removes B again      | -          | -       | B       | -
//	the node finds A in the store | -          | A       | A       | B
//
// The comparisons need not take constant time, because secrets are compared only with values from
// the store, never with input from a peer.
type secrets struct {
	onChange func(secret, old []byte) // called with mu held, so that the calls stay in order

	mu            sync.Mutex
	configured    string // the setting cluster.secret
	configuredOld string // the setting cluster.old_secret; if set, it is accepted instead of previous
	adopted       string // the secret that this node has taken from the store, which may lose it
	current       string // the secret in use
	previous      string // the secret that was in use before, and is still accepted
}

// newSecret returns a random secret that sorts after all secrets that were created earlier, because
// it begins with the time, padded to a fixed number of digits.
func newSecret(now time.Time) string {
	return fmt.Sprintf("%016d%s", max(now.UnixMilli(), 0), rand.Text())
}

// isOlder reports whether the secret a was created before the secret b. See newSecret.
func isOlder(a, b string) bool { return a < b }

// offerFor returns the secret to offer to a store that has the given secret, or "" for none.
//
//	This node has       | The store has           | Offer
//	a configured secret | anything                | none
//	no secret           | no secret               | a new secret
//	no secret           | a secret                | none
//	an adopted secret   | no secret, or a newer   | the adopted secret
//	an adopted secret   | the same, or an older   | none
func (s *secrets) offerFor(inStore string, now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.configured != "":
		return ""
	case inStore == "" && s.adopted == "":
		return newSecret(now)
	case s.winsOver(inStore):
		return s.adopted
	}
	return ""
}

// winsOver reports whether this node has adopted a secret that must replace the one in the store.
// The caller must hold s.mu.
func (s *secrets) winsOver(inStore string) bool {
	if s.adopted == "" {
		return false
	}
	return inStore == "" || isOlder(s.adopted, inStore)
}

// isMissingFrom reports whether the store has lost the secret that this node has adopted.
func (s *secrets) isMissingFrom(list store.LeaseList) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.winsOver(list.Secret)
}

// adopt begins to use the secret that the store has, unless a secret is configured or this node
// has an older one.
func (s *secrets) adopt(inStore string, log *slog.Logger) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	isNew := inStore != "" && inStore != s.adopted
	if s.configured != "" || !isNew || s.winsOver(inStore) {
		return nil
	}
	if len(inStore) < minSecret {
		return errShortSecret
	}

	if s.adopted != "" {
		log.Info("another node has written an older secret of the cluster to the store: this node uses it")
	}
	s.previous = s.current
	s.adopted, s.current = inStore, inStore
	s.notify()
	return nil
}

// configure applies the settings after a reload. If secret is empty, the current secret stays in
// use until the store's secret is adopted.
func (s *secrets) configure(secret, old string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.configured, s.configuredOld = secret, old
	if secret == "" {
		s.previous = "" // A former secret is accepted only until the next reload.
	} else {
		s.previous = s.adopted // The other nodes may still use the store's secret.
		s.current = secret
		s.adopted = ""
	}
	s.notify()
}

// notify passes on the secrets that links must accept. The caller must hold s.mu.
func (s *secrets) notify() {
	if s.onChange != nil {
		s.onChange([]byte(s.current), []byte(cmp.Or(s.configuredOld, s.previous)))
	}
}
