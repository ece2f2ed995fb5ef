package node

import (
	"slices"
	"testing"
)

func TestOnlyBurstsForceCollections(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name  string
		open  int64
		churn []int64
		want  []int // the intervals that end a burst
	}{
		{"a storm", 15_000, []int64{9000, 5800, 200, 80, 80}, []int{3}},
		{"all leave twice", 0, []int64{600, 0, 0, 600, 0}, []int{1, 4}},
		{"a small burst on a large node", 100_000, []int64{2000, 0}, nil},
		{"a low rate", 15_000, slices.Repeat([]int64{80}, 1000), nil},
		{"a varying rate", 1000, slices.Repeat([]int64{60, 140, 200}, 1000), nil},
		{"a high rate", 15_000, slices.Repeat([]int64{200, 400}, 1000), nil},
	} {
		var bursts burstDetector
		var got []int
		for i, churn := range test.churn {
			if bursts.observe(churn, test.open) {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: bursts end in the intervals %v, want %v", test.name, got, test.want)
		}
	}
}
