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

// compareClocks fetches the reports of all nodes periodically until ctx ends.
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

// findWrongClocks returns the nodes whose clocks are wrong. The reports were fetched between start
// and end, measured on the clock of the node self. The previous result, before, supplies the time
// at which a known problem began.
func findWrongClocks(reports []nodeReport, self string, start, end time.Time, before map[string]clockSkew) map[string]clockSkew {
	wrong := map[string]clockSkew{}
	for i := range reports {
		offset := max(start.Sub(reports[i].Clock), reports[i].Clock.Sub(end))
		// Older versions do not report their clock.
		if offset > maxClockSkew && !reports[i].Clock.IsZero() {
			wrong[reports[i].Node.Name] = clockSkew{end, offset}
		}
	}
	if 2*len(wrong) > len(reports) { // if the majority differs, this node's own clock is wrong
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
