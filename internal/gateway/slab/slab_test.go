package slab

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// In this model test, a slab must allocate each index once, lowest first, and keep the values of
// used entries.
func TestAllocReturnsLowestFreeIndex(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var s Slab[uint32]
		model := []bool{true} // whether each index is in use; index 0 is reserved
		free := func(i int) {
			if model[i] && i > 0 {
				if got := *s.At(uint32(i)); got != uint32(i) {
					t.Fatalf("at %d is %d", i, got)
				}
				model[i] = false
				s.Free(uint32(i))
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"alloc": func(t *rapid.T) {
				for range rapid.IntRange(1, ChunkSize/2).Draw(t, "n") {
					want := slices.Index(model, false)
					if want < 0 {
						want = len(model)
						model = append(model, false)
					}
					model[want] = true
					if got := s.Alloc(); got != uint32(want) {
						t.Fatalf("Alloc returned %d, want %d", got, want)
					}
					*s.At(uint32(want)) = uint32(want)
				}
			},
			"free": func(t *rapid.T) {
				from := rapid.IntRange(1, len(model)).Draw(t, "from")
				for i := from; i < min(from+rapid.IntRange(1, ChunkSize*2).Draw(t, "n"), len(model)); i++ {
					free(i)
				}
			},
			"free one": func(t *rapid.T) { free(rapid.IntRange(0, len(model)-1).Draw(t, "index")) },
			"": func(t *rapid.T) {
				idle := 0
				for n, chunk := range s.chunks {
					if chunk != nil && !slices.Contains(model[max(n*ChunkSize, 1):min((n+1)*ChunkSize, len(model))], true) {
						idle++
					}
				}
				if idle > 1 {
					t.Fatalf("%d empty chunks are kept, want at most 1", idle)
				}
				used := -1 // Index 0 is reserved and does not count.
				for _, is := range model {
					if is {
						used++
					}
				}
				if s.InUse() != used {
					t.Fatalf("InUse() = %d, want %d", s.InUse(), used)
				}
			},
		})
	})
}
