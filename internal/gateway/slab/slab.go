// Package slab stores very many small values by index, without one allocation for each. An index
// takes half the space of a pointer, and the garbage collector does not have to follow it. Nothing
// in this package is safe for concurrent use.
package slab

// Slab stores values of T by index, in chunks that never move. Index order is therefore memory
// order, and growing copies nothing. Index 0 is never used, and the lowest free index is allocated
// first. A chunk that becomes empty is released, except for the one that became empty last.
type Slab[T any] struct {
	chunks []*[ChunkSize]T // nil for a released chunk
	used   []uint16        // number of used entries in each chunk
	// index of the chunk that most recently became empty; it may be in use again
	empty uint32
	free  Set    // the free indexes that are not above s.top
	top   uint32 // the highest index ever allocated
}

// ChunkSize is the number of entries in a chunk. It is large enough for a chunk to get its own
// memory pages, because the allocator rounds smaller sizes up.
const ChunkSize = 1024

// At returns the entry at i, which must be in use.
func (s *Slab[T]) At(i uint32) *T { return &s.chunks[i/ChunkSize][i%ChunkSize] }

// Find returns the entry at i, which may be free. It returns nil if the chunk of i is not
// allocated.
func (s *Slab[T]) Find(i uint32) *T {
	if chunk := i / ChunkSize; int(chunk) >= len(s.chunks) || s.chunks[chunk] == nil {
		return nil
	}
	return s.At(i)
}

// InUse returns the number of used entries.
func (s *Slab[T]) InUse() int { return int(s.top) - s.free.size }

// Alloc allocates an index. Its entry holds either the zero value or its previous contents.
func (s *Slab[T]) Alloc() uint32 {
	i := s.free.Next(1)
	if i != 0 {
		s.free.Remove(i)
	} else {
		s.top++
		i = s.top
	}
	chunk := i / ChunkSize
	if int(chunk) == len(s.chunks) {
		s.chunks, s.used = append(s.chunks, nil), append(s.used, 0)
	}
	if s.chunks[chunk] == nil {
		s.chunks[chunk] = new([ChunkSize]T)
	}
	s.used[chunk]++
	return i
}

// Free frees the index i.
func (s *Slab[T]) Free(i uint32) {
	s.free.Add(i)
	chunk := i / ChunkSize
	s.used[chunk]--
	if s.used[chunk] > 0 {
		return
	}
	if s.used[s.empty] == 0 && s.empty != chunk {
		s.chunks[s.empty] = nil
	}
	// Keep this chunk, so that taking and freeing an index at a chunk boundary does not allocate a
	// chunk each time.
	s.empty = chunk
}

// Top returns the highest index that was ever allocated, or 0 if there is none.
func (s *Slab[T]) Top() uint32 { return s.top }
