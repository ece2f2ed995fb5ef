package measure

import (
	"context"
	"fmt"
)

// Connect measures what it costs a server to accept and subscribe a new connection. At the end,
// each connection receives a message, which proves that it was subscribed. The report is also
// returned if the error wraps ErrFailed.
func Connect(ctx context.Context, cfg ConnectConfig) (*ConnectReport, error) {
	runs, err := measureInTurn(ctx, &cfg.Config, cfg.run)
	if err != nil {
		return nil, err
	}
	report := &ConnectReport{Connections: cfg.Connections, Rate: cfg.Rate, Runs: runs}
	for _, run := range runs {
		report.Tally.add(run.Tally)
	}
	return report, report.Tally.Err()
}

func (cfg *ConnectConfig) run(ctx context.Context, s subject, runName string) (run ConnectRun, err error) {
	t, err := cfg.newTrial(ctx, s, idleLayout(cfg.Connections))
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	t.coordinator.progress = func(r report) {
		cfg.progress(fmt.Sprintf("%s: %d of %d connections", runName, r.Subscribed, cfg.Connections))
	}
	cost, err := measureCost(t.server, func() error { return t.coordinator.grow(ctx, cfg.Connections, cfg.Rate) })
	if err != nil {
		return run, err
	}
	all, err := t.pushToEachConnection(ctx)
	n := float64(cfg.Connections)
	return ConnectRun{
		Subject:              s.name(),
		CPUPerConnection:     cost.CPU / n,
		ConnectionsPerSecond: n / cost.Seconds,
		Latency:              latencyOf(all.subscribed),
		Cost:                 cost,
		Tally:                all.tally,
	}, err
}

// idleLayout returns the layout for connections that receive almost no messages. Each connection
// has its own key.
func idleLayout(connections int) layout {
	const limit = 500 // maximum number of messages per request
	return layout{connections: connections, keys: connections, publishers: 1, size: MinPayload, batch: min(limit, connections)}
}

// pushToEachConnection pushes one message to each connection to check that it is still subscribed.
// It returns the counts of all subscribers.
func (t *trial) pushToEachConnection(ctx context.Context) (stats, error) {
	err := t.publish(ctx, schedule{messages: len(t.sent)})
	if ignoreStall(err) != nil {
		return newStats(), err
	}
	return t.coordinator.finish(ctx, t.sent)
}
