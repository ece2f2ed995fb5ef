package registrytest

import (
	"fmt"
	"testing"
	"time"
)

// RunWithGrantedTimeout tests a registry that requests a shorter session timeout than its servers
// allow by default. The last argument is the timeout that the servers grant instead. The test
// checks that the sessions stay alive and that no change of the nodes is reported. It also checks
// that a killed node disappears only when a session with the granted timeout can have expired.
func RunWithGrantedTimeout(t *testing.T, k Kind, granted time.Duration) {
	t.Helper()
	g := newGroup(t, k, k.Start(t), "/shipped")
	g.timeout = k.Timeout
	all := g.startJoined("n2", "n3")
	g.wantReported(all, all)
	g.wantStablePeriod(all, 2*granted)
	g.wantRemovalAfterSession(all, granted)
}

// wantStablePeriod waits until the given members have been healthy and have received no report for
// the given time without interruption. A stall of the machine may exceed the timeouts of a short
// session, so an interruption only restarts the period. A registry that uses the wrong timeout is
// interrupted in every period.
func (g *group) wantStablePeriod(members []*member, period time.Duration) {
	g.t.Helper()
	started := time.Now()
	stableSince, counts := started, reportCounts(members)
	for time.Since(stableSince) < period {
		if err := checkStable(members, counts); err != nil {
			if time.Since(started) > testTimeout {
				g.t.Fatalf("the registry was never stable for %v while the server was up: %v", period, err)
			}
			stableSince, counts = time.Now(), reportCounts(members)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// checkStable returns an error if a member is unhealthy, or has received a report since
// reportCounts returned the given counts.
func checkStable(members []*member, counts []int) error {
	for i, m := range members {
		if err := m.Healthy(); err != nil {
			return fmt.Errorf("%s is unhealthy: %w", m.node.Name, err)
		}
		if reports := m.reportsSince(counts[i]); len(reports) > 0 {
			return fmt.Errorf("%s got the reports %+v", m.node.Name, reports)
		}
	}
	return nil
}
