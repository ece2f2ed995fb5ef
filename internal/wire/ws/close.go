package ws

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"
)

// These are the status codes of a Close frame, from RFC 6455 section 7.4.1 and the IANA registry.
const (
	CloseNormal      = 1000
	CloseGoingAway   = 1001
	CloseProtocol    = 1002
	CloseUnsupported = 1003
	CloseNoStatus    = 1005 // never sent; means that the frame had no code
	CloseInvalidData = 1007
	ClosePolicy      = 1008
	CloseTooBig      = 1009
	CloseInternal    = 1011
	CloseRestart     = 1012
	CloseTryLater    = 1013
)

// closeBadGateway is the highest code that the IANA registry assigns for use in a frame, apart from
// those of libraries and applications.
const closeBadGateway = 1014

// maxReason is the maximum length of a close reason in bytes. The code takes the other two bytes.
const maxReason = maxControl - 2

// CloseError reports invalid input from the peer. The caller must close the connection with Code
// and Reason.
type CloseError struct {
	Code   int    // CloseProtocol, CloseInvalidData or CloseTooBig
	Reason string // at most 123 bytes; contains no text from the peer

	// Start is the inflated beginning of a message that is too big, if Parser.KeepStart is set. It
	// is valid until the next call of Next.
	Start []byte
}

func (e *CloseError) Error() string {
	return fmt.Sprintf("websocket: %s (%d)", e.Reason, e.Code)
}

func protocolError(format string, args ...any) *CloseError {
	return &CloseError{Code: CloseProtocol, Reason: fmt.Sprintf(format, args...)}
}

func tooBigError(limit int) *CloseError {
	return &CloseError{Code: CloseTooBig, Reason: fmt.Sprintf("message larger than %d bytes", limit)}
}

// AppendCloseBody appends the payload of a Close frame, for use with AppendMasked. The payload is
// the code followed by the reason, which is truncated at a character boundary if it is too long.
// For CloseNoStatus the payload is empty.
func AppendCloseBody(dst []byte, code int, reason string) []byte {
	if code == CloseNoStatus {
		return dst
	}
	dst = binary.BigEndian.AppendUint16(dst, uint16(code))
	return append(dst, truncateReason(reason)...)
}

// truncateReason truncates reason at a character boundary so that it fits in a Close frame.
func truncateReason(reason string) string {
	if len(reason) <= maxReason {
		return reason
	}
	end := maxReason
	for end > 0 && !utf8.RuneStart(reason[end]) {
		end--
	}
	return reason[:end]
}

// parseClose parses the payload of a Close frame. See RFC 6455 section 5.5.1.
func parseClose(payload []byte) (code int, reason string, err error) {
	if len(payload) == 0 {
		return CloseNoStatus, "", nil
	}
	if len(payload) == 1 {
		return 0, "", protocolError("Close frame with half a code")
	}
	code = int(binary.BigEndian.Uint16(payload))
	if !isSendable(code) {
		return 0, "", protocolError("close code %d", code)
	}
	if !utf8.Valid(payload[2:]) {
		return 0, "", &CloseError{Code: CloseInvalidData, Reason: "close reason is not UTF-8"}
	}
	return code, string(payload[2:]), nil
}

// isSendable reports whether code may appear in a Close frame. It allows the codes of RFC 6455
// section 7.4, and 1012 to 1014 from the IANA registry.
func isSendable(code int) bool {
	switch {
	case CloseNormal <= code && code <= CloseUnsupported:
		return true
	case CloseInvalidData <= code && code <= closeBadGateway:
		return true
	}
	return 3000 <= code && code < 5000 // These codes belong to libraries and applications.
}
