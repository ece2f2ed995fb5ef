package redis

import (
	"context"
	"testing"

	"github.com/redis/rueidis"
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
