package resp

import "fmt"

// Error reports input that is not valid RESP or that exceeds a limit. Later input cannot be parsed,
// so the caller must close the connection.
type Error struct {
	// Reason is a short text for a log line or the peer. Bytes from the peer appear only in quotes.
	Reason string
}

func (e *Error) Error() string { return "resp: " + e.Reason }

func errorf(format string, args ...any) *Error {
	return &Error{Reason: fmt.Sprintf(format, args...)}
}
