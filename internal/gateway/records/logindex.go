package records

import (
	"hash/crc32"
	"slices"
)

// The open log has an index in memory, with which a query for one user skips the entries of other
// users. It divides the log into segments, and has four bytes for each entry: the hash of the
// entry's name together with its user or, for an entry of kindEnd, its connection.

// minSegmentBytes is the size from which the newest blocks of a log become a segment.
const minSegmentBytes = 8 << 10

// maxHashes limits the hashes that a query looks up. With more, it is faster to read all segments.
const maxHashes = 256

// A segment is a sequence of blocks of a log. It begins at the end of the previous segment, and
// never changes.
type segment struct {
	end     int64    // offset in the log
	hashes  []uint32 // sorted
	hasEnds bool     // there is an entry of kindEnd
}

func hashOfUser(name uint64, user []byte) uint32 {
	return uint32(name^name>>32) ^ crc32.Checksum(user, castagnoli())
}

func hashOfEnd(name, connection uint64) uint32 {
	return uint32(name^name>>32) ^ uint32((connection+1)*0x9e3779b97f4a7c15>>32)
}

// index adds a block that was just written at the end of the log f. The argument "next" collects
// the blocks that are in no segment yet.
func (f *file) index(next *segment, block []byte) {
	_ = forEachEntry(block, func(e []byte) { // The block was just encoded, so it is intact.
		if entryKind(e) == kindEnd {
			next.hashes, next.hasEnds = append(next.hashes, hashOfEnd(entryName(e), entryConnection(e))), true
		} else {
			next.hashes = append(next.hashes, hashOfUser(entryName(e), subscriberOf(e)))
		}
	})

	var start int64
	if len(f.segments) > 0 {
		start = f.segments[len(f.segments)-1].end
	}
	if f.size-start >= minSegmentBytes {
		slices.Sort(next.hashes)
		f.segments = append(f.segments, segment{f.size, slices.Clone(slices.Compact(next.hashes)), next.hasEnds})
		*next = segment{}
	}
}

// hashes returns the hashes of all entries that f selects among those with the given names. The
// result is nil if the index does not help.
func (f *filter) hashes(names []uint64) (all []uint32) {
	if f.user == "" || len(names)*(2+len(f.connections)) > maxHashes {
		return nil
	}
	for _, name := range names {
		all = append(all, hashOfUser(name, []byte(f.user)), hashOfUser(name, nil))
		for connection := range f.connections {
			all = append(all, hashOfEnd(name, connection))
		}
	}
	return all
}

// hasAny reports whether s has one of the hashes.
func (s *segment) hasAny(hashes []uint32) bool {
	return slices.ContainsFunc(hashes, func(hash uint32) bool {
		_, isFound := slices.BinarySearch(s.hashes, hash)
		return isFound
	})
}
