package web

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func FuzzKeyList(f *testing.F) {
	var long strings.Builder
	for i := range 3 * MaxBatchItems {
		fmt.Fprint(&long, i%(2*MaxBatchItems), ",")
	}
	for _, seed := range []string{"", ",", "a", "ab,a,,ab,b,a,", long.String()} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var got, want []string
		for key := range strings.SplitSeq(text, ",") {
			if key != "" && !slices.Contains(want, key) {
				want = append(want, key)
			}
		}
		if list := keyList(text).unique(); list != "" {
			for chunk := range list.chunks() {
				got = append(got, chunk...)
				if len(chunk) > MaxBatchItems {
					t.Errorf("a chunk has %d keys", len(chunk))
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the keys of %q are %q, want %q", text, got, want)
		}
	})
}
