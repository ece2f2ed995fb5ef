package message

import "encoding/binary"

// Each scan function takes the index at which an element of JSON's grammar begins, and returns the
// index after that element, or invalid. Passing the index lets it stay in a register.

// invalid is the index after a syntax error. No element begins there, so a caller may go on
// scanning, and fails too.
const invalid = -1

// byteAt returns text[at]. If there is no such byte, it returns 0, which JSON allows nowhere.
func byteAt(text []byte, at int) byte {
	if uint(at) < uint(len(text)) {
		return text[at]
	}
	return 0
}

// scanString scans a string, whose opening quote the caller has checked.
func scanString(text []byte, at int) int {
	at++ // Skip the opening quote.

	// Look at eight bytes at a time, and jump to the first quote, backslash or control character.
	for at+8 <= len(text) {
		marks := markSpecial(binary.LittleEndian.Uint64(text[at : at+8]))
		if marks == 0 {
			at += 8
			continue
		}
		at += firstMarked(marks)
		if text[at] == '"' {
			return at + 1
		}
		at = scanEscapes(text, at) // This also refuses a control character.
		if at == invalid {
			return invalid
		}
	}

	// Fewer than eight bytes remain. After the end or an invalid escape, byteAt returns 0.
	for {
		switch b := byteAt(text, at); {
		case b == '"':
			return at + 1
		case b == '\\':
			at = scanEscapes(text, at)
		case b < ' ':
			return invalid
		default:
			at++
		}
	}
}

// scanEscapes scans one or more escape sequences. Python and PHP write Chinese text as nothing
// else.
func scanEscapes(text []byte, start int) (end int) {
	for end = start; byteAt(text, end) == '\\'; {
		switch byteAt(text, end+1) {
		case 'u':
			if end+6 > len(text) || !areHexDigits(binary.LittleEndian.Uint32(text[end+2:end+6])) {
				return invalid
			}
			end += 6
		case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
			end += 2
		default:
			return invalid
		}
	}
	if end == start {
		return invalid
	}
	return end
}

// scanWord scans exactly the given text.
func scanWord(text []byte, at int, word string) int {
	end := at + len(word)
	if at == invalid || end > len(text) || string(text[at:end]) != word {
		return invalid
	}
	return end
}

// scanNumber scans a number such as 12 or -0.5e+3.
func scanNumber(text []byte, at int) int {
	if byteAt(text, at) == '-' {
		at++
	}
	if byteAt(text, at) == '0' {
		at++
	} else {
		at = scanDigits(text, at)
	}

	if byteAt(text, at) == '.' {
		at = scanDigits(text, at+1)
	}

	if b := byteAt(text, at); b == 'e' || b == 'E' {
		at++
		if b := byteAt(text, at); b == '+' || b == '-' {
			at++
		}
		at = scanDigits(text, at)
	}
	return at
}

// scanDigits scans one or more decimal digits.
func scanDigits(text []byte, start int) (end int) {
	end = start
	// The conversion makes the index "invalid" too large, and a byte below '0' wraps around.
	for uint(end) < uint(len(text)) && text[end]-'0' <= 9 {
		end++
	}
	if end == start {
		return invalid
	}
	return end
}
