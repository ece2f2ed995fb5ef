package link

import (
	"errors"
	"fmt"
	"strings"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// failure is an error that wraps another error for errors.Is, but has its own text.
type failure struct {
	text string
	is   error // the wrapped error; may be nil
}

func (f *failure) Error() string { return f.text }
func (f *failure) Unwrap() error { return f.is }

// fails returns an error whose text is built from format and args. The error wraps the first
// argument, so that errors.Is finds that argument although its text is not included.
func fails(is error, format string, args ...any) error {
	return &failure{fmt.Sprintf(format, args...), is}
}

// code maps an error to its name in the link protocol.
type code struct {
	name string
	is   error
}

// codes returns all error codes of the protocol.
func codes() [12]code {
	return [...]code{
		{"UNAVAILABLE", message.ErrUnavailable},
		{"UNKNOWN", message.ErrUnknown},
		{"SKIPPED", message.ErrSkipped},
		{"TOOLARGE", message.ErrTooLarge},
		{"KEY", message.ErrKey},
		{"IDEM", message.ErrIdemKey},
		{"MIDAHEAD", message.ErrMidAhead},
		{"MID", message.ErrMid},
		{"WRONGNODE", message.ErrWrongNode},
		{"SUBSCRIBERS", channel.ErrSubscribers},
		{"PATTERNS", channel.ErrPatterns},
		{"ERR", nil},
	}
}

// errorWord encodes err for the link as "-CODE text".
func errorWord(err error) string {
	for _, c := range codes() {
		if c.is != nil && errors.Is(err, c.is) {
			return "-" + c.name + " " + err.Error()
		}
	}
	return "-ERR " + err.Error()
}

// wordError decodes the result of errorWord. It returns nil if word is not an encoded error.
func wordError(word string) error {
	rest, found := strings.CutPrefix(word, "-")
	if !found {
		return nil
	}
	name, text, _ := strings.Cut(rest, " ")
	for _, c := range codes() {
		if c.name == name {
			return &failure{text, c.is}
		}
	}
	return &failure{rest, nil}
}
