package pebble

import (
	"strconv"
	"testing"
)

func TestNameFilterKeepsAllNamesAndRejectsMostOthers(t *testing.T) {
	t.Parallel()
	const count = 30_000 // needs three layers
	name := func(i int) []byte { return []byte(strconv.Itoa(i)) }
	f := newNameFilter()
	for i := range count {
		f.add(name(i))
	}
	falsePositives := 0
	for i := range count {
		if !f.mayContain(name(i)) {
			t.Fatalf("the filter has lost the name %d", i)
		}
		if f.mayContain(name(count + i)) {
			falsePositives++
		}
	}
	if falsePositives > count*3/100 {
		t.Errorf("the filter may contain %d of %d other names, want at most 3 %%", falsePositives, count)
	}
}
