package lineage

import (
	"slices"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
)

func TestExportHasEachIDOfASeriesOnce(t *testing.T) {
	t.Parallel()
	k := newKey()
	want := k.push(t, store.IDsPerChunk+2, &message.Meta{Name: "long"})
	if got := Export(k).Series; len(got) != 1 || !slices.Equal(got[0], want) {
		t.Errorf("the series are %v, want only %v", got, want)
	}
}
