package resp

import "strings"

// parseInline parses a line of words, which Redis calls an inline command. The line ends in LF or
// CR LF.
func parseInline(out [][]byte, buf []byte, lim Limits) ([][]byte, int, error) {
	end, err := findLineEnd(buf, '\n', "too big inline request")
	if end < 0 {
		return out, 0, err
	}

	line := buf[:end] // A final CR is white space.
	for {
		for len(line) > 0 && isSpace(line[0]) {
			line = line[1:]
		}
		if len(line) == 0 {
			return out, end + 1, nil
		}
		arg, rest, ok := cutWord(line)
		switch {
		case !ok:
			return out, 0, protocolError("unbalanced quotes in request")
		case len(out) == lim.MaxArgs:
			return out, 0, tooManyArgsError(len(out)+1, lim)
		case len(arg) > lim.MaxArgBytes:
			return out, 0, argumentTooLongError(len(arg), lim)
		}
		out = append(out, arg)
		line = rest
	}
}

// cutWord parses the first word of line like sdssplitargs in Redis. A word may end in a quoted
// part, so ab"c d" is the word `abc d`. A word without quotes aliases line. The result ok is false
// if a quote is not closed, or if the word continues after the closing quote.
func cutWord(line []byte) (word, rest []byte, ok bool) {
	for at, c := range line {
		switch c {
		case ' ', '\n', '\r', '\t':
			return line[:at:at], line[at:], true
		case '"', '\'':
			// The limited capacity makes cutQuoted append to a copy, so line stays unchanged.
			return cutQuoted(line[:at:at], line[at+1:], c)
		}
	}
	return line[:len(line):len(line)], nil, true
}

// cutQuoted is like cutWord for the text after an opening quote. It appends the quoted bytes to
// "start", the part of the word before that quote. In single quotes, the only escape is \'.
func cutQuoted(start, text []byte, quote byte) (word, rest []byte, ok bool) {
	word = start
	for len(text) > 0 {
		c, size := text[0], 1
		if c == quote {
			rest = text[1:]
			return word, rest, len(rest) == 0 || isSpace(rest[0])
		}

		mayEscape := c == '\\' && len(text) > 1
		switch {
		case mayEscape && quote == '"':
			c, size = parseEscape(text[1:])
		case mayEscape && text[1] == '\'':
			c, size = '\'', 2
		}
		word = append(word, c)
		text = text[size:]
	}
	return nil, nil, false
}

// parseEscape decodes an escape sequence. text is the input after the backslash, and size is the
// length of the sequence including the backslash.
func parseEscape(text []byte) (c byte, size int) {
	if text[0] == 'x' && len(text) > 2 {
		high, low := hexValue(text[1]), hexValue(text[2])
		if high >= 0 && low >= 0 {
			return byte(high<<4 | low), 4
		}
	}
	if at := strings.IndexByte("nrtba", text[0]); at >= 0 {
		return "\n\r\t\b\a"[at], 2 // the character that the letter stands for
	}
	return text[0], 2
}

// hexValue returns the value of the hexadecimal digit c, or -1 if c is not such a digit.
func hexValue(c byte) int {
	switch {
	case '0' <= c && c <= '9':
		return int(c - '0')
	case 'a' <= c && c <= 'f':
		return int(c-'a') + 10
	case 'A' <= c && c <= 'F':
		return int(c-'A') + 10
	}
	return -1
}

// isSpace reports whether c is white space, like isspace in C.
func isSpace(c byte) bool {
	switch c {
	case ' ', '\t', '\n', '\v', '\f', '\r':
		return true
	}
	return false
}
