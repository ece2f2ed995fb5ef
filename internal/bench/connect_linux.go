package bench

import (
	"context"
	"errors"
	"fmt"
)

// Connect measures what it costs a server to accept and subscribe a new connection. At the end,
// each connection receives a message, which proves that it was subscribed. The report is also
// returned if the error wraps ErrFailed.
func Connect(ctx context.Context, cfg ConnectConfig) (*ConnectReport, error) {
	runs, err := inTurn(ctx, &cfg.Config, cfg.run)
	if err != nil {
		return nil, err
	}
	report := &ConnectReport{Connections: cfg.Connections, Rate: cfg.Rate, Runs: runs}
	for _, run := range runs {
		report.Tally.add(run.Tally)
	}
	return report, report.Tally.Err()
}

func (cfg *ConnectConfig) run(ctx context.Context, s subject, which string) (run ConnectRun, err error) {
	t, err := cfg.trial(ctx, s, quiet(s, cfg.Connections))
	if err != nil {
		return run, err
	}
	defer t.end(ctx, &err)
	t.crowd.progress = func(r report) {
		cfg.progress(fmt.Sprintf("%s: %d of %d connections", which, r.Subscribed, cfg.Connections))
	}
	m, err := newMeter(t.server)
	if err != nil {
		return run, err
	}
	if err := t.crowd.grow(ctx, cfg.Connections, cfg.Rate); err != nil {
		return run, err
	}
	cost, err := m.read()
	if err != nil {
		return run, err
	}
	all, err := t.greetAll(ctx)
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

// quiet returns the layout for connections that receive almost no messages. Each connection has its
// own key, unless the subject does not support keys.
func quiet(s subject, connections int) layout {
	const most = 500 // maximum number of messages per request
	l := layout{connections: connections, shared: keyless(s), keys: connections, publishers: 1, size: MinPayload}
	if l.shared {
		l.keys = 1
	}
	l.batch = min(most, l.keys)
	return l
}

// greetAll pushes one message to each connection to check that it is still subscribed. It returns
// the counts of all subscribers.
func (t *trial) greetAll(ctx context.Context) (outcome, error) {
	err := t.publish(ctx, schedule{messages: len(t.sent)})
	if err != nil && !errors.Is(err, errStalled) {
		return outcome{}, err
	}
	return t.crowd.end(ctx, t.sent)
}
