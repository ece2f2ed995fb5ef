package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// These are some of the values of Error.Code, for programs that handle specific errors.
// Error.Message says what to do.
const (
	// CodeTooLarge means that the payload is larger than the server's max_message_bytes.
	CodeTooLarge = "too_large"
	// CodeSkipped means that the message was not pushed, because an earlier message to the same key
	// failed in this call.
	CodeSkipped = "skipped"
	// CodeUnavailable means that the server cannot store the message now. Retry later.
	CodeUnavailable = "unavailable"
	// CodeUnknown means that the store did not respond in time. The message may have been stored.
	CodeUnknown = "unknown"
	// CodeNoTokens means that the server does not use tokens, because its setting auth is none.
	CodeNoTokens = "auth_none"
)

// These errors match an *Error with errors.Is. For any other refusal, compare Error.Code.
var (
	// ErrAPIKey means that the API key is missing or wrong, or lacks the right for the request.
	ErrAPIKey = errors.New("the API key is missing or wrong, or lacks a right")
	// ErrTooLarge means that a message, a request or a stream exceeds a limit of the server.
	ErrTooLarge = errors.New("the data is too large")
	// ErrUnavailable means that the server has not applied the request, but may do so later.
	ErrUnavailable = errors.New("the server is unavailable")
	// ErrStreamClosed means that a stream takes no more data, for whatever reason.
	ErrStreamClosed = errors.New("the stream is closed")
	// ErrStreamStopped means that a reader or a backend has closed a stream before it was complete.
	ErrStreamStopped = errors.New("the stream was stopped")
	// ErrStreamNotFound means that a stream was never created, has expired, or was deleted.
	ErrStreamNotFound = errors.New("the stream does not exist")
)

// Error is the response of a server that refuses a call.
type Error struct {
	// Status is the HTTP status, or 0 if the error concerns one message of a batch.
	Status int `json:"-"`
	// Code identifies the error, such as CodeTooLarge. It is empty if the response is not from
	// gopush but, for example, from a proxy.
	Code string `json:"code"`
	// Message is a description for people. It says what is wrong and what to do.
	Message string `json:"message"`

	// RetryAfter is the time after which the server asks to retry, or 0.
	RetryAfter time.Duration `json:"-"`
}

func (e *Error) Error() string {
	switch {
	case e.Code == "":
		return fmt.Sprintf("HTTP status %d: %s", e.Status, e.Message)
	case e.Message == "":
		return e.Code
	}
	return e.Code + ": " + e.Message
}

// Is reports whether target, such as ErrAPIKey, stands for the code of e.
func (e *Error) Is(target error) bool {
	switch e.Code {
	case "api_key_missing", "api_key_wrong", "api_key_rights":
		return target == ErrAPIKey
	case CodeTooLarge, "stream_full":
		return target == ErrTooLarge
	case CodeUnavailable, "busy", "no_node", "old_nodes":
		return target == ErrUnavailable
	case "stream_closed", "stream_abandoned":
		return target == ErrStreamClosed
	case "stream_stopped":
		return target == ErrStreamClosed || target == ErrStreamStopped
	case "stream_not_found", "stream_deleted":
		return target == ErrStreamNotFound
	}
	return false
}

// isStreamOver reports whether err means that a stream is closed or does not exist.
func isStreamOver(err error) bool {
	return errors.Is(err, ErrStreamClosed) || errors.Is(err, ErrStreamNotFound)
}

// Unknown reports whether the message may have been stored in spite of the error.
func (e *Error) Unknown() bool {
	switch e.Code {
	case CodeUnknown, "internal":
		return true
	// Without a code, the response is not from gopush. A proxy may have forwarded the push before
	// it failed.
	case "":
		return e.Status >= http.StatusInternalServerError
	}
	return false
}

// newError builds an Error from a failed response and its body.
func newError(resp *http.Response, response []byte) *Error {
	var body struct {
		Error Error `json:"error"`
	}
	if err := json.Unmarshal(response, &body); err != nil || body.Error.Code == "" {
		body.Error = Error{Message: fmt.Sprintf("%.200q", response)}
	}
	body.Error.Status = resp.StatusCode
	body.Error.RetryAfter, _ = parseRetryAfter(resp)
	return &body.Error
}
