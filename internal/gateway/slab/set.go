package slab

import (
	"math/bits"
	"slices"
)

// Set is a set of indexes into a Slab. The zero value is empty. Iterating in ascending order visits
// the slab in memory order, regardless of the order in which members were added and removed.
type Set struct {
	blocks []block // sorted by number; none is empty
	size   int
}

// block is a bit set for the blockSize indexes that start at number*blockSize.
type block struct {
	number uint32
	bits   [blockSize / 64]uint64
}

const blockSize = 256

// search returns the position in s.blocks of the block with the given number, or the position at
// which to insert that block.
func (s *Set) search(number uint32) (at int, found bool) {
	low, high := 0, len(s.blocks)
	for low < high {
		if middle := int(uint(low+high) / 2); s.blocks[middle].number < number {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, low < len(s.blocks) && s.blocks[low].number == number
}

// locate returns where an index is stored: the number of its block, the word in that block, and the
// bit in that word.
func locate(index uint32) (number, word, bit uint32) {
	return index / blockSize, index % blockSize / 64, index % 64
}

// Add adds an index that is not a member.
func (s *Set) Add(index uint32) {
	number, word, bit := locate(index)
	at, found := s.search(number)
	if !found {
		s.blocks = slices.Insert(s.blocks, at, block{number: number})
	}
	s.blocks[at].bits[word] |= 1 << bit
	s.size++
}

// Remove removes a member.
func (s *Set) Remove(index uint32) {
	number, word, bit := locate(index)
	at, _ := s.search(number)
	s.blocks[at].bits[word] &^= 1 << bit
	s.size--
	if s.blocks[at].bits != (block{}).bits {
		return
	}
	s.blocks = slices.Delete(s.blocks, at, at+1)
	if cap(s.blocks) > minBlocks && len(s.blocks) < cap(s.blocks)/4 {
		s.blocks = slices.Clone(s.blocks)
	}
}

// minBlocks is the capacity up to which the slice of blocks is not worth shrinking.
const minBlocks = 16

// Next returns the lowest member that is not below the index "from", or 0 if there is none.
func (s *Set) Next(from uint32) uint32 {
	number, word, bit := locate(from)
	at, found := s.search(number)
	if !found {
		word, bit = 0, 0
	}
	for ; at < len(s.blocks); at++ {
		b := &s.blocks[at]
		for ; word < uint32(len(b.bits)); word++ {
			if left := b.bits[word] >> bit << bit; left != 0 {
				return b.number*blockSize + word*64 + uint32(bits.TrailingZeros64(left))
			}
			bit = 0
		}
		word = 0
	}
	return 0
}

// Len returns the number of members.
func (s *Set) Len() int { return s.size }

// NextExcept is like Next, but skips the members of the other set.
func (s *Set) NextExcept(from uint32, other *Set) uint32 {
	for from = s.Next(from); from != 0; {
		number, word, bit := locate(from)
		skipped, found := other.search(number)
		if !found {
			break
		}
		at, _ := s.search(number)
		if left := s.blocks[at].bits[word] &^ other.blocks[skipped].bits[word] >> bit << bit; left != 0 {
			return from - bit + uint32(bits.TrailingZeros64(left))
		}
		from = s.Next(from - bit + 64)
	}
	return from
}
