package redis

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// addJobs creates the group "workers" of a key, adds jobs to the key, and returns its length.
func addJobs(t *testing.T, c *redis.Client, key string, count int) int64 {
	t.Helper()
	pipe := c.Pipeline()
	pipe.XGroupCreateMkStream(t.Context(), key, "workers", "$")
	for range count {
		pipe.XAdd(t.Context(), &redis.XAddArgs{Stream: key, Values: []string{"msg", "job"}})
	}
	length := pipe.XLen(t.Context(), key)
	if _, err := pipe.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	return length.Val()
}

func TestOnlyTheDefaultLimitSparesTheBacklogOfWorkers(t *testing.T) {
	t.Parallel()
	c := testkit.NewBlockingClient(t, testkit.StartNode(t, "--namespace", `{"prefix":"limited:","max_stored":1000}`))
	if got := addJobs(t, c, "jobs", 1100); got != 1100 {
		t.Errorf("by default, the key has %d jobs, want all 1100", got)
	}
	if got := addJobs(t, c, "limited:jobs", 1100); got != 1000 {
		t.Errorf("with max_stored, the key has %d jobs, want 1000", got)
	}
	c = testkit.NewBlockingClient(t, testkit.StartNode(t, "--max-stored-per-key", "1000"))
	if got := addJobs(t, c, "jobs", 1100); got != 1000 {
		t.Errorf("with max_stored_per_key, the key has %d jobs, want 1000", got)
	}
}

func TestLongBacklogIsAProblemBeforeItIsTrimmed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--store", "memory")
	if got := addJobs(t, testkit.NewBlockingClient(t, n), "jobs", 26_000); got != 26_000 {
		t.Errorf("the key has %d jobs, want all 26000", got)
	}
	n.ExpectProblems("group_backlog_long")
}
