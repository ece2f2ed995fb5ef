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
	clocksEvery = time.Minute
	clocksMay   = time.Second // tolerated difference between clocks
)

// compareClocks fetches the reports of all nodes periodically until ctx ends.
func (c *healthService) compareClocks(ctx context.Context) {
	ticker := time.NewTicker(clocksEvery)
	defer ticker.Stop()
	for ctx.Err() == nil {
		c.ask(ctx)
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// clock describes a wrong clock: since when it is wrong, and by how much.
type clock struct {
	since time.Time
	by    time.Duration
}

// wrongClocks returns the nodes whose clocks are wrong. The reports were fetched between began and
// ended, measured on the clock of the node self. The previous result, before, supplies the time at
// which a known problem began.
func wrongClocks(reports []report, self string, began, ended time.Time, before map[string]clock) map[string]clock {
	wrong := map[string]clock{}
	for i := range reports {
		by := max(began.Sub(reports[i].Clock), reports[i].Clock.Sub(ended))
		// Older versions do not report their clock.
		if by > clocksMay && !reports[i].Clock.IsZero() {
			wrong[reports[i].Node.Name] = clock{ended, by}
		}
	}
	if 2*len(wrong) > len(reports) { // if the majority differs, this node's own clock is wrong
		for _, other := range wrong {
			wrong = map[string]clock{self: other}
			break
		}
	}
	for name, now := range wrong {
		if was, known := before[name]; known {
			wrong[name] = clock{was.since, now.by}
		}
	}
	return wrong
}

// clockProblems returns a problem for each clock that is wrong.
func clockProblems(wrong map[string]clock) (all []located) {
	for name, c := range wrong {
		all = append(all, located{health.ClockWrong(c.since, c.by), name})
	}
	return all
}
