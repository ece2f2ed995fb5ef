package demo_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/cli/demo"
)

func TestReportPrintsTable(t *testing.T) {
	t.Parallel()
	r := demo.Report{
		Text: "/some/text", Lines: 3000, Rooms: 10, Devices: 1000,
		Delivered: 2999998, Lost: 2, Duplicated: 1, OutOfOrder: 12, Altered: 3,
		Gaps: 1, Reconnects: 1234, Down: 123456 * time.Microsecond, Took: 31234 * time.Millisecond,
		Live:     demo.Latency{Count: 2500000, P50: 1200 * time.Microsecond, P90: 2 * time.Millisecond, P99: 30 * time.Millisecond, P999: 400 * time.Millisecond, Max: 5 * time.Second},
		CaughtUp: demo.Latency{Count: 499998},
	}
	const want = `
  pushed           30,000  3,000 lines of /some/text to each of 10 rooms
  delivered     2,999,998  of 3,000,000, to 1,000 clients
  lost                  2  never arrived
  doubled               1  arrived again
  out of order         12  arrived after a later line
  altered               3  differ from every pushed line
  gaps                  1  notices of missing messages
  reconnects        1,234  after being offline, or after kill -9 took the node down for 123ms
  seconds            31.2

  latency          p50     p90      p99     p99.9        max   messages
  live          1.2 ms  2.0 ms  30.0 ms  400.0 ms  5000.0 ms  2,500,000  from the push
  caught up     0.0 ms  0.0 ms   0.0 ms    0.0 ms     0.0 ms    499,998  from the reconnect
`
	var got strings.Builder
	if err := r.Print(&got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got.String()); diff != "" {
		t.Errorf("Print (-want +got):\n%s", diff)
	}
}
