package auth

import (
	"crypto/sha256"

	"gopush/internal/message"
)

// A connection outlives the check of its token, so it keeps the token's signer. After the signing
// keys have changed, the node asks here whether that signer is still trusted.
//
// The type JWT is the checker of tokens, and has two verifiers: "separate" for subscription tokens
// that have signing keys of their own, and "main" for all others. Each has a table of its signers.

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
func (j *JWT) SigningKeyOf(s message.Signer) SigningKeyID { return j.signersOf(s).signingKeyOf(s) }

// HasSigningKey reports whether the given key is still accepted. j must not be nil.
func (j *JWT) HasSigningKey(id SigningKeyID) bool {
	return j.main.signers.accepts(id) || j.separate.signers.accepts(id)
}

// The two verifiers must not assign the same Signer, so each assigns the numbers above its own
// base.
const (
	mainSignerBase     message.Signer = 0
	separateSignerBase message.Signer = 1 << 31
)

// signersOf returns the table that has assigned s.
func (j *JWT) signersOf(s message.Signer) *signers {
	if s > separateSignerBase {
		return &j.separate.signers
	}
	return &j.main.signers
}
