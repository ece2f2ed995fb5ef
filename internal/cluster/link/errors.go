package link

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// wrappedError is an error that wraps another error for errors.Is, but has its own text.
type wrappedError struct {
	text    string
	wrapped error // the wrapped error; may be nil
}

func (f *wrappedError) Error() string { return f.text }
func (f *wrappedError) Unwrap() error { return f.wrapped }

// wrapError returns an error whose text is built from format and args. The error wraps "target" for
// errors.Is, but does not include the text of "target".
func wrapError(target error, format string, args ...any) error {
	return &wrappedError{fmt.Sprintf(format, args...), target}
}

// errorCode maps an error to its name in the link protocol.
type errorCode struct {
	name string
	err  error
}

// errorCodes returns all error codes of the protocol.
func errorCodes() [16]errorCode {
	return [...]errorCode{
		{"UNAVAILABLE", message.ErrUnavailable},
		{"UNKNOWN", message.ErrUnknown},
		{"SKIPPED", message.ErrSkipped},
		{"TOOLARGE", message.ErrTooLarge},
		{"KEY", message.ErrKey},
		{"IDEM", message.ErrIdemKey},
		{"WAKE", message.ErrWakeAfter},
		{"MIDAHEAD", message.ErrIDAhead},
		{"MID", message.ErrIDTooLow},
		{"WRONGNODE", message.ErrWrongNode},
		{"SUBSCRIBERS", channel.ErrTooManySubscribers},
		{"PATTERNS", channel.ErrTooManyPatterns},
		{"STREAM", message.ErrStream},
		{"VERSION", message.ErrVersion},
		{"NOMESSAGE", message.ErrNoMessage},
		{"ERR", nil},
	}
}

// encodeError encodes err for the link as "-CODE text".
func encodeError(err error) string {
	for _, c := range errorCodes() {
		if c.err != nil && errors.Is(err, c.err) {
			return "-" + c.name + " " + err.Error()
		}
	}
	return "-ERR " + err.Error()
}

// decodeError decodes the result of encodeError. It returns nil if word is not an encoded error.
func decodeError(word string) error {
	rest, found := strings.CutPrefix(word, "-")
	if !found {
		return nil
	}
	name, text, _ := strings.Cut(rest, " ")
	for _, c := range errorCodes() {
		if c.name == name {
			return &wrappedError{text, c.err}
		}
	}
	return &wrappedError{rest, nil}
}

// quoteUntrusted truncates and escapes untrusted input for use in a line of text.
func quoteUntrusted(word string) string {
	const maxBytes = 64
	quoted := strconv.Quote(word[:min(len(word), maxBytes)])
	return quoted[1 : len(quoted)-1] // without the quotation marks
}
