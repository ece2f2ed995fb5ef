package web

import "bytes"

// HasMoreElements reports whether the arrays in a JSON text have more than limit elements in total.
// It does not count the arrays inside members that have the name rawMember, which the caller must
// keep as text. Call it before decoding a large body, because an element of three bytes can take
// hundreds of bytes in memory. It does not check the syntax, and does not allocate.
func HasMoreElements(text []byte, limit int, rawMember string) bool {
	if bytes.Count(text, []byte(","))+bytes.Count(text, []byte("[")) <= limit {
		return false
	}
	var (
		isArray         [64]bool // for each open array or object; deeper ones count as arrays
		depth, rawDepth int      // rawDepth is the depth of the raw member's value, or 0 outside of it
		name            []byte   // the last string
	)
	for i := 0; i < len(text) && limit >= 0; i++ {
		switch c := text[i]; c {
		case '"':
			start := i + 1
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
			name = text[start:min(i, len(text))]
		case '[', '{':
			isMember := depth > 0 && depth < len(isArray) && !isArray[depth]
			depth++
			if rawDepth == 0 && isMember && bytes.EqualFold(name, []byte(rawMember)) {
				rawDepth = depth
			}
			if depth < len(isArray) {
				isArray[depth] = c == '['
			}
			if c == '[' && rawDepth == 0 && !bytes.HasPrefix(text[i:], []byte("[]")) {
				limit--
			}
		case ']', '}':
			if depth == rawDepth {
				rawDepth = 0
			}
			depth = max(depth-1, 0)
		case ',':
			if rawDepth == 0 && (depth >= len(isArray) || isArray[depth]) {
				limit--
			}
		}
	}
	return limit < 0
}
