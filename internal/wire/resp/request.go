package resp

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
)

// These are the limits of Redis 7.0. They apply in addition to the configured Limits.
const (
	maxLine = 64 << 10  // maximum bytes in a line, without the line end
	maxBulk = 512 << 20 // maximum bytes in an argument (proto-max-bulk-len in Redis)
)

// ParseRequest parses one request of a Redis client from the start of buf. A request is an array of
// bulk strings or, if inline is true, a line of words. The grammar is that of Redis 7.0, which is
// looser than ParseCommand's: "*0", "*-1" and empty lines are requests without arguments, which the
// caller should skip, and the two bytes after an argument are not checked to be CR LF.
//
// ParseRequest appends the arguments to args[:0] and returns them with the number of bytes
// consumed. The arguments alias buf, except for quoted words. If the request is incomplete, n is 0
// and err is nil; call again when more bytes have been appended to buf. Any error is an *Error. Its
// Reason is worded as in Redis, to be sent with AppendError after the prefix "ERR ".
func ParseRequest(args [][]byte, buf []byte, lim Limits, inline bool) (out [][]byte, n int, err error) {
	buf = buf[:min(len(buf), lim.MaxBytes)]
	switch {
	case len(buf) == 0:
		return args[:0], 0, nil
	case buf[0] == '*':
		out, n, err = parseArray(args[:0], buf, lim)
	case inline:
		out, n, err = parseInline(args[:0], buf, lim)
	default:
		return args[:0], 0, wrongTypeError('*', buf[0])
	}
	if n == 0 && err == nil && len(buf) == lim.MaxBytes {
		err = tooLongError(0, len(buf)+1, lim)
	}
	return out, n, err
}

// parseArray parses an array of bulk strings.
func parseArray(out [][]byte, buf []byte, lim Limits) ([][]byte, int, error) {
	count, n := parseShortHeader(buf)
	if n == 0 {
		var err error
		count, n, err = parseAnyHeader(buf, true)
		if n == 0 || err != nil {
			return out, 0, err
		}
	}
	if count > lim.MaxArgs {
		return out, 0, tooManyArgsError(count, lim)
	}
	for range count {
		length, head := 0, 0
		if n < len(buf) && buf[n] == '$' {
			length, head = parseShortHeader(buf[n:])
		}
		if head == 0 {
			var err error
			length, head, err = parseAnyHeader(buf[n:], false)
			if head == 0 || err != nil {
				return out, 0, err
			}
		}
		from := n + head
		n = from + length + len(crlf)
		if length > lim.MaxArgBytes || n > lim.MaxBytes {
			return out, 0, tooLongError(length, n, lim)
		}
		if n > len(buf) {
			return out, 0, nil
		}
		out = append(out, buf[from:from+length:from+length])
	}
	return out, n, nil
}

// parseShortHeader is the fast path for a line such as "*3\r\n". It handles the common case of a
// complete line with at most eight digits, whose value is therefore below all limits of Redis. In
// any other case n is 0.
func parseShortHeader(buf []byte) (value, n int) {
	for at := 1; at < len(buf) && at <= maxDigits; at++ {
		switch c := buf[at]; {
		case '0' <= c && c <= '9':
			value = value*10 + int(c-'0')
		case c == '\r' && at+1 < len(buf) && at > 1 && (buf[1] != '0' || at == 2):
			return value, at + len(crlf)
		default:
			return 0, 0
		}
	}
	return 0, 0
}

// parseAnyHeader parses a line that announces the number of arguments (if isCount is true) or the
// length of an argument. If the line is incomplete, n is 0 and err is nil. A negative count is
// returned as 0.
func parseAnyHeader(buf []byte, isCount bool) (value, n int, err error) {
	reason := "too big bulk count string"
	if isCount {
		reason = "too big mbulk count string"
	}
	end, err := findLineEnd(buf, '\r', reason)
	switch {
	case err != nil:
		return 0, 0, err
	case end < 0 || end+1 == len(buf):
		return 0, 0, nil
	case !isCount && buf[0] != '$':
		return 0, 0, wrongTypeError('$', buf[0])
	}
	v, ok := parseInteger(buf[1:end])
	switch {
	case isCount && (!ok || v > math.MaxInt32):
		return 0, 0, protocolError("invalid multibulk length")
	case !isCount && (!ok || v < 0 || v > maxBulk):
		return 0, 0, protocolError("invalid bulk length")
	}
	return int(max(v, 0)), end + len(crlf), nil
}

// findLineEnd returns the index of the byte that terminates the first line of buf, or -1 if that
// byte has not arrived yet. The parameter "end" is the terminator to look for. If the line is too
// long, findLineEnd returns an error with the given reason. A terminator after a NUL byte is not
// found, because Redis searches for it with strchr.
func findLineEnd(buf []byte, end byte, reason string) (at int, err error) {
	within := buf[:min(len(buf), maxLine+1)]
	at = bytes.IndexByte(within, end)
	switch {
	case at >= 0 && bytes.IndexByte(within[:at], 0) < 0:
		return at, nil
	case len(buf) > maxLine:
		return 0, protocolError(reason)
	}
	return -1, nil
}

// parseInteger parses a decimal number like string2ll in Redis. It rejects a plus sign, leading
// zeros and surrounding spaces.
func parseInteger(text []byte) (v int64, ok bool) {
	digits := bytes.TrimPrefix(text, []byte("-"))
	if len(digits) == 0 || digits[0] == '+' || digits[0] == '0' && len(text) > 1 {
		return 0, false
	}
	v, err := strconv.ParseInt(string(text), 10, 64)
	return v, err == nil
}

func protocolError(reason string) *Error { return &Error{Reason: "Protocol error: " + reason} }

// wrongTypeError returns the error for a wrong type byte. Like Redis, it includes the peer's byte
// without escaping it. That is safe because AppendError replaces CR and LF.
func wrongTypeError(kind, got byte) *Error {
	return protocolError("expected '" + string([]byte{kind}) + "', got '" + string([]byte{got}) + "'")
}

func tooManyArgsError(count int, lim Limits) *Error {
	return protocolError(fmt.Sprintf("%d arguments, max_arguments is %d", count, lim.MaxArgs))
}

// tooLongError returns the error for the size limit that was exceeded. length is the size of the
// current argument, and total is the size of the request so far, including that argument.
func tooLongError(length, total int, lim Limits) *Error {
	if length > lim.MaxArgBytes {
		return protocolError(fmt.Sprintf("argument of %d bytes, the limit is %d", length, lim.MaxArgBytes))
	}
	return protocolError(fmt.Sprintf("request of at least %d bytes, max_command_bytes is %d", total, lim.MaxBytes))
}
