package actions

import (
	"errors"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// The error of a client's request is ErrPending, a Code, an Explained, or a *hooks.Refusal with the
// backend's own code and text. None of them is wrapped. If the Service has set gateway.Step.Close,
// the protocol sends no answer.

// ErrPending means that the Service waits for something, such as the answer of a hook. The
// protocol must leave the request in the input, so that the gateway passes it again later.
var ErrPending = errors.New("the request must be repeated")

// Code says why a request has failed.
type Code string

// The codes. A client may try again after ErrInternal and ErrBusy, and with a new token after
// ErrExpired.
const (
	ErrInternal            Code = "internal error"
	ErrBusy                Code = "too many requests"
	ErrInvalid             Code = "invalid request"
	ErrDenied              Code = "permission denied"
	ErrExpired             Code = "the credential has expired"
	ErrSubscriptionExpired Code = "a subscription that the server has started has expired"
	ErrNotAvailable        Code = "the node's settings do not offer this"
	ErrSubscribed          Code = "the client already subscribes to the key"
	ErrLimit               Code = "too many subscriptions"
	ErrGap                 Code = "the client may have lost messages"
	ErrTooLarge            Code = "the message is too large"
	ErrSenderTooLarge      Code = "the description of the sender is too large"
	ErrTooManyMembers      Code = "the key has too many members to list"
	ErrNamespace           Code = "the key's namespace does not exist"
	ErrMethod              Code = "the method does not exist"
	ErrNoToken             Code = "the client has sent no token"
	ErrNoUser              Code = "the token names no user"
)

func (c Code) Error() string { return string(c) }

// Explained is a Code with a cause whose text the client may see.
type Explained struct {
	Code  Code
	Cause error
}

func (e Explained) Error() string { return e.Code.Error() + ": " + e.Cause.Error() }

// Unwrap returns e.Code.
func (e Explained) Unwrap() error { return e.Code }

// accessError converts the error of a token check, a grant or a hook to the error for the client.
func accessError(err error) error {
	if refusal, ok := errors.AsType[*hooks.Refusal](err); ok {
		return refusal
	}
	switch {
	case errors.Is(err, hooks.ErrFailed), errors.Is(err, grant.ErrRemoved):
		return Explained{ErrInternal, err}
	case errors.Is(err, auth.ErrNamespace):
		return ErrNamespace
	case errors.Is(err, auth.ErrKeyPattern):
		return ErrInvalid
	case errors.Is(err, auth.ErrNoOwner):
		return Explained{ErrInvalid, err}
	case errors.Is(err, grant.ErrForwarded):
		return Explained{ErrDenied, err}
	case errors.Is(err, auth.ErrExpired):
		return ErrExpired
	case errors.Is(err, message.ErrToken), errors.Is(err, message.ErrUnknownKey):
		return ErrDenied
	}
	return ErrInternal
}
