package resp

// A parser that returns the size 0 has consumed nothing. Its error then says why: it is nil if the
// input is only incomplete.

// Limits holds the limits for one command. Each must be positive: zero allows nothing.
type Limits struct {
	MaxArgs     int // maximum number of arguments, including the command's name
	MaxArgBytes int // maximum size of one argument
	MaxBytes    int // maximum size of the whole encoded command
}

// ParseCommand parses one command, an array of bulk strings, from the start of buf. It appends the
// arguments, which alias buf, to args[:0] and returns them with the number of bytes consumed. If
// the command is incomplete, n is 0 and err is nil; call again when more bytes have been appended
// to buf. Any error is an *Error.
func ParseCommand(args [][]byte, buf []byte, lim Limits) (out [][]byte, n int, err error) {
	return parseBulks(args, buf, '*', lim)
}

// ParseName parses the first argument of a command whose other arguments may not have arrived yet.
// If the first argument is incomplete, n is 0 and err is nil.
func ParseName(buf []byte, lim Limits) (name []byte, n int, err error) {
	_, n, err = parseCount(buf, '*', lim)
	if n == 0 {
		return nil, 0, err
	}
	name, size, err := parseArgument(buf[n:], n, lim)
	if size == 0 {
		return nil, 0, err
	}
	return name, n + size, nil
}

// ParsePush is like ParseCommand, but parses a RESP3 push of bulk strings, such as ">2\r\n$3\r\n…".
func ParsePush(args [][]byte, buf []byte, lim Limits) (out [][]byte, n int, err error) {
	return parseBulks(args, buf, '>', lim)
}

// parseBulks parses a list of bulk strings whose type byte is kind.
func parseBulks(args [][]byte, buf []byte, kind byte, lim Limits) (out [][]byte, n int, err error) {
	out = args[:0]
	count, n, err := parseCount(buf, kind, lim)
	if n == 0 {
		return out, 0, err
	}
	for range count {
		data, size, err := parseArgument(buf[n:], n, lim)
		if size == 0 {
			return out, 0, err
		}
		out = append(out, data)
		n += size
	}
	return out, n, nil
}

// parseCount parses the header of a list whose type byte is kind, and returns the number of
// elements. That number must be between 1 and lim.MaxArgs.
func parseCount(buf []byte, kind byte, lim Limits) (count, n int, err error) {
	count, n, err = parseHeader(buf, kind)
	switch {
	case n == 0:
		return 0, 0, err
	case count < 1:
		return 0, 0, errorf("empty command")
	case count > lim.MaxArgs:
		return 0, 0, errorf("%d arguments, max_arguments is %d", count, lim.MaxArgs)
	}
	return count, n, nil
}

// parseArgument parses one bulk string. The parameter "used" is the number of bytes of the command
// that precede this string. If the string is incomplete, size is 0 and err is nil.
func parseArgument(buf []byte, used int, lim Limits) (data []byte, size int, err error) {
	length, head, err := parseHeader(buf, '$')
	if head == 0 {
		return nil, 0, err
	}
	switch total := used + head + length + len(crlf); {
	case length > lim.MaxArgBytes:
		return nil, 0, errorf("argument of %d bytes, the limit is %d", length, lim.MaxArgBytes)
	case total > lim.MaxBytes:
		return nil, 0, errorf("command of at least %d bytes, max_command_bytes is %d", total, lim.MaxBytes)
	}
	return parseBody(buf, head, length)
}
