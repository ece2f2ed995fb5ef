package message

import (
	"errors"
	"strconv"
)

// ErrFields is returned for a payload that is not a valid list of fields.
var ErrFields = errors.New("payload is no list of fields and values")

// AppendFields appends to dst a payload whose Form is Fields. The slice fields holds names and
// values in turn. The payload is a RESP array of bulk strings, such as
// "*2\r\n$1\r\na\r\n$1\r\n1\r\n", so that it can be sent to Redis clients unchanged.
func AppendFields(dst []byte, fields [][]byte) []byte {
	dst = appendLength(dst, '*', len(fields))
	for _, f := range fields {
		dst = appendLength(dst, '$', len(f))
		dst = append(dst, f...)
		dst = append(dst, "\r\n"...)
	}
	return dst
}

func appendLength(dst []byte, kind byte, n int) []byte {
	dst = append(dst, kind)
	dst = strconv.AppendInt(dst, int64(n), 10)
	return append(dst, "\r\n"...)
}

// EachField calls yield with the name and value of each field, in order, in a payload whose Form is
// Fields. The slices passed to yield point into the payload. If the payload is malformed, EachField
// yields the fields before the error and returns ErrFields.
func EachField(payload []byte, yield func(name, value []byte)) error {
	count, rest, ok := takeLength(payload, '*')
	if !ok || count%2 != 0 {
		return ErrFields
	}
	for ; count > 0; count -= 2 {
		var name, value []byte
		name, rest, ok = takeBulk(rest)
		if !ok {
			return ErrFields
		}
		value, rest, ok = takeBulk(rest)
		if !ok {
			return ErrFields
		}
		yield(name, value)
	}
	if len(rest) > 0 {
		return ErrFields
	}
	return nil
}

// takeBulk parses "$LEN\r\nDATA\r\n" at the start of b.
func takeBulk(b []byte) (data, rest []byte, ok bool) {
	n, b, ok := takeLength(b, '$')
	if !ok || n > len(b) {
		return nil, nil, false
	}
	rest, ok = takeLineEnd(b[n:])
	return b[:n:n], rest, ok
}

// takeLength parses a RESP length line such as "$12\r\n" at the start of b. The line must begin
// with the byte given as kind, and its number may have at most nine digits.
func takeLength(b []byte, kind byte) (n int, rest []byte, ok bool) {
	const maxDigits = 9
	if len(b) == 0 || b[0] != kind {
		return 0, nil, false
	}
	b = b[1:]

	digits := 0
	for digits < min(len(b), maxDigits) && '0' <= b[digits] && b[digits] <= '9' {
		n = n*10 + int(b[digits]-'0')
		digits++
	}
	hasLeadingZero := digits > 1 && b[0] == '0'
	if digits == 0 || hasLeadingZero {
		return 0, nil, false
	}

	rest, ok = takeLineEnd(b[digits:])
	return n, rest, ok
}

// takeLineEnd parses "\r\n" at the start of b.
func takeLineEnd(b []byte) (rest []byte, ok bool) {
	if len(b) < 2 || string(b[:2]) != "\r\n" {
		return nil, false
	}
	return b[2:], true
}
