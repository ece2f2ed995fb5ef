package message

// Match reports whether key matches pattern by the glob rules of Redis, which work on bytes:
//
//   - * matches any sequence of bytes, and ? matches one byte.
//   - [abc] matches one of the listed bytes, [^abc] any other byte, and [a-z] a byte in the range.
//   - \x matches x itself, also within brackets.
//
// An unclosed bracket extends to the end of the pattern.
//
// Match backtracks only to the last star. It takes at most len(pattern) * len(key) steps, and
// usually about their sum.
func Match(pattern, key string) bool {
	if key == "" {
		return pattern == "" // as in Redis, a star does not match the empty key
	}
	// p is the position in the pattern, and retry the position after its last star
	p, retry := 0, -1
	for k, from := 0, 0; k < len(key); {
		if p < len(pattern) && pattern[p] == '*' {
			p++
			retry, from = p, k
			continue
		}
		if size, ok := matchByte(pattern[p:], key[k]); ok {
			p, k = p+size, k+1
			continue
		}
		if retry < 0 {
			return false
		}
		if retry == len(pattern) {
			return true
		}
		from++
		p, k = retry, from
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}

// matchByte reports whether the first element of pattern matches c, and returns the element's
// length. The element must not be a star.
func matchByte(pattern string, c byte) (size int, ok bool) {
	switch {
	case pattern == "":
		return 0, false
	case pattern[0] == '?':
		return 1, true
	case pattern[0] == '[':
		return matchClass(pattern, c)
	case pattern[0] == '\\' && len(pattern) > 1:
		return 2, pattern[1] == c
	}
	return 1, pattern[0] == c
}

// matchClass is like matchByte, for a pattern that begins with a bracket.
func matchClass(pattern string, c byte) (size int, ok bool) {
	at := 1
	isNegated := len(pattern) > 1 && pattern[1] == '^'
	if isNegated {
		at++
	}
	found := false
	for at < len(pattern) && pattern[at] != ']' {
		low, high := pattern[at], pattern[at]
		switch rest := pattern[at:]; {
		case rest[0] == '\\' && len(rest) > 1:
			low, high = rest[1], rest[1]
			at += 2
		case len(rest) > 2 && rest[1] == '-':
			low, high = min(rest[0], rest[2]), max(rest[0], rest[2])
			at += 3
		default:
			at++
		}
		found = found || low <= c && c <= high
	}
	return min(at+1, len(pattern)), found != isNegated
}
