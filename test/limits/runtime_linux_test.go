package limits

import (
	"testing"

	"gopush/internal/testkit"
)

func TestNodeGivesTheRuntimeAMemoryLimit(t *testing.T) {
	t.Parallel()
	n := testkit.StartNodeWith(t, t.TempDir(), []string{"env", "GOMEMLIMIT=", testkit.BinaryPath()}, "--store", "memory")
	testkit.Eventually(t, "the runtime has a limit", func() bool {
		limit := n.MetricValue("go_gc_gomemlimit_bytes")
		return 0 < limit && limit < 1<<60
	})
}
