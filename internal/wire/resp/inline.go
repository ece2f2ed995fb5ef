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
		arg, size := parseWord(line)
		switch {
		case size == 0:
			return out, 0, protocolError("unbalanced quotes in request")
		case len(out) == lim.MaxArgs:
			return out, 0, tooManyArgsError(len(out)+1, lim)
		case len(arg) > lim.MaxArgBytes:
			return out, 0, argumentTooLongError(len(arg), lim)
		}
		out = append(out, arg)
		line = line[size:]
	}
}

// parseWord parses the first word of line like sdssplitargs in Redis. A word without quotes aliases
// line. size is 0 if a quote is not closed, or if the word continues after the closing quote.
func parseWord(line []byte) (arg []byte, size int) {
	for at, c := range line {
		switch c {
		case ' ', '\n', '\r', '\t':
			return line[:at:at], at
		case '"', '\'':
			// The limited capacity makes parseQuoted append to a copy, so line stays unchanged.
			return parseQuoted(line[:at:at], line, at+1)
		}
	}
	return line[:len(line):len(line)], len(line)
}

// parseQuoted parses the quoted part of a word, which begins at line[at], and appends it to arg,
// the part before the opening quote. In single quotes, the only escape is \'.
func parseQuoted(arg, line []byte, at int) ([]byte, int) {
	quote := line[at-1]
	for at < len(line) {
		c, size := line[at], 1
		if c == quote {
			return arg, endAfterQuote(line, at+1)
		}

		mayEscape := c == '\\' && at+1 < len(line)
		switch {
		case mayEscape && quote == '"':
			c, size = parseEscape(line[at+1:])
		case mayEscape && line[at+1] == '\'':
			c, size = '\'', 2
		}
		arg = append(arg, c)
		at += size
	}
	return nil, 0
}

// endAfterQuote checks that a word ends after its closing quote. The parameter "end" is the offset
// after that quote. endAfterQuote returns that offset, or 0 if the word continues.
func endAfterQuote(line []byte, end int) int {
	if end < len(line) && !isSpace(line[end]) {
		return 0
	}
	return end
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
