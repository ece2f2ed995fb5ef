package pebble

import "hash/maphash"

const (
	namesPerFilterWord = 4       // gives about 0.5 % false positives in each layer
	minFilterWords     = 1 << 10 // 8 KiB
	maxFilterLayers    = 6       // 11 MiB for 5.6 million names
)

// A nameFilter is a Bloom filter for pebble keys that grows with their number. When its newest
// layer is full, it adds a layer of four times that size. The last layer takes any number of names,
// and gives more and more false positives.
//
// A nil filter may contain every name. A filter is not safe for concurrent use.
type nameFilter struct {
	seed   maphash.Seed
	layers [][]uint64 // the length of each is a power of two
	room   int        // the number of names that still fit into the newest layer
}

func newNameFilter() *nameFilter { return &nameFilter{seed: maphash.MakeSeed()} }

func (f *nameFilter) add(name []byte) {
	if f == nil {
		return
	}
	if f.room == 0 && len(f.layers) < maxFilterLayers {
		words := minFilterWords << (2 * len(f.layers))
		f.layers = append(f.layers, make([]uint64, words))
		f.room = words * namesPerFilterWord
	}
	f.room--
	index, bits := f.locate(name)
	layer := f.layers[len(f.layers)-1]
	layer[index&(len(layer)-1)] |= bits
}

// mayContain returns false only if name has never been added.
func (f *nameFilter) mayContain(name []byte) bool {
	if f == nil {
		return true
	}
	index, bits := f.locate(name)
	for _, layer := range f.layers {
		if layer[index&(len(layer)-1)]&bits == bits {
			return true
		}
	}
	return false
}

// locate returns the bits that stand for name, and the index of their word, which the caller must
// reduce to the length of a layer. Using a single word limits a lookup to one cache miss per layer.
func (f *nameFilter) locate(name []byte) (index int, bits uint64) {
	hash := maphash.Bytes(f.seed, name)
	for range 5 {
		bits |= 1 << (hash % 64)
		hash /= 64
	}
	return int(hash), bits
}
