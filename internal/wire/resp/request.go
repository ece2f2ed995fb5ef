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

	// A request that fills the limit and is still incomplete can only exceed it.
	isIncomplete := n == 0 && err == nil
	if isIncomplete && len(buf) == lim.MaxBytes {
		err = requestTooLongError(len(buf)+1, lim)
	}
	return out, n, err
}

// parseArray parses an array of bulk strings. It tries the fast path first for each header, and the
// general parser if the fast path consumes nothing. n is the offset of the next header.
func parseArray(out [][]byte, buf []byte, lim Limits) ([][]byte, int, error) {
	count, n := parseShortHeader(buf)
	if n == 0 {
		var err error
		count, n, err = parseCountHeader(buf)
		if n == 0 {
			return out, 0, err
		}
	}
	if count > lim.MaxArgs {
		return out, 0, tooManyArgsError(count, lim)
	}

	for range count {
		var length, head int
		if n < len(buf) && buf[n] == '$' {
			length, head = parseShortHeader(buf[n:])
		}
		if head == 0 {
			var err error
			length, head, err = parseLengthHeader(buf[n:])
			if head == 0 {
				return out, 0, err
			}
		}

		start := n + head
		end := start + length
		n = end + len(crlf)
		if length > lim.MaxArgBytes || n > lim.MaxBytes {
			return out, 0, tooLongError(length, n, lim)
		}
		if n > len(buf) {
			return out, 0, nil
		}
		out = append(out, buf[start:end:end])
	}
	return out, n, nil
}

// parseShortHeader is the fast path for a line such as "*3\r\n", whose first byte the caller has
// checked. It handles the common case of a complete line with at most eight digits, whose value is
// therefore below all limits of Redis. In any other case n is 0. It must stay small enough for the
// compiler to inline it.
func parseShortHeader(buf []byte) (value, n int) {
	// The loop must also reach the CR, so it accepts one digit less than maxDigits.
	for at := 1; at < len(buf) && at <= maxDigits; at++ {
		c := buf[at]
		if '0' <= c && c <= '9' {
			value = value*10 + int(c-'0')
			continue
		}

		// The line must end here, after at least one digit. As in cutHeader, any byte after the CR
		// counts as the LF, but it must have arrived.
		if c != '\r' || at+1 == len(buf) || at == 1 {
			break
		}
		// A number may begin with a zero only if it is "0".
		if buf[1] == '0' && at > 2 {
			break
		}
		return value, at + len(crlf)
	}
	return 0, 0
}

// parseCountHeader parses the line that announces the number of arguments. A negative count is
// returned as 0. If the line is incomplete or invalid, n is 0.
func parseCountHeader(buf []byte) (count, n int, err error) {
	line, n, err := cutHeader(buf, "too big mbulk count string")
	if n == 0 {
		return 0, 0, err
	}
	v, ok := parseInteger(line[len("*"):])
	if !ok || v > math.MaxInt32 {
		return 0, 0, protocolError("invalid multibulk length")
	}
	return int(max(v, 0)), n, nil
}

// parseLengthHeader parses the line that announces the length of an argument. If the line is
// incomplete or invalid, n is 0.
func parseLengthHeader(buf []byte) (length, n int, err error) {
	line, n, err := cutHeader(buf, "too big bulk count string")
	if n == 0 {
		return 0, 0, err
	}
	if buf[0] != '$' {
		return 0, 0, wrongTypeError('$', buf[0])
	}
	v, ok := parseInteger(line[len("$"):])
	if !ok || v < 0 || v > maxBulk {
		return 0, 0, protocolError("invalid bulk length")
	}
	return int(v), n, nil
}

// cutHeader returns the first line of buf, and its size with the line end. Like Redis, it takes any
// byte after the CR for the LF. If the line is incomplete or too long, n is 0.
func cutHeader(buf []byte, tooLongReason string) (line []byte, n int, err error) {
	end, err := findLineEnd(buf, '\r', tooLongReason)
	if end < 0 || end+len(crlf) > len(buf) {
		return nil, 0, err
	}
	return buf[:end], end + len(crlf), nil
}

// findLineEnd returns the index of the byte that terminates the first line of buf, or -1 if that
// byte has not arrived yet. If the line is too long, findLineEnd returns -1 and an error with the
// given reason. A terminator after a NUL byte is not found, because Redis searches for it with
// strchr.
func findLineEnd(buf []byte, terminator byte, tooLongReason string) (at int, err error) {
	within := buf[:min(len(buf), maxLine+1)]
	at = bytes.IndexByte(within, terminator)
	switch {
	case at >= 0 && bytes.IndexByte(within[:at], 0) < 0:
		return at, nil
	case len(buf) > maxLine:
		return -1, protocolError(tooLongReason)
	}
	return -1, nil
}

// parseInteger parses a decimal number like string2ll in Redis. It rejects a plus sign, leading
// zeros and surrounding spaces.
func parseInteger(text []byte) (v int64, ok bool) {
	digits := bytes.TrimPrefix(text, []byte("-"))
	if len(digits) == 0 || digits[0] == '+' {
		return 0, false
	}
	if digits[0] == '0' && len(text) > 1 { // This also rejects "-0".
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
		return argumentTooLongError(length, lim)
	}
	return requestTooLongError(total, lim)
}

func argumentTooLongError(length int, lim Limits) *Error {
	return protocolError(fmt.Sprintf("argument of %d bytes, the limit is %d", length, lim.MaxArgBytes))
}

func requestTooLongError(total int, lim Limits) *Error {
	return protocolError(fmt.Sprintf("request of at least %d bytes, max_command_bytes is %d", total, lim.MaxBytes))
}
