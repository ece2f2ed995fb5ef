package limits

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// Each timer that fires wakes about five threads of the runtime, and that is most of an idle node's
// CPU time. A single ticker of 100 ms would exceed the limit.
func TestIdleNodeRarelyWakes(t *testing.T) {
	t.Parallel()
	const limit = 50
	n := testkit.StartNode(t)
	testkit.Eventually(t, fmt.Sprintf("the node's threads wake at most %d times in a second", limit), func() bool {
		before, began := countSleeps(n.Cmd.Process.Pid), time.Now()
		time.Sleep(time.Second) // the period in which the test counts
		rate := float64(countSleeps(n.Cmd.Process.Pid)-before) / time.Since(began).Seconds()
		t.Logf("%.0f wake-ups a second", rate)
		return before > 0 && rate <= limit
	})
}

// countSleeps returns how often the threads of a process have gone to sleep.
func countSleeps(pid int) (sum int) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	for _, file := range threads {
		status, _ := os.ReadFile(file) // A thread may have ended.
		_, rest, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:")
		var n int
		fmt.Sscan(rest, &n)
		sum += n
	}
	return sum
}
