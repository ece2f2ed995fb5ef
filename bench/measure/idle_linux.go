package measure

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"gopush/internal/base/sleep"
)

const (
	// A node returns memory to the system within 10 s after a burst of connections. After
	// settleTimeout, the current value is used even if it is still changing.
	settleTimeout   = 12 * time.Second
	settleTolerance = 64 << 10 // changes up to this many bytes are ignored

	defaultStableFor = 5 * time.Second
)

// Idle measures the resident memory that a server needs per idle connection, as the slope between
// the first and the last step. At the end, each connection receives a message, which proves that it
// was subscribed. The report is also returned if the error wraps ErrFailed.
func Idle(ctx context.Context, cfg IdleConfig) (*IdleReport, error) {
	runs, err := measureInTurn(ctx, &cfg.Config, cfg.run)
	if err != nil {
		return nil, err
	}
	report := &IdleReport{Steps: cfg.Steps, Runs: runs}
	for _, run := range runs {
		report.Tally.add(run.Tally)
	}
	return report, report.Tally.Err()
}

func (cfg *IdleConfig) run(ctx context.Context, s subject, runName string) (run IdleRun, err error) {
	t, err := cfg.newTrial(ctx, s, idleLayout(cfg.Steps[len(cfg.Steps)-1]))
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	run.Subject = s.name()
	var kernel []int64
	for _, n := range cfg.Steps {
		cfg.progress(fmt.Sprintf("%s: %d connections", runName, n))
		if err := t.coordinator.grow(ctx, n, 0); err != nil {
			return run, err
		}
		rss, err := cfg.stableRSS(ctx, &t.server.Target)
		if err != nil {
			return run, err
		}
		run.RSS = append(run.RSS, rss)

		slabKiB, err := procField("/proc/meminfo", "Slab:")
		if err != nil {
			return run, err
		}
		kernel = append(kernel, slabKiB<<10)
	}
	run.PerConnection = slope(cfg.Steps, run.RSS)
	run.WithKernel = run.PerConnection + slope(cfg.Steps, kernel)/2
	all, err := t.pushToEachConnection(ctx)
	run.Tally = all.tally
	return run, err
}

// slope returns the memory per additional connection between the first and the last step.
func slope(steps []int, rss []int64) float64 {
	last := len(steps) - 1
	return float64(rss[last]-rss[0]) / float64(steps[last]-steps[0])
}

// stableRSS returns the memory of a server when it has stopped changing.
func (cfg *IdleConfig) stableRSS(ctx context.Context, server *Target) (rss int64, err error) {
	start := time.Now()
	changed, stableFor := start, cmp.Or(cfg.StableFor, defaultStableFor)
	for range sleep.NowAndTicks(ctx, min(stableFor, 250*time.Millisecond)) {
		now, err := server.rss()
		if err != nil || time.Since(changed) >= stableFor || time.Since(start) >= settleTimeout {
			return now, err
		}
		if max(now-rss, rss-now) > settleTolerance {
			rss, changed = now, time.Now()
		}
	}
	return 0, context.Cause(ctx)
}
