package gateway

// slab stores values of T by index, in chunks that never move. Index order is therefore memory
// order, and growing copies nothing. Index 0 is never used, and the lowest free index is allocated
// first. A chunk that becomes empty is released, except for the one that became empty last.
type slab[T any] struct {
	chunks []*[slabChunk]T // nil for a released chunk
	used   []uint16        // number of used entries in each chunk
	empty  uint32          // the chunk that became empty last; it may be in use again
	spare  members         // the free indexes that are not above s.top
	top    uint32          // the highest index ever allocated
}

// slabChunk is the number of entries in a chunk. It is large enough for a chunk to get its own
// memory pages, because the allocator rounds smaller sizes up.
const slabChunk = 1024

// at returns the entry at i, which must be in use.
func (s *slab[T]) at(i uint32) *T { return &s.chunks[i/slabChunk][i%slabChunk] }

// find returns the entry at i, which may be free. It returns nil if the chunk of i is not
// allocated.
func (s *slab[T]) find(i uint32) *T {
	if chunk := i / slabChunk; int(chunk) >= len(s.chunks) || s.chunks[chunk] == nil {
		return nil
	}
	return s.at(i)
}

// inUse returns the number of used entries.
func (s *slab[T]) inUse() int { return int(s.top) - s.spare.size }

// take allocates an index. Its entry holds either the zero value or its previous contents.
func (s *slab[T]) take() uint32 {
	i := s.spare.next(1)
	if i != 0 {
		s.spare.remove(i)
	} else {
		s.top++
		i = s.top
	}
	chunk := i / slabChunk
	if int(chunk) == len(s.chunks) {
		s.chunks, s.used = append(s.chunks, nil), append(s.used, 0)
	}
	if s.chunks[chunk] == nil {
		s.chunks[chunk] = new([slabChunk]T)
	}
	s.used[chunk]++
	return i
}

// give frees the index i.
func (s *slab[T]) give(i uint32) {
	s.spare.add(i)
	chunk := i / slabChunk
	if s.used[chunk]--; s.used[chunk] > 0 {
		return
	}
	if s.used[s.empty] == 0 && s.empty != chunk {
		s.chunks[s.empty] = nil
	}
	// Keep this chunk, so that taking and freeing an index at a chunk boundary does not allocate a
	// chunk each time.
	s.empty = chunk
}
