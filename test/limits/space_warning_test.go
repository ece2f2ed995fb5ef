package limits

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func expectCause(t *testing.T, n *testkit.Node, code, cause string) {
	t.Helper()
	isReported := testkit.Poll(func() bool {
		for _, p := range n.Status().Problems {
			if p.Code == code {
				return strings.Contains(p.Text, cause)
			}
		}
		return false
	})
	if !isReported {
		t.Errorf("the problems are %+v, want %s with %q", n.Status().Problems, code, cause)
	}
}

func TestStatusWarnsBeforeClientsFillTheirSpace(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	const percent = 100_000
	n := testkit.StartNode(t, spaceFlags("--store", "memory", "--client-store-bytes", fmt.Sprint(100*percent))...)
	testkit.Eventually(t, "the store to be measured", func() bool { return readSpace(t, n).CapacityBytes > 0 })
	// The node counts the data of the last interval twice, so the steps get smaller. All messages
	// have one key, because the overhead of many keys would let a step appear to be counted before
	// it is, and two steps would then fall into one interval.
	stored := 0
	for _, step := range []int{30, 50, 64, 72, 77, 80} {
		if stored < 70 { // The node's figure is an estimate, which includes overhead.
			n.ExpectProblems()
		}
		for ; stored < step; stored++ {
			user := connectUser(t, n, fmt.Sprint("user", stored))
			if r := user.Ask("publish", `{"channel":"room:1","data":%q}`, strings.Repeat("x", percent)); r.Error.Code != 0 {
				t.Fatalf("a publish at %d %%: %+v", stored, r.Error)
			}
		}
		testkit.Eventually(t, "the messages to be counted", func() bool { return readSpace(t, n).ClientBytes >= int64(stored*percent) })
	}
	expectCause(t, n, "limit_near", "client_store_bytes")
}

func TestStatusWarnsBeforeTheStoreIsFull(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store", "memory", "--max-memory-bytes", "16MiB", "--backend-reserve", "0")
	testkit.Eventually(t, "the store to be measured", func() bool { return readSpace(t, n).CapacityBytes > 0 })
	n.ExpectProblems()
	payload := `"` + strings.Repeat("x", readSpace(t, n).CapacityBytes/100) + `"`
	for i := range 85 {
		n.Push(fmt.Sprint("k", i), payload, "")
	}
	expectCause(t, n, "limit_near", "of its capacity")
}

func TestStatusFollowsAFillingRedis(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store", "redis", "--redis.address", startSmallRedis(t).Addr, "--backend-reserve", "90", "--max-message-bytes", "1MiB")
	expectCause(t, n, "client_space_used_up", "will be refused. Pushes of backends fail")
	payload := `"` + strings.Repeat("x", 200_000) + `"`
	for i := range 50 {
		if n.TryPush(fmt.Sprint("k", i), payload, "") != nil {
			break
		}
	}
	// Whether the small write of the health check still fits decides which problem is reported.
	testkit.Eventually(t, "a problem that names the cause", func() bool {
		problems := n.Status().Problems
		return len(problems) > 0 && strings.Contains(problems[0].Text, "OOM")
	})
	n.AskRedis("DEL", "k0", "k1", "k2", "k3")
	expectCause(t, n, "client_space_used_up", "Inboxes no longer work properly")
}
