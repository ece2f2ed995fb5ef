package message

import "strings"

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
		return pattern == "" // As in Redis, a star does not match the empty key.
	}

	// The last star so far is followed by afterStar in the pattern, and by keyAfterStar in the key.
	var afterStar, keyAfterStar string
	hasStar := false
	for key != "" {
		if pattern != "" && pattern[0] == '*' {
			pattern = pattern[1:]
			if pattern == "" {
				return true // A final star matches the rest of the key.
			}
			hasStar = true
			afterStar, keyAfterStar = pattern, key
			continue
		}
		if size, ok := matchByte(pattern, key[0]); ok {
			pattern, key = pattern[size:], key[1:]
			continue
		}
		if !hasStar {
			return false
		}

		// Let the last star match one more byte, and try again. There is such a byte, because key is
		// a suffix of keyAfterStar. Each retry shortens keyAfterStar, so the loop ends.
		keyAfterStar = keyAfterStar[1:]
		pattern, key = afterStar, keyAfterStar
	}
	return strings.TrimLeft(pattern, "*") == "" // Only stars match the empty rest of the key.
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
	rest, isNegated := strings.CutPrefix(pattern[len("["):], "^")
	isListed := false
	for rest != "" && rest[0] != ']' {
		low, high, itemSize := parseRange(rest)
		if low <= c && c <= high {
			isListed = true
		}
		rest = rest[itemSize:]
	}

	size = len(pattern) - len(strings.TrimPrefix(rest, "]"))
	if isNegated {
		return size, !isListed
	}
	return size, isListed
}

// parseRange parses the first item within brackets, which is a range or a single byte. It returns
// the lowest and the highest byte that match, and the item's length.
func parseRange(items string) (low, high byte, size int) {
	switch {
	case len(items) > 1 && items[0] == '\\':
		return items[1], items[1], 2
	case len(items) > 2 && items[1] == '-':
		return min(items[0], items[2]), max(items[0], items[2]), 3
	}
	return items[0], items[0], 1
}
