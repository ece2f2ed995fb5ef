// Package fossil creates patches in the delta format of Fossil, which Centrifuge clients apply to
// the previous message of a channel. https://fossil-scm.org/home/doc/tip/www/delta_format.wiki
// defines the format:
//
//	LENGTH\n   then any number of   COUNT@OFFSET,   and   COUNT:BYTES   then   CHECKSUM;
//
// Package fdelta finds the parts that two payloads share. This package limits the work of that
// search, and keeps the patch of a text valid UTF-8.
package fossil

import (
	"encoding/binary"
	"strings"
	"unicode/utf8"
)

// Options say how a patch is created.
type Options struct {
	// Text means that the target is valid UTF-8, and that the patch must be, too, because it is
	// sent as a JSON string.
	Text bool
	// Untrusted means that the target may have been crafted to make the search slow. Each part of
	// it is then searched only near its own position in the base.
	Untrusted bool
}

// Patch returns a patch that turns base into target, or nil if the patch would not be shorter than
// target.
func Patch(base, target []byte, o Options) []byte {
	patch := appendNumber(nil, len(target), '\n')
	covered := 0 // The patch so far produces target[:covered].
	for _, m := range findMatches(base, target, o.Untrusted) {
		if o.Text {
			m = m.wholeCharacters(target)
		}
		if m.length == 0 {
			continue
		}
		patch = appendLiteral(patch, target[covered:m.at])
		patch = appendNumber(patch, m.length, '@')
		patch = appendNumber(patch, m.from, ',')
		covered = m.end()
	}
	if covered == 0 {
		return nil // Nothing matches, so the patch would contain the whole target.
	}

	patch = appendLiteral(patch, target[covered:])
	patch = appendNumber(patch, checksum(target), ';')
	if len(patch) >= len(target) {
		return nil
	}
	return patch
}

// match is a part of the target that is also in the base.
type match struct {
	at     int // the offset in the target
	from   int // the offset in the base
	length int
}

func (m match) end() int { return m.at + m.length }

// wholeCharacters shortens m so that it splits no character of the target. The bytes between such
// matches are valid UTF-8.
func (m match) wholeCharacters(target []byte) match {
	for m.length > 0 && !utf8.RuneStart(target[m.at]) {
		m = match{at: m.at + 1, from: m.from + 1, length: m.length - 1}
	}
	for m.length > 0 && m.end() < len(target) && !utf8.RuneStart(target[m.end()]) {
		m.length--
	}
	return m
}

func appendLiteral(patch, literal []byte) []byte {
	if len(literal) == 0 {
		return patch
	}
	return append(appendNumber(patch, len(literal), ':'), literal...)
}

// digits are the digits of the format's numbers, which have the base 64.
const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz~"

// appendNumber appends n, which must fit into 32 bits, and then the given terminator.
func appendNumber[T int | uint32](patch []byte, n T, terminator byte) []byte {
	// Each digit has six bits. The first loop skips the leading zeros.
	shift := 30
	for shift > 0 && n>>shift == 0 {
		shift -= 6
	}
	for ; shift >= 0; shift -= 6 {
		patch = append(patch, digits[(n>>shift)&63])
	}
	return append(patch, terminator)
}

// cutNumber returns the number at the start of a well-formed patch, its terminator, and the rest.
// The terminator is the first byte that is no digit, and every number in such a patch has one.
func cutNumber(patch []byte) (n int, terminator byte, rest []byte) {
	for i := 0; ; i++ {
		digit := strings.IndexByte(digits, patch[i])
		if digit < 0 {
			return n, patch[i], patch[i+1:]
		}
		n = n<<6 | digit
	}
}

// checksum adds the big-endian 32-bit words of b. The last word is padded with zeros.
func checksum(b []byte) (sum uint32) {
	for ; len(b) >= 4; b = b[4:] {
		sum += binary.BigEndian.Uint32(b)
	}
	var last [4]byte
	copy(last[:], b)
	return sum + binary.BigEndian.Uint32(last[:])
}
