package centrifuge

import (
	"errors"

	"gopush/internal/message"
)

// Error is the error of a command. Clients retry after a temporary error. After code 109 (token
// expired), they retry with a new token.
type Error struct {
	Code      uint32 `json:"code"`
	Message   string `json:"message"`
	Temporary bool   `json:"temporary,omitempty"`
}

// These are the errors of the protocol. Centrifugo's server API uses the same codes.
var (
	ErrInternal        = &Error{100, "internal server error", true}
	ErrDenied          = &Error{103, "permission denied", false}
	errSubscribed      = &Error{105, "already subscribed", false}
	ErrLimit           = &Error{106, "limit exceeded", false}
	ErrBadRequest      = &Error{107, "bad request", false}
	ErrMessageTooLarge = &Error{107, "message too large", false}
	ErrNotAvailable    = &Error{108, "not available", false}
	errExpired         = &Error{109, "token expired", false}
	errBusy            = &Error{111, "too many requests", true}
	ErrUnrecoverable   = &Error{112, "unrecoverable position", false}
)

// because returns a copy of f whose message also names the cause.
func (f *Error) because(cause error) *Error {
	return &Error{f.Code, f.Message + ": " + cause.Error(), f.Temporary}
}

// PushError converts the error of a push to a protocol error. The node that owns the key may
// have lower limits than this one, so a push that passed checkPublish can still fail permanently.
func PushError(err error) *Error {
	switch {
	case errors.Is(err, message.ErrTooLarge):
		return ErrMessageTooLarge
	case errors.Is(err, message.ErrKey):
		return ErrBadRequest
	case errors.Is(err, message.ErrWrongNode):
		return ErrNotAvailable
	}
	return ErrInternal
}
