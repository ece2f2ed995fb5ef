package redis

import (
	"slices"
	"testing"

	"gopush/internal/store"
)

func TestLargeItemsAreSplitOnlyBetweenNames(t *testing.T) {
	t.Parallel()
	value := make([]byte, maxCallBytes/2)
	var items []store.Item
	for _, name := range []string{"a", "b", "b", "c"} {
		items = append(items, store.Item{Set: "s", Name: name, Value: value})
	}

	var got []int
	for _, p := range splitItems(items) {
		got = append(got, len(p.items))
	}
	if want := []int{3, 1}; !slices.Equal(got, want) {
		t.Errorf("the parts have %v items, want %v", got, want)
	}
}
