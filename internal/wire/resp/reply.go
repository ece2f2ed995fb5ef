package resp

// ParseReply parses one server reply from the start of buf: a line ("+…" or "-…") or a bulk string.
// kind is the reply's first byte, '+', '-' or '$'. data is its text, which aliases buf and is at
// most maxBytes long. n is the number of bytes consumed. If the reply is incomplete, n is 0 and err
// is nil; call again when more bytes have been appended to buf. Any error is an *Error.
func ParseReply(buf []byte, maxBytes int) (kind byte, data []byte, n int, err error) {
	if len(buf) == 0 {
		return 0, nil, 0, nil
	}
	switch buf[0] {
	case '+', '-':
		data, n, err = parseLine(buf, maxBytes)
	case '$':
		data, n, err = parseBulk(buf, maxBytes)
	default:
		err = errorf("%q where a reply is due", buf[0])
	}
	if n == 0 {
		return 0, nil, 0, err
	}
	return buf[0], data, n, nil
}

// parseBulk parses "$LEN\r\nDATA\r\n".
func parseBulk(buf []byte, maxBytes int) (data []byte, n int, err error) {
	length, head, err := parseHeader(buf, '$')
	if head == 0 {
		return nil, 0, err
	}
	if length > maxBytes {
		return nil, 0, errorf("reply of %d bytes, the limit is %d", length, maxBytes)
	}
	return parseBody(buf, head, length)
}

// parseLine parses "+TEXT\r\n" or "-TEXT\r\n", where TEXT contains neither CR nor LF.
func parseLine(buf []byte, maxBytes int) (data []byte, n int, err error) {
	for at := 1; at < len(buf); at++ {
		if buf[at] == '\r' || buf[at] == '\n' {
			n, err = parseLineEnd(buf, at)
			return buf[1:at:at], n, err
		}
		if at > maxBytes {
			return nil, 0, errorf("line of at least %d bytes, the limit is %d", at, maxBytes)
		}
	}
	return nil, 0, nil
}
