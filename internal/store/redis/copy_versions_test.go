package redis

import (
	"slices"
	"testing"

	"gopush/internal/store"
)

func FuzzParseLineage(f *testing.F) {
	members := appendMembers(nil, &store.SeriesRecord{Series: "a", IDs: []int64{4, 8}, Runs: []store.Run{{Last: 4}}})
	f.Add(members[0], members[1])
	f.Add("a", "")
	f.Fuzz(func(t *testing.T, a, b string) {
		l, _ := parseLineage([]string{a, b})
		if slices.ContainsFunc(l.Series, func(ids []int64) bool { return len(ids) == 0 }) {
			t.Errorf("the members %q and %q give a series without IDs", a, b)
		}
	})
}
