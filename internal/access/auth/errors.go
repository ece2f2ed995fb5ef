package auth

import (
	"errors"
	"fmt"
	"slices"

	"gopush/internal/message"
)

// The causes for which a token is refused. Each wraps message.ErrToken. The errors that this
// package returns wrap one of them and add details, but never a token or a secret.
var (
	// ErrExpired means that the token was valid once. Its client should fetch a new one.
	ErrExpired = withDetail(message.ErrToken, "it has expired")
	// ErrWithdrawn means that the token's signing key is no longer accepted. It wraps ErrExpired,
	// so that clients fetch a new token after a rotation of signing keys instead of giving up.
	ErrWithdrawn = withDetail(ErrExpired, "the key that signed it was withdrawn")

	ErrMalformed   = withDetail(message.ErrToken, "it is not a valid JWT")
	ErrNoKey       = withDetail(message.ErrToken, "the node has no key to verify it")
	ErrSignature   = withDetail(message.ErrToken, "it was signed with another key or secret")
	ErrAudience    = withDetail(message.ErrToken, "its audience is not jwt.audience")
	ErrIssuer      = withDetail(message.ErrToken, "its issuer is not jwt.issuer")
	ErrTooEarly    = withDetail(message.ErrToken, "it is not valid yet")
	ErrKind        = withDetail(message.ErrToken, "it is the wrong kind of token")
	ErrOtherKey    = withDetail(message.ErrToken, "it is for another key")
	ErrNotListed   = withDetail(ErrOtherKey, "its claim channels or subs does not list this key")
	ErrNoPresence  = withDetail(ErrKind, "the presence of this key needs a subscription token, with the claim channel; the claim channels is not enough")
	ErrNoUser      = withDetail(message.ErrToken, "it names no user, and jwt.require_user is set; %s", UserClaimAdvice)
	ErrOtherClient = withDetail(message.ErrToken, "its claim client names another connection")
	ErrOtherUser   = message.ErrOtherUser
	ErrOtherOwner  = withDetail(message.ErrToken, "the key belongs to another user than the token")
	ErrRevoked     = withDetail(message.ErrToken, "the tokens of its user were revoked")
)

// UserClaimAdvice is the advice for a JWT that has no user.
const UserClaimAdvice = "if another claim than sub has the user, set jwt.user_claim"

// ErrAnonymousJWT is a further cause of a refusal: the client's JWT is valid, but has no user.
var ErrAnonymousJWT = errors.New("the key is for users, but the JWT has no user; " + UserClaimAdvice)

// ErrNotAllowed means that the key is closed to the client, whatever token for the key it sends.
var ErrNotAllowed = withDetail(message.ErrToken, "the key's namespace or the setting rules does not allow it")

// These errors are more specific forms of ErrNotAllowed.
var (
	ErrNamespace  = withDetail(ErrNotAllowed, "the namespace does not exist")
	ErrKeyPattern = withDetail(ErrNotAllowed, "the key does not match key_pattern")
	ErrNoOwner    = withDetail(ErrNotAllowed, "%s", noOwnerText)
	ErrResume     = withDetail(ErrNotAllowed, "the setting history or resume does not let this client read missed messages; subscribe without a position and a device")
)

// ErrKeySet means that a token cannot be verified now, because the keys of the identity provider
// are not available. It does not wrap message.ErrToken: the client may try again.
var ErrKeySet = errors.New("the keys of jwt.jwks_url are not available")

// userError refuses an authentic token, so the user that the token names is known.
type userError struct {
	error
	user string
}

func (e userError) Unwrap() error { return e.error }

// RefusedUser returns the token's user, for the connection records.
func (e userError) RefusedUser() string { return e.user }

// TokenRefusal returns the error for a client that needs a token for key. The user is that of the
// client's valid credential, and may be empty.
func (a *Access) TokenRefusal(key, user string) error {
	owners := a.ReservedFor(key)
	isReservedForOthers := owners != nil && !slices.Contains(owners, user)
	if user != "" && isReservedForOthers {
		return userError{ErrOtherOwner, user}
	}
	return message.ErrToken
}

// withDetail returns an error that wraps cause and adds a detail.
func withDetail(cause error, format string, args ...any) error {
	return fmt.Errorf("%w: %s", cause, fmt.Sprintf(format, args...))
}
