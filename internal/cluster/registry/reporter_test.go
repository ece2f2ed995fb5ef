package registry_test

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// testReporter is a Reporter with a session timeout of 10 s. lastReport holds the last report as
// a list of node names, in which ! marks this process.
type testReporter struct {
	registry.Reporter
	t          *testing.T
	start      time.Time
	lastReport string
}

func newTestReporter(t *testing.T) *testReporter {
	v := &testReporter{t: t, start: time.Unix(1_000_000, 0), lastReport: "nothing"}
	v.GracePeriod = 10 * time.Second
	v.OnChange = func(nodes []cluster.Node) {
		v.lastReport = formatNodes(nodes)
		if v.lastReport == "" {
			v.lastReport = "no nodes"
		}
	}
	return v
}

func formatNodes(nodes []cluster.Node) string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name+map[bool]string{true: "!"}[n.Self])
	}
	return strings.Join(all, " ")
}

func (v *testReporter) at(second float64) time.Time {
	return v.start.Add(time.Duration(second * float64(time.Second)))
}

// wantUpdate calls Update with the named nodes at the given second. It checks that the report
// equals the argument "want", in which "nothing" stands for no report. It also checks that Update
// returns the delay given by the last argument, in seconds.
func (v *testReporter) wantUpdate(second float64, names, want string, wantDelay float64) {
	v.t.Helper()
	v.lastReport = "nothing"
	var nodes []cluster.Node
	for n := range strings.FieldsSeq(names) {
		bare, self := strings.CutSuffix(n, "!")
		nodes = append(nodes, cluster.Node{Name: bare, Self: self})
	}
	wait := v.Update(v.at(second), nodes)
	if v.lastReport != want || wait != time.Duration(wantDelay*float64(time.Second)) {
		v.t.Errorf("Update(%q) after %v s reported %q, again after %v; want %q, again after %v s", names, second, v.lastReport, wait, want, wantDelay)
	}
}

func TestOnlyChangesAreReported(t *testing.T) {
	t.Parallel()
	v := newTestReporter(t)
	v.wantUpdate(0, "", "no nodes", 0)
	v.wantUpdate(1, "", "nothing", 0)
	v.wantUpdate(2, "b a!", "a! b", 0)
	v.wantUpdate(3, "a! b", "nothing", 0)
	v.wantUpdate(4, "a b", "a b", 0)
	v.wantUpdate(5, "", "no nodes", 0)
}

func TestNodesAreKeptForGracePeriodAfterOutage(t *testing.T) {
	t.Parallel()
	v := newTestReporter(t)
	v.MarkDown(v.at(0))
	v.MarkUp(v.at(100)) // a long outage before the first report starts no grace period
	v.wantUpdate(100, "a! b c", "a! b c", 0)
	v.wantUpdate(101, "b c", "b c", 0)
	v.wantUpdate(102, "a! b c", "a! b c", 0)

	v.MarkDown(v.at(110))
	v.MarkDown(v.at(119)) // the outage continues
	v.MarkUp(v.at(120))
	v.wantUpdate(120, "", "nothing", 10)
	v.wantUpdate(121, "d", "a! b c d", 9)
	v.wantUpdate(122, "b d", "nothing", 8)
	v.wantUpdate(123, "a b c d", "a b c d", 0) // another process has registered first as node "a"
	// the other process that registered as node "a" has left
	v.wantUpdate(124, "a! b d", "a! b c d", 6)
	v.wantUpdate(130, "a! b d", "a! b d", 0)     // node "c" has not registered again in time
	v.wantUpdate(131, "a! b c d", "a! b c d", 0) // node "c" registers later

	v.MarkDown(v.at(200))
	v.MarkUp(v.at(201)) // the outage was too short for a session to expire
	v.wantUpdate(201, "a!", "a!", 0)

	v.MarkDown(v.at(300))
	v.MarkUp(v.at(301)) // this outage is also too short for a session to expire
	// after data loss, missing nodes are still reported, however short the outage was
	v.MarkDataLost(v.at(301))
	v.wantUpdate(301, "b", "a! b", 10)
	v.wantUpdate(312, "b", "b", 0)
}
