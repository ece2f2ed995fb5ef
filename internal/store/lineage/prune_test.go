package lineage

import (
	"maps"
	"slices"
	"testing"
)

func TestPruningTakesStepsAndKeepsAdoptedRuns(t *testing.T) {
	t.Parallel()
	const runs = pruneRows + 10
	k, s := newKey(), state{adopted: 1}
	for id := range int64(runs) {
		k.PutRow(runName(id+1), []int64{id + 1})
	}

	// No message follows any of the runs, so only the adopted one is needed.
	for step, want := range []int{11, 1} {
		s.pruneRuns(k)
		if len(k.rows) != want || k.Row(runName(1)) == nil {
			t.Errorf("step %d leaves %d runs, want %d including the adopted one", step, len(k.rows), want)
		}
	}
}

func TestLongSeriesForgetsItsChunksInSteps(t *testing.T) {
	t.Parallel()
	const chunks = maxForgottenChunks + 3
	k := newKey()
	for id := range int64(chunks) {
		putChunk(k, hashOf("signal"), []int64{id + 1})
	}

	forgetChunks(k, hashOf("signal"), chunks+1)

	got := slices.Concat(slices.Collect(maps.Values(k.rows))...)
	slices.Sort(got)
	if want := []int64{1, chunks - 1, chunks}; !slices.Equal(got, want) {
		t.Errorf("the IDs %v are left, want %v", got, want)
	}
}
