package message

import (
	"encoding/binary"
	"fmt"
	"time"
)

// VerifiedToken is what a connection keeps after its client's token has been verified. The token
// itself cannot be derived from it. The zero value means that the client has no token.
type VerifiedToken struct {
	Hash      [32]byte      // identifies the token in the store
	RecheckIn time.Duration // time until the token must be checked again; 0 means never
	Bearer    *Bearer       // nil if the token says nothing about its client
}

// Bearer is what a token says about the client that sent it.
type Bearer struct {
	Identity
	KeyInfo string // compact JSON that describes the client in the token's key, or empty
	Meta    string // compact JSON that only the backend's hooks see, or empty
	Signer  uint32 // the auth.Signer of a JWT of which only the Bearer is kept, or 0
}

// ErrOtherUser refuses a token whose user differs from the user of the connection.
var ErrOtherUser = fmt.Errorf("%w: its user (the claim sub of a JWT) is not the user of the connection", ErrToken)

// User returns the user that the token names, or "".
func (p VerifiedToken) User() string {
	if p.Bearer == nil {
		return ""
	}
	return p.Bearer.User
}

// Tag returns a 64-bit value that is used to find the connections of a token. It is 0 only if there
// is no token.
func (p VerifiedToken) Tag() uint64 {
	if p.Hash == [32]byte{} && p.RecheckIn == 0 {
		return 0
	}
	return TagOf(p.Hash)
}

// TagOf returns the tag of the token with this hash.
func TagOf(hash [32]byte) uint64 { return max(1, binary.BigEndian.Uint64(hash[:8])) }

// Proof says what a client has shown for a key.
type Proof uint8

const (
	NoProof       Proof = iota
	IdentityProof       // a credential that names the client's user, but not the key
	BackendProof        // the backend's subscribe hook has admitted the client to the key
	TokenProof          // a token for the key
)

// A subscription keeps only the tag of its token, so the first half of the tag holds the Proof.
// Three values are reserved, and all others mean TokenProof. One token in a billion has a reserved
// value by chance, and is then refused.
const (
	identityTag = 0xffffffff
	backendTag  = 0xfffffffe
	listedTag   = 0xfffffffd // an IdentityProof; see MarkListed
)

// ProofOf returns the Proof of the VerifiedToken with the given tag.
func ProofOf(tag uint64) Proof {
	switch {
	case tag == 0:
		return NoProof
	case tag>>32 == identityTag, tag>>32 == listedTag:
		return IdentityProof
	case tag>>32 == backendTag:
		return BackendProof
	}
	return TokenProof
}

// Proof returns what p proves.
func (p VerifiedToken) Proof() Proof { return ProofOf(p.Tag()) }

// Mark changes hash so that ProofOf returns p for its tag. p must be IdentityProof or BackendProof.
func (p Proof) Mark(hash *[32]byte) {
	tag := uint32(identityTag)
	if p == BackendProof {
		tag = backendTag
	}
	binary.BigEndian.PutUint32(hash[:], tag)
}

// MarkListed is like IdentityProof.Mark, for a credential that also lists the client's key.
func MarkListed(hash *[32]byte) { binary.BigEndian.PutUint32(hash[:], listedTag) }

// IsListed reports whether MarkListed has marked the hash of p.
func (p VerifiedToken) IsListed() bool { return p.Tag()>>32 == listedTag }
