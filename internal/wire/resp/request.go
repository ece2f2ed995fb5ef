package resp

import "fmt"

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

// parseArray parses an array of bulk strings, whose header lines are described in
// request_header.go. For each header, it tries parseShortHeader first, and then the general parser.
func parseArray(out [][]byte, buf []byte, lim Limits) (_ [][]byte, n int, err error) {
	count, head := parseShortHeader(buf)
	if head == 0 {
		count, head, err = parseCountHeader(buf)
	}
	if head == 0 {
		return out, 0, err
	}
	if count > lim.MaxArgs {
		return out, 0, tooManyArgsError(count, lim)
	}

	at := head // the offset of the next argument
	for range count {
		var length, head int
		if at < len(buf) && buf[at] == '$' {
			length, head = parseShortHeader(buf[at:])
		}
		if head == 0 {
			length, head, err = parseLengthHeader(buf[at:])
			if head == 0 {
				return out, 0, err
			}
		}

		start := at + head
		end := start + length
		next := end + len(crlf)
		switch {
		case length > lim.MaxArgBytes:
			return out, 0, argumentTooLongError(length, lim)
		case next > lim.MaxBytes:
			return out, 0, requestTooLongError(next, lim)
		case next > len(buf):
			return out, 0, nil
		}
		out = append(out, buf[start:end:end])
		at = next
	}
	return out, at, nil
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

func argumentTooLongError(length int, lim Limits) *Error {
	return protocolError(fmt.Sprintf("argument of %d bytes, the limit is %d", length, lim.MaxArgBytes))
}

func requestTooLongError(total int, lim Limits) *Error {
	return protocolError(fmt.Sprintf("request of at least %d bytes, max_command_bytes is %d", total, lim.MaxBytes))
}
