package redis

import (
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// addJobs creates the group "workers" if a key lacks it, adds jobs to the key, and returns its
// length.
func addJobs(t *testing.T, c *redis.Client, key string, count int) int64 {
	t.Helper()
	if err := c.XGroupCreateMkStream(t.Context(), key, "workers", "$").Err(); err != nil && !redis.HasErrorPrefix(err, "BUSYGROUP") {
		t.Fatal(err)
	}
	pipe := c.Pipeline()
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
	c := testkit.NewBlockingClient(t, n)
	if got := addJobs(t, c, "jobs", 26_000); got != 26_000 {
		t.Errorf("the key has %d jobs, want all 26000", got)
	}
	n.ExpectProblems("group_backlog_long")

	// The node needs up to 20 seconds to notice this, because no push follows.
	if err := c.XGroupDestroy(t.Context(), "jobs", "workers").Err(); err != nil {
		t.Fatal(err)
	}
	if !testkit.PollFor(20*time.Second+testkit.WaitTimeout, func() bool { return n.MetricValue("gopush_group_backlog_long") == 0 }) {
		t.Error("the problem outlasts the backlog")
	}
}

// The loop of the manual reads without COUNT. Half of the jobs are pending at the start, as after a
// worker that has taken them and crashed.
func TestWorkerOfTheManualWorksOffAFullBacklog(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachStore(t, []string{"memory", "pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		const backlog = 100_000
		c := testkit.NewBlockingClient(t, testkit.StartNode(t, store...))
		read := func(id string, count int64) []redis.XMessage {
			t.Helper()
			args := &redis.XReadGroupArgs{Group: "workers", Consumer: "app", Streams: []string{"jobs", id}, Count: count, Block: -1}
			streams, err := c.XReadGroup(t.Context(), args).Result()
			if err == redis.Nil {
				return nil
			} else if err != nil {
				t.Fatalf("XREADGROUP with the ID %s: %v", id, err)
			}
			return streams[0].Messages
		}
		for range backlog / 5000 {
			addJobs(t, c, "jobs", 5000)
		}
		all, err := c.XRange(t.Context(), "jobs", "-", "+").Result()
		if len(all) != backlog {
			t.Fatalf("XRANGE returns %d jobs and the error %v, want %d", len(all), err, backlog)
		}
		for range backlog / 2 / 5000 {
			if got := len(read(">", 5000)); got != 5000 {
				t.Fatalf("COUNT 5000 takes %d jobs", got)
			}
		}

		var handled []string
		for {
			pending := read("0", 0)
			if len(pending) > 1000 {
				t.Fatalf("a read without COUNT returns %d jobs, want at most 1000", len(pending))
			}
			if len(pending) == 0 && read(">", 0) == nil {
				break
			}
			if ids := idsOfJobs(pending); len(ids) > 0 {
				handled = append(handled, ids...)
				if err := c.XAck(t.Context(), "jobs", "workers", ids...).Err(); err != nil {
					t.Fatal(err)
				}
			}
		}
		if !slices.Equal(handled, idsOfJobs(all)) {
			t.Errorf("the worker has handled %d jobs, want all %d in order", len(handled), backlog)
		}
	})
}

func idsOfJobs(jobs []redis.XMessage) (ids []string) {
	for _, job := range jobs {
		ids = append(ids, job.ID)
	}
	return ids
}

func TestGroupReadWithoutCountTakesAThousandJobs(t *testing.T) {
	t.Parallel()
	c := testkit.NewBlockingClient(t, testkit.StartNode(t, "--store", "memory"))
	addJobs(t, c, "jobs", 3200)
	for _, step := range []struct {
		id    string
		count int64
		block time.Duration
		want  int
	}{{">", 0, -1, 1000}, {">", 0, time.Minute, 1000}, {">", 1100, -1, 1100}, {"0", 0, -1, 1000}, {"0", 5000, -1, 3100}} {
		args := &redis.XReadGroupArgs{Group: "workers", Consumer: "app", Streams: []string{"jobs", step.id}, Count: step.count, Block: step.block}
		streams, err := c.XReadGroup(t.Context(), args).Result()
		if err != nil {
			t.Fatal(err)
		}
		if got := len(streams[0].Messages); got != step.want {
			t.Errorf("the read %+v returns %d jobs", step, got)
		}
	}
}
