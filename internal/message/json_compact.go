package message

import "strings"

// MaxDepth is the deepest nesting of objects and arrays that counts as JSON. A reply adds its own
// levels around a payload, and a reader that cannot parse the reply loses the other messages in it
// too. The parsers of PHP and Swift stop at 512 levels, and that of Python before 1,000.
const MaxDepth = 500

// appendCompact appends text without the white space between its tokens, and reports whether
// IsJSON(text) is true. It is several times faster than json.Compact. It uses no library, because
// package client imports this package and must have no dependencies.
func appendCompact(dst, text []byte) (out []byte, ok bool) {
	c := compactor{out: dst, text: text}
	if c.scanValue(MaxDepth) && c.at == len(text) {
		return append(c.out, text[c.copied:]...), true
	}
	return dst, false
}

// IsJSON reports whether text is one JSON value with at most MaxDepth levels.
func IsJSON(text []byte) bool { return IsJSONWithin(text, MaxDepth) }

// IsJSONWithin is like IsJSON with another limit for the levels of objects and arrays.
func IsJSONWithin(text []byte, depth int) bool {
	c := compactor{text: text, onlyChecks: true}
	return c.scanValue(depth) && c.at == len(text)
}

// A compactor checks JSON text (RFC 8259) and removes its white space. Each scan method advances
// over one element of the grammar, and reports whether that element is valid.
type compactor struct {
	text   []byte
	at     int    // index of the next byte of text
	out    []byte // ends with the compact form of text[:copied]
	copied int

	onlyChecks bool // out stays empty
}

// accept advances over the next byte if it is b, and reports whether it did.
func (c *compactor) accept(b byte) bool {
	if c.at == len(c.text) || c.text[c.at] != b {
		return false
	}
	c.at++
	return true
}

// acceptAny is like accept for any of the bytes in set.
func (c *compactor) acceptAny(set string) bool {
	if c.at == len(c.text) || strings.IndexByte(set, c.text[c.at]) < 0 {
		return false
	}
	c.at++
	return true
}

func (c *compactor) dropSpace() {
	start := c.at
	for c.at < len(c.text) && c.text[c.at] <= ' ' && c.acceptAny(" \t\r\n") {
		continue
	}
	if c.at > start && !c.onlyChecks {
		c.out, c.copied = append(c.out, c.text[c.copied:start]...), c.at
	}
}

// scanValue scans a value and the white space around it. It fails if the value has more levels of
// objects and arrays than the given depth.
func (c *compactor) scanValue(depth int) (ok bool) {
	c.dropSpace()
	switch {
	case c.accept('"'):
		ok = c.scanString()
	case c.accept('{'):
		ok = depth > 0 && c.scanElements('}', depth-1)
	case c.accept('['):
		ok = depth > 0 && c.scanElements(']', depth-1)
	default:
		ok = c.scanWord("true") || c.scanWord("false") || c.scanWord("null") || c.scanNumber()
	}
	c.dropSpace()
	return ok
}

// scanElements scans the rest of an object or array, including the given closing bracket.
func (c *compactor) scanElements(closing byte, depth int) bool {
	c.dropSpace()
	if c.accept(closing) {
		return true
	}
	for (closing == ']' || c.scanName()) && c.scanValue(depth) {
		if !c.accept(',') {
			return c.accept(closing)
		}
	}
	return false
}

// scanName scans the name of an object's member and the colon after it.
func (c *compactor) scanName() bool {
	c.dropSpace()
	ok := c.accept('"') && c.scanString()
	c.dropSpace()
	return ok && c.accept(':')
}

// scanString scans the rest of a string after its opening quote.
func (c *compactor) scanString() bool {
	for {
		text, at := c.text, c.at
		for at < len(text) && text[at] >= ' ' && text[at] != '"' && text[at] != '\\' {
			at++
		}
		c.at = at
		if !c.accept('\\') {
			return c.accept('"')
		}
		if !c.scanEscape() {
			return false
		}
	}
}

// scanEscape scans the rest of an escape sequence after its backslash.
func (c *compactor) scanEscape() bool {
	if !c.accept('u') {
		return c.acceptAny(`"\/bfnrt`)
	}
	for range 4 {
		if !c.acceptAny("0123456789abcdefABCDEF") {
			return false
		}
	}
	return true
}

// scanWord does not advance if the text continues with anything but word.
func (c *compactor) scanWord(word string) bool {
	end := c.at + len(word)
	if end > len(c.text) || string(c.text[c.at:end]) != word {
		return false
	}
	c.at = end
	return true
}

func (c *compactor) scanNumber() bool {
	c.accept('-')
	if !c.accept('0') && !c.scanDigits() {
		return false
	}
	if c.accept('.') && !c.scanDigits() {
		return false
	}
	if c.accept('e') || c.accept('E') {
		c.acceptAny("+-")
		return c.scanDigits()
	}
	return true
}

func (c *compactor) scanDigits() bool {
	start := c.at
	for c.at < len(c.text) && '0' <= c.text[c.at] && c.text[c.at] <= '9' {
		c.at++
	}
	return c.at > start
}
