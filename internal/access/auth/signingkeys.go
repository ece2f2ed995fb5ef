package auth

import (
	"slices"

	"gopush/internal/access/jwtkey"
)

// signingKeys sorts the signing keys that a verifier has seen. Its slices are never modified.
//
//	The key is                                  known   accepted   withdrawn
//	configured, or in the provider's key set    yes     yes        no
//	in a key set that is too old to use         yes     no         no
//	no longer in either place                   no      no         yes
type signingKeys struct {
	known     []jwtkey.Key
	accepted  []jwtkey.Key // the keys that verify tokens now
	withdrawn []jwtkey.Key // newest first
}

// maxWithdrawnKeys is how many withdrawn keys are remembered for ErrWithdrawn. Tokens of older keys
// fail with ErrSignature or ErrNoKey.
const maxWithdrawnKeys = 16

// next returns the signing keys that follow k when the given settings apply.
func (k signingKeys) next(settings *jwtSettings) signingKeys {
	known, accepted := settings.local, settings.local
	if settings.remote != nil {
		fetched, tooOld := settings.remote.keys(settings.maxAge)
		known = slices.Concat(settings.local, fetched)
		if !tooOld {
			accepted = known
		}
	}

	// Every key that has ever been known counts as withdrawn, unless it is known now.
	isKnown := func(old jwtkey.Key) bool {
		return slices.ContainsFunc(known, func(key jwtkey.Key) bool { return key.Fingerprint == old.Fingerprint })
	}
	withdrawn := slices.DeleteFunc(slices.Concat(k.known, k.withdrawn), isKnown)
	return signingKeys{known: known, accepted: accepted, withdrawn: withdrawn[:min(len(withdrawn), maxWithdrawnKeys)]}
}

// equal reports whether k and other know and accept the same keys.
func (k signingKeys) equal(other signingKeys) bool {
	return sameKeys(k.known, other.known) && sameKeys(k.accepted, other.accepted)
}

func sameKeys(a, b []jwtkey.Key) bool {
	return slices.EqualFunc(a, b, func(a, b jwtkey.Key) bool {
		return a.Fingerprint == b.Fingerprint && a.ID == b.ID && slices.Equal(a.Algorithms, b.Algorithms)
	})
}
