package auth

import "gopush/internal/message"

// IsRegistered reports whether pass comes from a token that is registered in the store, and not
// from a JWT or a hook.
func IsRegistered(pass message.VerifiedToken) bool {
	if pass.Proof() != message.TokenProof || pass.RecheckIn == 0 { // Only a JWT needs no further check.
		return false
	}
	_, isJWT := jwtExpiry(pass)
	return !isJWT
}
