package registry_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// testReporter is a Reporter with a session timeout of 10 s.
type testReporter struct {
	registry.Reporter
	t       *testing.T
	start   time.Time
	reports [][]cluster.Node
}

func newTestReporter(t *testing.T) *testReporter {
	v := &testReporter{t: t, start: time.Unix(1_000_000, 0)}
	v.GracePeriod = 10 * time.Second
	v.OnChange = func(nodes []cluster.Node) { v.reports = append(v.reports, nodes) }
	return v
}

// nodesNamed returns a node for each word of names, in which ! marks this process.
func nodesNamed(names string) (nodes []cluster.Node) {
	for name := range strings.FieldsSeq(names) {
		bare, isSelf := strings.CutSuffix(name, "!")
		nodes = append(nodes, cluster.Node{Name: bare, Self: isSelf})
	}
	return nodes
}

func (v *testReporter) at(second float64) time.Time {
	return v.start.Add(time.Duration(second * float64(time.Second)))
}

// wantUpdate calls Update with the named nodes at the given second. It checks that the report
// equals the argument "want", in which "nothing" stands for no report. It also checks that Update
// returns the delay given by the last argument, in seconds.
func (v *testReporter) wantUpdate(second float64, names, want string, wantDelay float64) {
	v.t.Helper()
	var wantReports [][]cluster.Node
	if want != "nothing" {
		wantReports = append(wantReports, nodesNamed(want))
	}

	v.reports = nil
	delay := v.Update(v.at(second), nodesNamed(names))
	if !reflect.DeepEqual(v.reports, wantReports) {
		v.t.Errorf("Update(%q) after %v s reported %v, want %v", names, second, v.reports, wantReports)
	}
	if delay.Seconds() != wantDelay {
		v.t.Errorf("Update(%q) after %v s = %v, want %v s", names, second, delay, wantDelay)
	}
}

func TestOnlyChangesAreReported(t *testing.T) {
	t.Parallel()
	v := newTestReporter(t)
	v.wantUpdate(0, "", "", 0)
	v.wantUpdate(1, "", "nothing", 0)
	v.wantUpdate(2, "b a!", "a! b", 0)
	v.wantUpdate(3, "a! b", "nothing", 0)
	v.wantUpdate(4, "a b", "a b", 0)
	v.wantUpdate(5, "", "", 0)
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
