package measure

import (
	"context"
	"errors"
	"fmt"
)

// Resume measures clients that all resume at the same time. Each client has received one message,
// has disconnected, and has missed a backlog of stored messages. The report is also returned if the
// error wraps ErrFailed.
func Resume(ctx context.Context, cfg ResumeConfig) (*ResumeReport, error) {
	runs, err := measureInTurn(ctx, &cfg.Config, cfg.run)
	if err != nil {
		return nil, err
	}
	report := &ResumeReport{Connections: cfg.Connections, Backlog: cfg.Backlog, Size: cfg.Size, Runs: runs}
	for _, run := range runs {
		report.Tally.add(run.Tally)
	}
	return report, report.Tally.Err()
}

func (cfg *ResumeConfig) run(ctx context.Context, s subject, runName string) (run ResumeRun, err error) {
	if storedCounterOf(s) != nil {
		return run, errors.New("its subscribers cannot resume")
	}

	const hour = 3600
	l := idleLayout(cfg.Connections)
	l.size, l.expire, l.maxStored = cfg.Size, hour, cfg.Backlog+2
	t, err := cfg.newTrial(ctx, s, l)
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	t.coordinator.progress = func(r report) {
		cfg.progress(fmt.Sprintf("%s: %d of %d devices, %d messages", runName, r.Subscribed, cfg.Connections, r.Arrived))
	}
	// Building the backlog is not measured, so the store's delay would only waste time.
	t.store.pauseDelay(true)
	if err := cfg.buildBacklog(ctx, t); err != nil {
		return run, err
	}
	run, err = cfg.measure(ctx, t)
	if ignoreStall(err) != nil {
		return run, err
	}
	all, err := t.pushToEachConnection(ctx)
	run.Tally = all.tally
	return run, err
}

// buildBacklog delivers one message to each client, disconnects the clients, and pushes the
// backlog.
func (cfg *ResumeConfig) buildBacklog(ctx context.Context, t *trial) error {
	if err := t.coordinator.grow(ctx, cfg.Connections, 0); err != nil {
		return err
	}
	if err := t.publish(ctx, schedule{messages: cfg.Connections}); err != nil {
		return fmt.Errorf("the first messages: %w", err)
	}
	if err := t.coordinator.execute(ctx, command{Do: actionDisconnect}); err != nil {
		return err
	}
	if err := t.pushOnly(ctx, schedule{messages: cfg.Connections * cfg.Backlog}); err != nil {
		return fmt.Errorf("push the backlog: %w", err)
	}
	return t.coordinator.execute(ctx, command{Do: actionResetStats})
}

// measure reconnects all clients. It returns errStalled if they do not receive the whole backlog.
func (cfg *ResumeConfig) measure(ctx context.Context, t *trial) (run ResumeRun, err error) {
	messages := cfg.Connections * cfg.Backlog
	t.store.pauseDelay(false)
	defer t.store.pauseDelay(true)
	before, _ := t.coordinator.status()
	m, err := newMeter(t.server)
	if err != nil {
		return run, err
	}
	if err := t.coordinator.execute(ctx, command{Do: actionReconnect}); err != nil {
		return run, err
	}
	stalled := t.coordinator.waitUntil(ctx, func(total report) bool { return total.Through >= before.Through+messages })
	cost, err := m.read()
	if err != nil {
		return run, err
	}
	all, err := t.coordinator.finish(ctx, nil)
	clients := float64(cfg.Connections)
	return ResumeRun{
		Subject:           t.subject.name(),
		Seconds:           cost.Seconds,
		CPUPerClient:      cost.CPU / clients,
		CPUPerMessage:     cost.CPU / float64(messages),
		MessagesPerSecond: float64(messages) / cost.Seconds,
		Subscribed:        latencyOf(all.subscribed),
		Resumed:           latencyOf(all.resumed),
		Cost:              cost,
	}, errors.Join(stalled, err)
}
