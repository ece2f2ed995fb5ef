package limits

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func expectLimitNear(t *testing.T, n *testkit.Node, cause string) {
	t.Helper()
	isReported := testkit.Poll(func() bool {
		for _, p := range n.Status().Problems {
			if p.Code == "limit_near" {
				return strings.Contains(p.Text, cause)
			}
		}
		return false
	})
	if !isReported {
		t.Errorf("the problems are %+v, want limit_near with %q", n.Status().Problems, cause)
	}
}

func TestStatusWarnsBeforeClientsFillTheirSpace(t *testing.T) {
	t.Parallel()
	const percent = 100_000
	n := testkit.StartNode(t, spaceFlags("--store", "memory", "--client-store-bytes", fmt.Sprint(100*percent))...)
	testkit.Eventually(t, "the store to be measured", func() bool { return readSpace(t, n).CapacityBytes > 0 })
	// Until the node has measured new data, it assumes a larger size. So the steps get smaller.
	stored := 0
	for _, step := range []int{30, 50, 64, 72, 77, 80} {
		if stored < 70 { // The node's figure is an estimate, which includes overhead.
			n.ExpectProblems()
		}
		for ; stored < step; stored++ {
			user := connectUser(t, n, fmt.Sprint("user", stored))
			if r := user.Ask("publish", `{"channel":"room:%d","data":%q}`, stored, strings.Repeat("x", percent)); r.Error.Code != 0 {
				t.Fatalf("a publish at %d %%: %+v", stored, r.Error)
			}
		}
		testkit.Eventually(t, "the messages to be counted", func() bool { return readSpace(t, n).ClientBytes >= int64(stored*percent) })
	}
	expectLimitNear(t, n, "client_store_bytes")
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
	expectLimitNear(t, n, "of its capacity")
}
