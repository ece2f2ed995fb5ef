package admin

import (
	"context"
	"time"

	"gopush/internal/admin/health"
)

// A node cannot tell by itself that its clock is wrong. So a node that fetches the reports of other
// nodes compares their clocks with its own. It also does so once a minute without an operator's
// request, so that it knows when a problem began.

const (
	clockCheckInterval = time.Minute
	maxClockSkew       = time.Second // tolerated difference between clocks
)

// compareClocks fetches the reports of all nodes every clockCheckInterval until ctx ends.
// fetchReports compares the clocks in those reports.
func (c *healthService) compareClocks(ctx context.Context) {
	ticker := time.NewTicker(clockCheckInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		c.fetchReports(ctx)
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// clockSkew describes a wrong clock: since when it is wrong, and by how much.
type clockSkew struct {
	since  time.Time
	offset time.Duration
}

// findWrongClocks returns the nodes whose clocks are wrong. The argument self is the name of this
// node. The arguments start and end are the times, on this node's clock, between which the reports
// were fetched. The argument before is the previous result, from which a known problem keeps its
// start time.
func findWrongClocks(reports []nodeReport, self string, start, end time.Time, before map[string]clockSkew) map[string]clockSkew {
	wrong := map[string]clockSkew{}
	for i := range reports {
		offset := max(start.Sub(reports[i].Clock), reports[i].Clock.Sub(end))
		// Older versions of gopush do not report their clock, so skip a zero time.
		if offset > maxClockSkew && !reports[i].Clock.IsZero() {
			wrong[reports[i].Node.Name] = clockSkew{end, offset}
		}
	}
	// If most nodes differ from this node, it is this node's own clock that is wrong.
	if 2*len(wrong) > len(reports) {
		for _, other := range wrong {
			wrong = map[string]clockSkew{self: other}
			break
		}
	}
	for name, now := range wrong {
		if previous, known := before[name]; known {
			wrong[name] = clockSkew{previous.since, now.offset}
		}
	}
	return wrong
}

// clockProblems returns a problem for each clock that is wrong.
func clockProblems(wrong map[string]clockSkew) (all []nodeProblem) {
	for name, c := range wrong {
		all = append(all, nodeProblem{health.ClockWrong(c.since, c.offset), name})
	}
	return all
}
