package slab

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// After any sequence of additions and removals, Set.Next visits the members in ascending order.
func TestSetIteratesInOrder(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var m Set
		model := make(map[uint32]bool)
		index := rapid.OneOf(rapid.Uint32Range(1, 300), rapid.Uint32Range(1, 20*ChunkSize), rapid.SampledFrom([]uint32{1, 63, 64, 255, 256, 511, 512}))
		t.Repeat(map[string]func(*rapid.T){
			"add or remove": func(t *rapid.T) {
				if i := index.Draw(t, "index"); model[i] {
					delete(model, i)
					m.Remove(i)
				} else {
					model[i] = true
					m.Add(i)
				}
			},
			"": func(t *rapid.T) {
				var got []uint32
				for i := m.Next(1); i != 0; i = m.Next(i + 1) {
					got = append(got, i)
				}
				if want := slices.Sorted(maps.Keys(model)); !slices.Equal(got, want) || m.Len() != len(want) {
					t.Fatalf("the members are %v, %d of them, want %v", got, m.Len(), want)
				}
			},
		})
	})
}

func TestNextExceptSkipsTheOtherSet(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var all, skipped Set
		var got, want []uint32
		for _, i := range rapid.SliceOfDistinct(rapid.Uint32Range(1, 3*blockSize), rapid.ID).Draw(t, "members") {
			all.Add(i)
			if rapid.Bool().Draw(t, "skipped") {
				skipped.Add(i)
			} else {
				want = append(want, i)
			}
		}
		for i := all.NextExcept(1, &skipped); i != 0; i = all.NextExcept(i+1, &skipped) {
			got = append(got, i)
		}
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("NextExcept visits %v, want %v", got, want)
		}
	})
}
