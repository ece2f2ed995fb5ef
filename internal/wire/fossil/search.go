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
	shorter, prefix, suffix := min(len(s.base), len(s.target)), 0, 0
	for prefix < shorter && s.base[prefix] == s.target[prefix] {
		prefix++
	}
	for prefix+suffix < shorter && s.base[len(s.base)-1-suffix] == s.target[len(s.target)-1-suffix] {
		suffix++
	}
	s.add(match{0, 0, prefix})
	end := len(s.target) - suffix
	// Insertions and deletions move the rest of a document, so the window follows the matches.
	for at, shift := prefix, 0; at < end; at += pieceBytes {
		from := min(max(at+shift-windowMargin, 0), len(s.base))
		to := min(from+pieceBytes+2*windowMargin, len(s.base))
		if longest := s.searchRange(at, min(at+pieceBytes, end), from, to); longest.length > 0 {
			shift = longest.from - longest.at
		}
	}
	s.add(match{end, len(s.base) - suffix, suffix})
}

// searchRange adds the matches of target[at:end] in base[from:to], and returns the longest.
func (s *search) searchRange(at, end, from, to int) (longest match) {
	s.scratch = fdelta.AppendCreate(s.scratch[:0], s.base[from:to], s.target[at:end])
	_, _, patch := cutNumber(s.scratch)
	for at < end {
		length, command, rest := cutNumber(patch)
		if command == ':' {
			patch = rest[length:]
		} else {
			m := match{at: at, length: length}
			m.from, _, patch = cutNumber(rest)
			m.from += from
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
		if last := &s.matches[n-1]; last.end() == m.at && last.from+last.length == m.from {
			last.length += m.length
			return
		}
	}
	s.matches = append(s.matches, m)
}
