// Package resp implements the syntax of RESP, the Redis protocol. It parses commands and encodes
// replies.
//
//	"*2\r\n$3\r\nsub\r\n$1\r\nk\r\n" ── ParseCommand ──> ["sub" "k"]
//	"ECHO 'a b'\r\n"                 ── ParseRequest ──> ["ECHO" "a b"]
//
// ParseCommand accepts only the form that clients of the subscriber protocol send. ParseRequest
// accepts everything that Redis accepts. The parsers guarantee the following:
//
//   - A length that the peer announces is checked against a limit as soon as its line is complete,
//     and causes no allocation.
//   - The result does not depend on how the input was split into reads.
//   - Parsing an incomplete command again from its start takes time proportional to the number of
//     arguments, not to the number of bytes.
//   - The number of consumed bytes is 0 if the input is incomplete, and also with every error.
//
// The package does no I/O and does not interpret commands.
package resp

// maxDigits is the maximum number of digits in a length or a count. Nine digits fit in an int on
// every platform and are enough for any limit.
const maxDigits = 9

// crlf terminates each line and each bulk string.
const crlf = "\r\n"

// parseBody parses the data of a bulk string and the CR LF after it. The parameter "head" is the
// size of the string's header at the start of buf, and length is the size of the data, both in
// bytes. If the string is incomplete, size is 0 and err is nil.
func parseBody(buf []byte, head, length int) (data []byte, size int, err error) {
	end := head + length
	if len(buf) <= end {
		return nil, 0, nil
	}
	size, err = parseLineEnd(buf, end)
	if size == 0 {
		return nil, 0, err
	}
	return buf[head:end:end], size, nil
}

// parseHeader parses a line such as "*3\r\n": the byte kind, a decimal number without a sign or
// leading zeros, and CR LF. If the line is incomplete, n is 0 and err is nil.
func parseHeader(buf []byte, kind byte) (value, n int, err error) {
	if len(buf) == 0 {
		return 0, 0, nil
	}
	if buf[0] != kind {
		return 0, 0, errorf("%q where %q is due", buf[0], kind)
	}
	at := 1
	for at < len(buf) && '0' <= buf[at] && buf[at] <= '9' {
		hasLeadingZero := at > 1 && value == 0
		if at > maxDigits || hasLeadingZero {
			return 0, 0, errorf("number after %q is too long", kind)
		}
		value = value*10 + int(buf[at]-'0')
		at++
	}
	switch {
	case at == len(buf):
		return 0, 0, nil
	case at == 1:
		return 0, 0, errorf("%q where a number is due", buf[at])
	}
	n, err = parseLineEnd(buf, at)
	return value, n, err
}

// parseLineEnd parses the CR LF that begins at buf[at], which must exist, and returns the offset
// after it. If the LF has not arrived yet, end is 0 and err is nil.
func parseLineEnd(buf []byte, at int) (end int, err error) {
	switch {
	case buf[at] != '\r':
		return 0, errorf("%q where CR LF is due", buf[at])
	case at+1 == len(buf):
		return 0, nil
	case buf[at+1] != '\n':
		return 0, errorf("CR without LF")
	}
	return at + len(crlf), nil
}
