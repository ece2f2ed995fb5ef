package fossil

import "github.com/centrifugal/fdelta"

// For each byte of the target, package fdelta tries the blocks of the base that have the same hash,
// up to 250 of them. A block has 16 bytes, and anybody can construct blocks with the same hash. So
// an untrusted or large target is searched in pieces, each in a small window of the base. The size
// of the window limits the number of blocks.
const (
	maxFullSearch = 128 << 10 // the largest payload, in bytes, that is searched as a whole
	pieceBytes    = 256
	windowMargin  = 128 // how many bytes a window has before and after the expected place of a piece
)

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
		s.searchRange(0, len(target), 0, len(base))
	}
	return s.matches
}

// searchPieces matches the common start and end of the payloads, and searches the rest in pieces.
func (s *search) searchPieces() {
	prefix := commonPrefix(s.base, s.target)
	suffix := commonSuffix(s.base[prefix:], s.target[prefix:])
	end := len(s.target) - suffix

	s.add(match{at: 0, from: 0, length: prefix})

	// Insertions and deletions move the rest of a document, so the window follows the matches.
	shift := 0 // from an offset in the target to the expected offset in the base
	for at := prefix; at < end; at += pieceBytes {
		from := min(max(at+shift-windowMargin, 0), len(s.base))
		to := min(from+pieceBytes+2*windowMargin, len(s.base))
		longest := s.searchRange(at, min(at+pieceBytes, end), from, to)
		if longest.length > 0 {
			shift = longest.from - longest.at
		}
	}

	s.add(match{at: end, from: len(s.base) - suffix, length: suffix})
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

// searchRange adds the matches of target[at:end] in base[from:to], and returns the longest.
func (s *search) searchRange(at, end, from, to int) (longest match) {
	// Package fdelta returns only a patch, so the matches are read from its commands.
	s.scratch = fdelta.AppendCreate(s.scratch[:0], s.base[from:to], s.target[at:end])
	_, _, patch := cutNumber(s.scratch) // Skip the length of the target.

	for at < end {
		length, command, rest := cutNumber(patch)
		switch command {
		case ':': // COUNT:BYTES is a literal.
			patch = rest[length:]
		default: // COUNT@OFFSET, is a match.
			offset, _, afterOffset := cutNumber(rest)
			patch = afterOffset

			m := match{at: at, from: from + offset, length: length}
			s.add(m)
			if m.length > longest.length {
				longest = m
			}
		}
		at += length
	}
	return longest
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
