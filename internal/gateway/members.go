package gateway

import (
	"math/bits"
	"slices"
	"time"
)

// members is a set of indexes into a slab. Iterating in ascending order visits the slab in memory
// order, regardless of the order in which members were added and removed.
type members struct {
	blocks []block // sorted by number; none is empty
	size   int
	// rested is the earliest start of the subscriber set's next fan-out pass. It is stored here,
	// not in the type group, because sets with a single subscriber do not need it.
	rested time.Time
}

// block is a bit set for the blockSize indexes that start at number*blockSize.
type block struct {
	number uint32
	bits   [blockSize / 64]uint64
}

const blockSize = 256

// search returns the position in m.blocks of the block with the given number, or the position at
// which to insert that block.
func (m *members) search(number uint32) (at int, found bool) {
	low, high := 0, len(m.blocks)
	for low < high {
		if mid := int(uint(low+high) / 2); m.blocks[mid].number < number {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low, low < len(m.blocks) && m.blocks[low].number == number
}

// place returns where an index is stored: the number of its block, the word in that block, and the
// bit in that word.
func place(index uint32) (number, word, bit uint32) {
	return index / blockSize, index % blockSize / 64, index % 64
}

// add adds an index that is not a member.
func (m *members) add(index uint32) {
	number, word, bit := place(index)
	at, found := m.search(number)
	if !found {
		m.blocks = slices.Insert(m.blocks, at, block{number: number})
	}
	m.blocks[at].bits[word] |= 1 << bit
	m.size++
}

// remove removes a member.
func (m *members) remove(index uint32) {
	number, word, bit := place(index)
	at, _ := m.search(number)
	m.blocks[at].bits[word] &^= 1 << bit
	m.size--
	if m.blocks[at].bits != (block{}).bits {
		return
	}
	m.blocks = slices.Delete(m.blocks, at, at+1)
	if cap(m.blocks) > minBlocks && len(m.blocks) < cap(m.blocks)/4 {
		m.blocks = slices.Clone(m.blocks)
	}
}

// minBlocks is the capacity up to which the slice of blocks is not worth shrinking.
const minBlocks = 16

// next returns the lowest member that is not below the index "from", or 0 if there is none.
func (m *members) next(from uint32) uint32 {
	number, word, bit := place(from)
	at, found := m.search(number)
	if !found {
		word, bit = 0, 0
	}
	for ; at < len(m.blocks); at++ {
		b := &m.blocks[at]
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
