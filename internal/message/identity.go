package message

import (
	"errors"
	"fmt"
	"unicode/utf8"
)

// Identity says which user a connection belongs to. It comes from a JWT, from a registered token or
// from the backend's connect hook, so a client cannot choose it. The zero value is an anonymous
// client.
type Identity struct {
	User string // empty for an anonymous client
	Info string // compact JSON that other clients may see about this client, or empty
	// IssuedAt is when the credential that names the user was issued, in Unix seconds. It is 0 if
	// that is not known. Every revocation of the user's tokens then applies to the credential.
	IssuedAt int64
}

// MaxUserBytes is the maximum length of a user ID.
const MaxUserBytes = 1024

// ErrUser is wrapped by the errors of CheckUser.
var ErrUser = errors.New("invalid user ID")

// CheckUser returns an error that wraps ErrUser unless user is 1 to MaxUserBytes bytes of UTF-8.
// All characters are allowed, because applications choose the IDs. The error does not contain the
// ID.
func CheckUser(user string) error {
	switch {
	case user == "":
		return fmt.Errorf("%w: it is empty", ErrUser)
	case len(user) > MaxUserBytes:
		return fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrUser, len(user), MaxUserBytes)
	case !utf8.ValidString(user):
		return fmt.Errorf("%w: it is not UTF-8", ErrUser)
	}
	return nil
}
