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

// A node that has joined since its last health check no longer reports that it is not ready.
func TestReportOmitsOutdatedNotReady(t *testing.T) {
	t.Parallel()
	for state, want := range map[string]string{"not_ready": "failing", "serving": "working"} {
		c := &healthService{
			cfg:        &Config{Monitor: stateMonitor{state: state}, Now: time.Now},
			lastReport: nodeReport{Node: NodeStatus{Name: "n1"}, Problems: []health.Problem{{Code: "not_ready", Level: health.Critical}}},
		}
		reports, err := c.localReport(t.Context(), struct{}{})
		if got := mergeReports(clusterReports{reports: reports}).State; err != nil || got != want {
			t.Errorf("the status of a node that is now %s is %q, %v; want %q", state, got, err, want)
		}
	}
}
