package apps

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

var (
	burstPushes = flag.Int("burst.pushes", 2000, "the number of pushes in TestScheduleBurst, a multiple of 1000")
	burstIdle   = flag.Duration("burst.idle", 0, "for how long TestScheduleBurst measures an idle node")
)

// TestScheduleBurst checks pushes that are due at the same time. With -v and larger flags, it is also
// a benchmark.
func TestScheduleBurst(t *testing.T) {
	testenv.Repetition(t)
	testkit.ForEachStore(t, []string{"pebble", "postgres"}, func(t *testing.T, store []string) {
		n := testkit.StartNode(t, store...)
		began := time.Now()
		pushBurst(n, "plain", "")
		due := time.Now().Add(8 * time.Since(began)) // Scheduling takes about four times as long.
		pushBurst(n, "due", fmt.Sprintf(`,"at":%q`, due.Format(time.RFC3339Nano)))
		t.Logf("%v are left until the pushes are due; if this is negative, the next figures are invalid", time.Until(due))
		sleep.For(t.Context(), time.Until(due))
		cpu, memory, peak := nodeCPUTime(n), n.ResidentMemory(), 0
		last := fmt.Sprint("due", *burstPushes-1)
		testkit.PollFor(testkit.WaitTimeout+time.Duration(*burstPushes)*time.Millisecond, func() bool {
			sleep.For(t.Context(), 50*time.Millisecond) // Frequent polls would count as CPU time.
			peak = max(peak, n.ResidentMemory())
			return len(n.StoredMessages(last)) > 0
		})
		t.Logf("firing: %v, %v of CPU time, from %d to at most %d MiB", time.Since(due), nodeCPUTime(n)-cpu, memory>>20, peak>>20)
		testkit.Eventually(t, "all pushes are stored", func() bool { return int(n.MetricValue("gopush_schedule_pushed_total")) == *burstPushes })
		if *burstIdle > 0 {
			n = measureIdleNode(n, store)
			pushBurst(n, "next week", `,"delay":604800`)
			measureIdleNode(n, store)
		}
	})
}

// pushBurst pushes 128 bytes to each of many keys, in batches of 1000.
func pushBurst(n *testkit.Node, prefix, options string) {
	began, cpu, keys := time.Now(), nodeCPUTime(n), make([]string, 1000)
	for first := 0; first < *burstPushes; first += len(keys) {
		for i := range keys {
			keys[i] = fmt.Sprintf(`{"key":"%s%d","payload":"%0126d"%s}`, prefix, first+i, i, options)
		}
		if r := testkit.DoHTTP(n.T, "POST", n.AdminURL("/v1/push"), `{"messages":[`+strings.Join(keys, ",")+`]}`); strings.Contains(r.Body, `"error"`) {
			n.T.Fatalf("a push has failed: %.500s", r.Body)
		}
	}
	n.T.Logf("requests for %s: %v, %v of CPU time", prefix, time.Since(began), nodeCPUTime(n)-cpu)
}

// measureIdleNode restarts n, so that the garbage of earlier requests does not count.
func measureIdleNode(n *testkit.Node, store []string) *testkit.Node {
	if err := n.Stop(); err != nil {
		n.T.Fatal(err)
	}
	n = testkit.StartNodeIn(n.T, n.Dir, store...)
	sleep.For(n.T.Context(), *burstIdle)
	cpu := nodeCPUTime(n)
	sleep.For(n.T.Context(), *burstIdle)
	n.T.Logf("idle for %v: %v of CPU time, %d MiB", *burstIdle, nodeCPUTime(n)-cpu, n.ResidentMemory()>>20)
	return n
}

func nodeCPUTime(n *testkit.Node) time.Duration {
	return time.Duration(n.MetricValue("process_cpu_seconds_total") * float64(time.Second))
}
