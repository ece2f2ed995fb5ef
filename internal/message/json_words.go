package message

import "math/bits"

// These functions test several bytes at once. The bytes are loaded into one integer, a word, with the
// first byte as the lowest. A test leaves its result for each byte in the high bit of that byte.

const (
	eachByte = 0x0101010101010101 // n*eachByte has the value n in each byte
	highBits = 0x80 * eachByte
)

// markSpecial looks for quotes, backslashes and control characters in eight bytes. It returns 0 if
// there is none. Otherwise firstMarked finds the first such byte in the result.
func markSpecial(word uint64) (marks uint64) {
	// XOR with 2 turns a quote (0x22) into a space (0x20), and a control character into another
	// one. Exactly these bytes are then below 0x21.
	isQuoteOrControl := markBelow(word^(2*eachByte), ' '+1)
	// XOR turns a backslash into 0, which is the only byte below 1.
	isBackslash := markBelow(word^('\\'*eachByte), 1)

	isASCII := ^word
	return (isQuoteOrControl | isBackslash) & isASCII & highBits
}

// markBelow sets the high bit of the first ASCII byte that is below n, and of no earlier ASCII byte.
// For example, 0x1f - 0x21 gives 0xfe, whereas 0x41 - 0x21 gives 0x20. The borrow of such a
// subtraction can mark later bytes wrongly.
func markBelow(word, n uint64) uint64 { return word - n*eachByte }

// firstMarked returns the index of the first byte with a mark.
func firstMarked(marks uint64) int { return bits.TrailingZeros64(marks) / 8 }

// areHexDigits reports whether all four bytes are hexadecimal digits.
func areHexDigits(word uint32) bool {
	const each, high = eachByte >> 32, highBits >> 32 // the same constants for four bytes
	lower := word | (0x20 * each)                     // the letters in lower case

	// Adding 0x80-n to an ASCII byte sets its high bit if the byte is at least n. So each line marks
	// the bytes that are at least the first character of a range, and not above the last one.
	isDigit := (word + (0x80-'0')*each) &^ (word + (0x80-'9'-1)*each)
	isLetter := (lower + (0x80-'a')*each) &^ (lower + (0x80-'f'-1)*each)

	isASCII := ^word
	return (isDigit|isLetter)&isASCII&high == high
}
