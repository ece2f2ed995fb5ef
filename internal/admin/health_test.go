package admin

import (
	"testing"
	"time"

	"gopush/internal/admin/health"
)

// stateMonitor is a Monitor that knows only the node's state.
type stateMonitor struct {
	Monitor
	state string
}

func (m stateMonitor) Status() NodeStatus { return NodeStatus{State: m.state} }

// A node that has joined since its last health check no longer reports the problems of its start.
func TestReportOmitsOutdatedNotReady(t *testing.T) {
	t.Parallel()
	notReady := health.Problem{Code: "not_ready", Level: health.Critical}
	noRegistry := health.Problem{Code: "registry_unreachable", Level: health.Critical}
	for _, tt := range []struct {
		state    string
		problems []health.Problem
		want     string
	}{
		{"not_ready", []health.Problem{notReady}, "failing"},
		{"serving", []health.Problem{notReady}, "working"},
		{"serving", []health.Problem{notReady, noRegistry}, "working"},
		{"serving", []health.Problem{noRegistry}, "failing"},
	} {
		c := &healthService{
			cfg:        &Config{Monitor: stateMonitor{state: tt.state}, Now: time.Now},
			lastReport: nodeReport{Node: NodeStatus{Name: "n1"}, Problems: tt.problems},
		}
		reports, err := c.localReport(t.Context(), struct{}{})
		if got := mergeReports(clusterReports{reports: reports}).State; err != nil || got != tt.want {
			t.Errorf("after %v, the status of a node that is now %s is %q, %v; want %q", tt.problems, tt.state, got, err, tt.want)
		}
	}
}
