package resp

import (
	"bytes"
	"math"
	"strconv"
)

// A request has two kinds of header lines:
//
//	*2\r\n  $4\r\n  ECHO\r\n  $2\r\n  hi\r\n
//	count   length            length
//
// Their parsers accept exactly what Redis accepts. For example, they take any byte after a CR for
// the LF. The result n is the size of the line with its end.

// These are the limits of Redis 7.0. They apply in addition to the configured Limits.
const (
	maxLine = 64 << 10  // maximum bytes in a line, without the line end
	maxBulk = 512 << 20 // maximum bytes in an argument (proto-max-bulk-len in Redis)
)

// parseShortHeader is the fast path for a line such as "*3\r\n", whose first byte the caller has
// checked. It handles the common case of a complete line with at most eight digits, whose value is
// therefore below all limits of Redis. In any other case n is 0. It must stay small enough for the
// compiler to inline it.
func parseShortHeader(buf []byte) (value, n int) {
	const maxShortDigits = 8
	for digits, c := range buf[len("*"):] { // The index is the number of digits before c.
		if '0' <= c && c <= '9' && digits < maxShortDigits {
			value = value*10 + int(c-'0')
			continue
		}

		n = len("*") + digits + len(crlf)
		if c != '\r' || n > len(buf) { // The line does not end here, or its end is incomplete.
			break
		}
		if digits == 0 { // The number is missing.
			break
		}
		if digits > 1 && buf[1] == '0' { // The number has a leading zero.
			break
		}
		return value, n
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

// cutHeader returns the first line of buf, and its size with the line end. If the line is
// incomplete or too long, n is 0.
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
