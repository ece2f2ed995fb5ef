package message

import "math/bits"

// These functions test several bytes at once. The bytes are loaded into one integer, a word, with
// the first byte as the lowest. One addition or subtraction then works on all of them. A byte is
// called marked if its high bit is set in the result, and the other seven bits mean nothing.
//
// The arithmetic gives the right marks only for ASCII bytes. These are the ones that ^word marks,
// so each function finally keeps only the marks that ^word has too.

const (
	eachByte = 0x0101010101010101 // n*eachByte has the value n in each byte
	highBits = 0x80 * eachByte
)

// markSpecial looks for quotes, backslashes and control characters in eight bytes. It returns 0 if
// there is none. Otherwise firstMarked finds the first such byte in the result.
func markSpecial(word uint64) (marks uint64) {
	// XOR with 2 swaps the quote and the space, and turns a control character into another one. So
	// the wanted bytes are then exactly those below 0x21:
	//
	//	Byte           XOR 2   minus 0x21
	//	newline 0x0a   0x08    0xe7, marked
	//	space   0x20   0x22    0x01
	//	quote   0x22   0x20    0xff, marked
	//	a       0x61   0x63    0x42
	isQuoteOrControl := markBelow(word^(2*eachByte), 0x21)
	// XOR turns a backslash into 0, which is the only byte below 1.
	isBackslash := markBelow(word^('\\'*eachByte), 1)

	isASCII := ^word
	return (isQuoteOrControl | isBackslash) & isASCII & highBits
}

// markBelow marks the first ASCII byte that is below n, because subtracting n makes it wrap around.
// That borrows from the next byte, so later marks may be wrong. Callers use only the first one.
func markBelow(word, n uint64) uint64 { return word - n*eachByte }

// firstMarked returns the index of the first byte with a mark.
func firstMarked(marks uint64) int { return bits.TrailingZeros64(marks) / 8 }

// areHexDigits reports whether all four bytes are hexadecimal digits.
func areHexDigits(word uint32) bool {
	const each, high = eachByte >> 32, highBits >> 32 // the same constants for four bytes
	lower := word | (0x20 * each)                     // the letters in lower case

	// Adding 0x80-n marks an ASCII byte if it is at least n. So each line reads "at least the first
	// character of the range, and not beyond the last one". Only a byte that is not ASCII can carry
	// into the next one, and the result is then false anyway.
	isDigit := (word + (0x80-'0')*each) &^ (word + (0x80-'9'-1)*each)
	isLetter := (lower + (0x80-'a')*each) &^ (lower + (0x80-'f'-1)*each)

	isASCII := ^word
	return (isDigit|isLetter)&isASCII&high == high
}
