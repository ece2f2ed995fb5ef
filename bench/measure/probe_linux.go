package measure

import (
	"context"
	"fmt"
	"math"
)

const (
	probeKeys = 16  // enough to reach every event loop of a small node
	probeRate = 200 // messages per second
)

// probeDuring calls work, and meanwhile pushes stored messages at a steady rate to keys that have
// one subscriber each. It returns the longest and the typical delay of these messages, counted from
// when they were due. The subscribers have their own thread, so busy clients do not delay them.
func probeDuring(ctx context.Context, server *process, work func(context.Context) error) (run FigureRun, err error) {
	c := Config{Target: &server.Target, Processes: 1}
	s, err := c.findSubject("gopush " + string(TCP))
	if err != nil {
		return run, err
	}
	t, err := c.newTrial(ctx, s, layout{connections: probeKeys, keys: probeKeys, publishers: probeKeys, batch: 1, size: MinPayload, expire: 3600})
	if err != nil {
		return run, err
	}
	defer t.close()
	if err := t.coordinator.grow(ctx, probeKeys, 0); err != nil {
		return run, fmt.Errorf("subscribe to other keys: %w", err)
	}
	g := newSendWindow(math.MaxInt, 0)
	err = t.push(ctx, g, probeRate, func(ctx context.Context) error {
		defer g.close()
		return work(ctx)
	})
	if err != nil {
		return run, err
	}
	all, err := t.coordinator.finishAfter(ctx, g.reservedCount(), t.sent)
	delay := latencyOf(all.latency)
	return FigureRun{Tally: all.tally, Figures: figures{
		{"other_keys_p50_ms", "other keys p50 ms", "%.1f", delay.P50 / 1000},
		{"other_keys_max_ms", "max", "%.1f", delay.Max / 1000},
	}}, err
}
