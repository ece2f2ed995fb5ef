package auth

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"

	"gopush/internal/access/jwtkey"
	"gopush/internal/message"
)

// Trusts reports whether the tokens of s are still accepted. It never waits for I/O. j may be nil,
// and then trusts no signer.
func (j *JWT) Trusts(s message.Signer) bool { return j != nil && j.signersOf(s).trusts(s) }

// IsWithdrawn reports whether a credential with the signer s has lost its basis. That never happens
// to a credential without a signer. It never waits for I/O.
func (j *JWT) IsWithdrawn(s message.Signer) bool { return s != 0 && !j.Trusts(s) }

// A SigningKeyID is the beginning of a signing key's fingerprint. Unlike a Signer, it is the same
// on all nodes, and after a restart.
type SigningKeyID uint64

func signingKeyID(fingerprint [sha256.Size]byte) SigningKeyID {
	return SigningKeyID(message.TagOf(fingerprint))
}

// SigningKeyOf returns the signing key of a signer, or 0 if that signer is not trusted. j must not
// be nil.
func (j *JWT) SigningKeyOf(signer message.Signer) SigningKeyID {
	s := j.signersOf(signer)
	s.mu.RLock()
	defer s.mu.RUnlock()
	if o := s.origins[signer]; o != nil {
		return signingKeyID(o.key)
	}
	return 0
}

// HasSigningKey reports whether the given key is still accepted. j must not be nil.
func (j *JWT) HasSigningKey(id SigningKeyID) bool {
	return j.signers.accepts(id) || j.separate.signers.accepts(id)
}

func (s *signers) accepts(id SigningKeyID) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.ContainsFunc(s.accepted, func(key jwtkey.Key) bool { return signingKeyID(key.Fingerprint) == id })
}

// separateSignerBase divides the Signers into two ranges, and is never assigned itself. The Signers
// above it belong to the tokens that JWTConfig.Subscriptions verifies.
const separateSignerBase message.Signer = 1 << 31

// signersOf returns the table that has assigned s.
func (j *JWT) signersOf(s message.Signer) *signers {
	if s > separateSignerBase {
		return &j.separate.signers
	}
	return &j.signers
}

const (
	// maxOrigins limits the size of the table of signers, because a provider may use one key for
	// any number of audiences. When the table is full, tokens of further origins share the signer
	// of the configured audience and issuer. The clients of these tokens have to reconnect when the
	// audience or issuer setting changes, even if the tokens stay valid.
	maxOrigins = 4096

	// maxWithdrawnKeys is how many withdrawn keys are remembered for ErrWithdrawn. Tokens of older
	// keys fail with ErrSignature or ErrNoKey.
	maxWithdrawnKeys = 16
)

// An origin has everything in a verified token that a change of the settings can invalidate.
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

// signers assigns a number, the Signer, to each origin of verified tokens. It withdraws the number
// when the tokens of that origin are no longer accepted. A withdrawn number is never used again.
type signers struct {
	mu       sync.RWMutex
	accepted []jwtkey.Key // the keys that verify tokens now
	// the accepted keys, plus those of a fetched key set that is too old to use
	known []jwtkey.Key
	// signing keys that were removed, newest first; never modified in place
	withdrawn        []jwtkey.Key
	audience, issuer string // the required values of the claims; empty accepts any value

	byID    map[string]message.Signer  // by origin.id
	origins map[message.Signer]*origin // has exactly the signers that are trusted
	last    message.Signer             // the highest number that has been assigned
}

// signerFor returns the Signer for the origin o, or an error if tokens of that origin are not
// accepted.
func (s *signers) signerFor(o *origin) (message.Signer, error) {
	name := o.id()
	s.mu.RLock()
	signer := s.byID[name]
	s.mu.RUnlock()
	if signer != 0 {
		return signer, nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(o); err != nil {
		return 0, err
	}
	if len(s.origins) >= maxOrigins {
		// The table is full, so the token shares the signer of the configured issuer and audience.
		// That signer is added even now, because there is only one for each key and algorithm.
		o = &origin{key: o.key, algorithm: o.algorithm, issuer: s.issuer, audience: []string{s.audience}}
		name = o.id()
	}
	if s.origins == nil {
		s.byID, s.origins = map[string]message.Signer{}, map[message.Signer]*origin{}
	}
	if s.byID[name] == 0 {
		s.last++
		s.byID[name] = s.last
		s.origins[s.last] = o
	}
	return s.byID[name], nil
}

// check returns why tokens of o are not accepted, or nil. The caller holds s.mu.
func (s *signers) check(o *origin) error {
	signed := func(key jwtkey.Key) bool {
		return key.Fingerprint == o.key && slices.Contains(key.Algorithms, o.algorithm)
	}
	switch {
	case !slices.ContainsFunc(s.accepted, signed):
		return ErrWithdrawn
	case s.issuer != "" && o.issuer != s.issuer:
		return withDetail(ErrIssuer, "its claim iss is %.200q, want %q", o.issuer, s.issuer)
	case s.audience != "" && !slices.Contains(o.audience, s.audience):
		return withDetail(ErrAudience, "its claim aud is %.200q, want %q", o.audience, s.audience)
	}
	return nil
}

// update switches to the signing keys that the given function returns, and reports whether a signer
// was withdrawn as a result. It calls the function while it holds s.mu, so that concurrent updates
// end with the newest signing keys.
func (s *signers) update(current func() *jwtKeys) (withdrew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := current()
	known, accepted := keys.knownAndAccepted()
	hasSameKeys := sameKeys(accepted, s.accepted) && sameKeys(known, s.known)
	if hasSameKeys && keys.audience == s.audience && keys.issuer == s.issuer {
		return false
	}

	// Every key that has ever been known counts as withdrawn, unless it is known now.
	isKnown := func(old jwtkey.Key) bool {
		return slices.ContainsFunc(known, func(key jwtkey.Key) bool { return key.Fingerprint == old.Fingerprint })
	}
	withdrawn := slices.DeleteFunc(slices.Concat(s.known, s.withdrawn), isKnown)
	s.withdrawn = withdrawn[:min(len(withdrawn), maxWithdrawnKeys)]
	s.known = known
	s.accepted = accepted
	s.audience = keys.audience
	s.issuer = keys.issuer

	for signer, o := range s.origins {
		if s.check(o) != nil {
			delete(s.origins, signer)
			delete(s.byID, o.id())
			withdrew = true
		}
	}
	return withdrew
}

// knownAndAccepted returns the values for the fields of those names in signers.
func (k *jwtKeys) knownAndAccepted() (known, accepted []jwtkey.Key) {
	if k.remote == nil {
		return k.local, k.local
	}
	fetched, tooOld := k.remote.keys(k.maxAge)
	known = slices.Concat(k.local, fetched)
	if tooOld {
		return known, k.local
	}
	return known, known
}

func sameKeys(a, b []jwtkey.Key) bool {
	return slices.EqualFunc(a, b, func(a, b jwtkey.Key) bool {
		return a.Fingerprint == b.Fingerprint && a.ID == b.ID && slices.Equal(a.Algorithms, b.Algorithms)
	})
}

func (s *signers) trusts(signer message.Signer) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.origins[signer] != nil
}

func (s *signers) withdrawnKeys() []jwtkey.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.withdrawn
}
