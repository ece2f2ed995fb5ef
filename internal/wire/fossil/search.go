package fossil

import "github.com/centrifugal/fdelta"

// A patch turns the base, the previous payload, into the target. A match is a part of the target
// that the patch can copy from the base. It begins at the offset "at" in the target, and "from" in
// the base.
//
// For each byte of the target, package fdelta tries the blocks of the base that have the same hash,
// up to 250 of them. A block has 16 bytes, and anybody can construct blocks with the same hash. So
// an untrusted or large target is searched in pieces, each in a small window of the base. The size
// of the window limits the number of blocks.
//
//	target   | common prefix | piece | piece | piece | common suffix |
//	base     | common prefix |   |---- window ---|   | common suffix |
//	                             around the expected place of the second piece
const (
	maxFullSearch = 128 << 10 // the largest payload, in bytes, that is searched as a whole
	pieceBytes    = 256
	windowMargin  = 128 // how many bytes a window has before and after the expected place of a piece
)

// A span is the part [start:end] of a payload.
type span struct{ start, end int }

// search collects the matches of a target, in the order of their offsets in the target.
type search struct {
	base, target []byte
	matches      []match
	scratch      []byte
}

func findMatches(base, target []byte, isUntrusted bool) []match {
	s := search{base: base, target: target}
	if isUntrusted || max(len(base), len(target)) > maxFullSearch {
		s.searchPieces()
	} else {
		s.searchIn(span{0, len(target)}, span{0, len(base)})
	}
	return s.matches
}

// searchPieces matches the common start and end of the payloads, and searches the rest in pieces.
func (s *search) searchPieces() {
	prefix := commonPrefix(s.base, s.target)
	suffix := commonSuffix(s.base[prefix:], s.target[prefix:])
	middle := span{prefix, len(s.target) - suffix}

	s.add(match{at: 0, from: 0, length: prefix})

	// Insertions and deletions move the rest of a document, so the window follows the matches.
	shift := 0 // from an offset in the target to the expected offset in the base
	for at := middle.start; at < middle.end; at += pieceBytes {
		piece := span{at, min(at+pieceBytes, middle.end)}
		longest := s.searchIn(piece, s.windowAround(at+shift))
		if longest.length > 0 {
			shift = longest.from - longest.at
		}
	}

	s.add(match{at: middle.end, from: len(s.base) - suffix, length: suffix})
}

// windowAround returns the part of the base in which to search for a piece that is expected at the
// given offset.
func (s *search) windowAround(expected int) span {
	start := min(max(expected-windowMargin, 0), len(s.base))
	return span{start, min(start+pieceBytes+2*windowMargin, len(s.base))}
}

// commonPrefix returns the number of bytes with which both a and b begin.
func commonPrefix(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// commonSuffix returns the number of bytes with which both a and b end.
func commonSuffix(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}

// searchIn adds the matches of a piece of the target in a window of the base, and returns the
// longest.
func (s *search) searchIn(piece, window span) (longest match) {
	// Package fdelta returns only a patch, so the matches are read from its commands.
	s.scratch = fdelta.AppendCreate(s.scratch[:0], s.base[window.start:window.end], s.target[piece.start:piece.end])
	_, _, commands := cutNumber(s.scratch) // Skip the length of the piece.

	for at := piece.start; at < piece.end; {
		var c command
		c, commands = cutCommand(commands)
		if c.isCopy {
			m := match{at: at, from: window.start + c.offset, length: c.length}
			s.add(m)
			if m.length > longest.length {
				longest = m
			}
		}
		at += c.length
	}
	return longest
}

// A command of a patch produces the next bytes of the target. It either contains these bytes
// (COUNT:BYTES), or copies them from the base (COUNT@OFFSET,).
type command struct {
	length int
	isCopy bool
	offset int // in the base
}

// cutCommand returns the first of some well-formed commands, and the rest.
func cutCommand(commands []byte) (c command, rest []byte) {
	length, sign, rest := cutNumber(commands)
	if sign == ':' {
		return command{length: length}, rest[length:]
	}
	offset, _, rest := cutNumber(rest)
	return command{length: length, isCopy: true, offset: offset}, rest
}

// add adds m, and merges it with the previous match if it continues that match.
func (s *search) add(m match) {
	if n := len(s.matches); n > 0 {
		last := &s.matches[n-1]
		continuesInTarget := last.end() == m.at
		continuesInBase := last.from+last.length == m.from
		if continuesInTarget && continuesInBase {
			last.length += m.length
			return
		}
	}
	s.matches = append(s.matches, m)
}
