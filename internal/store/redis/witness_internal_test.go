package redis

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// DoMulti stands for the search for appends, of which these tests make none.
func (modeClient) DoMulti(context.Context, ...rueidis.Completed) []rueidis.RedisResult { return nil }

func TestMissingCheckpointIsALossUnlessItMayBeEvicted(t *testing.T) {
	t.Parallel()
	const durable = 5
	for name, c := range map[string]struct {
		server     masterState
		checkpoint int64
		isNew      bool
		want       int64
	}{
		"present":                   {checkpoint: durable},
		"missing":                   {want: durable},
		"missing on a replica":      {server: masterState{isReplica: true}},
		"missing after evictions":   {server: masterState{evicted: 1}},
		"older after evictions":     {server: masterState{evicted: 1}, checkpoint: durable - 1, want: durable},
		"missing on another server": {server: masterState{evicted: 1}, isNew: true, want: durable},
		"missing behind a proxy":    {server: masterState{evicted: 1, isDirect: true}, want: durable},
	} {
		w := newSituation().witness
		w.checkpoints["0"].durable = durable

		got, err := w.findMissing(t.Context(), &shard{tag: "0", server: &c.server, checkpoint: c.checkpoint}, c.isNew)
		if err != nil || got != c.want {
			t.Errorf("%s: findMissing = %d, %v, want %d", name, got, err, c.want)
		}
	}
}

func TestCheckpointIsDurableOnceAReplicaHasIt(t *testing.T) {
	t.Parallel()
	before := checkpoint{durable: 3, pending: 5, pendingOffset: 50}
	restarted := checkpoint{durable: 3, pending: 7, pendingOffset: 70}
	for name, c := range map[string]struct {
		server     masterState
		checkpoint int64
		want       checkpoint
	}{
		"replicated":       {masterState{runID: "old", offset: 70, replicaOffsets: []int64{50}}, 7, checkpoint{durable: 5, pending: 7, pendingOffset: 70}},
		"not yet":          {masterState{runID: "old", offset: 70, replicaOffsets: []int64{49}}, 7, before},
		"an outdated INFO": {masterState{runID: "old", offset: 70, replicaOffsets: []int64{50}, isCached: true}, 7, before},
		"a replica":        {masterState{runID: "new", isReplica: true}, 0, before},
		"another master":   {masterState{runID: "new", offset: 70, replicaOffsets: []int64{50}}, 7, restarted},
		"an older value":   {masterState{runID: "old", offset: 70, replicaOffsets: []int64{50}}, 4, checkpoint{durable: 3, pending: 4, pendingOffset: 70}},
		"a shorter stream": {masterState{runID: "old", offset: 40}, 7, checkpoint{durable: 3, pending: 7, pendingOffset: 40}},
	} {
		s := newSituation()
		s.waitsForReplicas()
		*s.witness.checkpoints["0"] = before

		s.witness.accept(survey{{tag: "0", server: &c.server, checkpoint: c.checkpoint}}, serverIDs{"old/"})
		if got := *s.witness.checkpoints["0"]; got != c.want {
			t.Errorf("%s: the checkpoint is %+v, want %+v", name, got, c.want)
		}
	}
}

func TestWitnessKeepsTheLatestAppendOfEachSlot(t *testing.T) {
	t.Parallel()
	db := database{redis: &caller{pool: &pool{Client: modeClient{mode: rueidis.ClientModeCluster}}}, now: time.Now}
	w := newWitness(db, &dataTracker{})
	for _, step := range []struct {
		name   string
		id     int64
		result error
		want   int64
	}{
		{"an append", 5, nil, 5},
		{"a failure", 6, store.ErrUnknown, 5},
		{"an old duplicate", 7, &store.DuplicateError{ID: 4}, 5},
		{"the duplicate of the failure", 8, &store.DuplicateError{ID: 6}, 6},
		{"an append after a loss", 3, nil, 3},
	} {
		e := store.Entry{Key: "k"}
		e.ID = step.id
		w.noteAppends([]store.Entry{e}, []error{step.result})

		var got []int64
		for _, a := range w.appends.latest(&shard{ranges: []slotRange{{last: slotCount - 1}}}, 0) {
			got = append(got, a.id)
		}
		if !slices.Equal(got, []int64{step.want}) {
			t.Errorf("after %s, the witness looks for the IDs %v, want only %d", step.name, got, step.want)
		}
	}
}

func TestOnlyACompleteSurveyEndsTheWatchOverAShard(t *testing.T) {
	t.Parallel()
	server := &masterState{runID: "old"}
	for name, c := range map[string]struct {
		shard shard
		want  []string
	}{
		"all slots":   {shard{tag: "1", server: server, ranges: []slotRange{{last: slotCount - 1}}}, []string{"1"}},
		"some slots":  {shard{tag: "1", server: server, ranges: []slotRange{{last: 9}}}, []string{"0", "1"}},
		"no slot yet": {shard{server: server}, []string{"0"}},
	} {
		w := newSituation().witness // It watches the shard "0".

		w.accept(survey{c.shard}, serverIDs{"old/"})
		if got := slices.Sorted(maps.Keys(w.checkpoints)); !slices.Equal(got, c.want) {
			t.Errorf("%s: the witness watches the shards %q, want %q", name, got, c.want)
		}
	}
}

func TestWitnessLooksForTheLatestUncoveredAppends(t *testing.T) {
	t.Parallel()
	const added = checkedAppends + 10
	r := newRecentAppends(false)
	whole := &shard{ranges: []slotRange{{last: slotCount - 1}}}
	if got := r.latest(whole, -1); len(got) != 0 {
		t.Errorf("latest() = %v before any append, want none", got)
	}
	for id := int64(1); id <= added; id++ {
		e := store.Entry{Key: "k"}
		e.ID = id
		r.add([]store.Entry{e}, []error{nil}, id)
	}

	for name, c := range map[string]struct {
		shard *shard
		after int64
		want  int
	}{
		"all":           {whole, 0, checkedAppends},
		"after a date":  {whole, added - 3, 3},
		"another shard": {&shard{}, 0, 0},
	} {
		got := r.latest(c.shard, c.after)
		if len(got) != c.want {
			t.Errorf("%s: latest() has %d appends, want %d", name, len(got), c.want)
		}
		for i, a := range got {
			if want := int64(added - i); a.id != want {
				t.Errorf("%s: append %d has the ID %d, want %d", name, i, a.id, want)
			}
		}
	}
}
