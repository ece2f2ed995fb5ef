package pebble

import (
	"slices"
	"testing"
)

func FuzzLineageRow(f *testing.F) {
	f.Add(encodeRow([]int64{1 << 54, 0, never}))
	f.Add([]byte{})
	f.Add([]byte{0x80})
	f.Fuzz(func(t *testing.T, value []byte) {
		numbers, err := decodeRow(value)
		if err != nil {
			return
		}
		if again, err := decodeRow(encodeRow(numbers)); err != nil || len(numbers) == 0 || !slices.Equal(again, numbers) {
			t.Errorf("%q has the numbers %d, and %d, %v after encoding them again", value, numbers, again, err)
		}
	})
}
