package auth

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"

	"gopush/internal/access/jwtkey"
	"gopush/internal/message"
)

// An origin has everything in a verified token that a change of the settings can invalidate.
// Usually all tokens of one backend have the same origin.
type origin struct {
	key       [sha256.Size]byte // fingerprint of the signing key
	algorithm string
	issuer    string
	audience  []string
}

// id returns a string that identifies o uniquely.
func (o *origin) id() string {
	return fmt.Sprintf("%s%s%q%q", o.key[:], o.algorithm, o.issuer, o.audience)
}

// signers assigns a number, the Signer, to each origin of verified tokens. A connection keeps only
// that number. When the settings no longer accept an origin, its number leaves the table, and is
// never used again. So one lookup determines whether the token of a connection is still acceptable.
type signers struct {
	mu sync.RWMutex

	// The settings that every origin in the table meets.
	keys             signingKeys
	audience, issuer string // the required values of the claims; empty accepts any value

	// The table, in both directions.
	byID    map[string]message.Signer // by origin.id
	origins map[message.Signer]*origin
	last    message.Signer // the highest number that has been assigned
}

// maxOrigins limits the size of the table, because a provider may use one key for any number of
// audiences.
const maxOrigins = 4096

// signerFor returns the Signer for the origin o, or an error if tokens of that origin are not
// accepted.
func (s *signers) signerFor(o *origin) (message.Signer, error) {
	id := o.id()
	s.mu.RLock()
	signer := s.byID[id]
	s.mu.RUnlock()
	if signer != 0 {
		return signer, nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(o); err != nil {
		return 0, err
	}
	if len(s.origins) < maxOrigins {
		return s.add(o), nil
	}

	// The table is full, so the token shares the signer of the configured issuer and audience.
	// There is only one such signer for each key and algorithm, so it may exceed the limit. The
	// token's client must then reconnect when those settings change, even if the token stays valid.
	shared := &origin{key: o.key, algorithm: o.algorithm, issuer: s.issuer, audience: []string{s.audience}}
	return s.add(shared), nil
}

// add returns the Signer of o, and assigns one if o has none yet. The caller holds s.mu.
func (s *signers) add(o *origin) message.Signer {
	id := o.id()
	if signer := s.byID[id]; signer != 0 {
		return signer
	}

	if s.origins == nil {
		s.byID, s.origins = map[string]message.Signer{}, map[message.Signer]*origin{}
	}
	s.last++
	s.byID[id] = s.last
	s.origins[s.last] = o
	return s.last
}

// check returns why tokens of o are not accepted, or nil. The caller holds s.mu.
func (s *signers) check(o *origin) error {
	signed := func(key jwtkey.Key) bool {
		return key.Fingerprint == o.key && slices.Contains(key.Algorithms, o.algorithm)
	}
	switch {
	case !slices.ContainsFunc(s.keys.accepted, signed):
		return ErrWithdrawn
	case s.issuer != "" && o.issuer != s.issuer:
		return withDetail(ErrIssuer, "its claim iss is %.200q, want %q", o.issuer, s.issuer)
	case s.audience != "" && !slices.Contains(o.audience, s.audience):
		return withDetail(ErrAudience, "its claim aud is %.200q, want %q", o.audience, s.audience)
	}
	return nil
}

// update switches to the settings that the given function returns, and reports whether a signer was
// withdrawn as a result. It calls the function while it holds s.mu, so that concurrent updates end
// with the newest settings.
func (s *signers) update(current func() *jwtSettings) (withdrew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	settings := current()
	keys := s.keys.next(settings)
	isUnchanged := keys.equal(s.keys) && settings.audience == s.audience && settings.issuer == s.issuer
	if isUnchanged {
		return false
	}

	s.keys = keys
	s.audience = settings.audience
	s.issuer = settings.issuer

	for signer, o := range s.origins {
		if s.check(o) != nil {
			delete(s.origins, signer)
			delete(s.byID, o.id())
			withdrew = true
		}
	}
	return withdrew
}

func (s *signers) trusts(signer message.Signer) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.origins[signer] != nil
}

func (s *signers) withdrawnKeys() []jwtkey.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.keys.withdrawn
}

func (s *signers) accepts(id SigningKeyID) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.ContainsFunc(s.keys.accepted, func(key jwtkey.Key) bool { return signingKeyID(key.Fingerprint) == id })
}

func (s *signers) signingKeyOf(signer message.Signer) SigningKeyID {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if o := s.origins[signer]; o != nil {
		return signingKeyID(o.key)
	}
	return 0
}
