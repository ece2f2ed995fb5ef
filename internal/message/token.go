package message

import (
	"encoding/binary"
	"time"
)

// VerifiedToken is what a connection keeps after its client's token has been verified. The token
// itself cannot be derived from it. The zero value means that the client has no token.
type VerifiedToken struct {
	Hash      [32]byte      // identifies the token in the store
	RecheckIn time.Duration // time until the token must be checked again; 0 means never
}

// Tag returns a 64-bit value that is used to find the connections of a token. It is 0 only if there
// is no token.
func (p VerifiedToken) Tag() uint64 {
	if p == (VerifiedToken{}) {
		return 0
	}
	return TagOf(p.Hash)
}

// TagOf returns the tag of the token with this hash.
func TagOf(hash [32]byte) uint64 { return max(1, binary.BigEndian.Uint64(hash[:8])) }
