package measure

import (
	"context"
	"errors"
	"fmt"
)

// Load measures what delivering messages costs a server. Messages are either broadcast to all
// connections or pushed to one key per connection. They are sent at a fixed rate or as fast as a
// window allows, and some clients may disconnect and resume meanwhile. Each subject is measured in
// turn, and stored messages are read back after each run. The report is also returned if the error
// wraps ErrFailed.
func Load(ctx context.Context, cfg LoadConfig) (*LoadReport, error) {
	runs, err := measureInTurn(ctx, &cfg.Config, cfg.run)
	if err != nil {
		return nil, err
	}
	report := cfg.report(runs)
	return report, errors.Join(report.Tally.Err(), report.ReadBack.Err())
}

func (cfg *LoadConfig) run(ctx context.Context, s subject, runName string) (run LoadRun, err error) {
	t, err := cfg.newTrial(ctx, s, cfg.layout())
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	t.coordinator.progress = func(r report) { cfg.progress(cfg.progressLine(runName, r)) }
	if err := t.coordinator.grow(ctx, cfg.Connections, 0); err != nil {
		return run, err
	}
	l := loadRun{cfg: cfg, trial: t}
	run, err = l.measure(ctx)
	if err != nil || cfg.Expire == 0 {
		return run, err
	}
	run.ReadBack, err = l.readBack(ctx)
	return run, err
}

func (cfg *LoadConfig) layout() layout {
	l := layout{
		connections: cfg.Connections, shared: cfg.Shared, keys: cfg.keyCount(),
		publishers: cfg.Publishers, pipelined: cfg.Pipelined, random: cfg.Random,
		batch: cfg.Batch, size: cfg.Size, content: cfg.Content, expire: cfg.Expire,
	}
	if cfg.Expire > 0 {
		l.maxStored = cfg.totalMessages() // Nothing is trimmed, even if all messages go to one key.
	}
	return l
}

// totalMessages returns the number of messages in a run: the warm-up, the measured messages, and
// one final message per key.
func (cfg *LoadConfig) totalMessages() int {
	return cfg.warmUpMessages() + cfg.Messages + cfg.keyCount()
}

// warmUpMessages returns the number of messages pushed before the measurement. They trigger the
// one-time setup of each key, connection and publisher.
func (cfg *LoadConfig) warmUpMessages() int { return max(cfg.keyCount(), 3*cfg.Batch) }

// progressLine returns the progress message.
func (cfg *LoadConfig) progressLine(what string, r report) string {
	expected := cfg.totalMessages()
	if cfg.Shared {
		expected *= cfg.Connections
	}
	if r.Arrived == 0 {
		return fmt.Sprintf("%s: %d of %d connections", what, r.Subscribed, cfg.Connections)
	}
	return fmt.Sprintf("%s: %d of %d deliveries (%d %%)", what, r.Arrived, expected, 100*r.Arrived/expected)
}

// loadRun is one run of Load.
type loadRun struct {
	cfg *LoadConfig
	*trial
}

// measure warms up, measures, and counts the received messages. If delivery stalls, the missing
// messages are counted as lost in the result.
func (l *loadRun) measure(ctx context.Context) (run LoadRun, err error) {
	if err := l.publish(ctx, schedule{messages: l.cfg.warmUpMessages(), window: l.cfg.Window}); err != nil {
		return run, fmt.Errorf("the first messages: %w", err)
	}
	if err := l.resetStats(ctx); err != nil {
		return run, err
	}
	before, _ := l.coordinator.status()
	storeMeter, err := l.store.newMeter()
	if err != nil {
		return run, err
	}
	m, err := newMeter(l.server)
	if err != nil {
		return run, err
	}
	stalled := l.publish(ctx, schedule{messages: l.cfg.Messages, window: l.cfg.Window, rate: l.cfg.Rate})
	if ignoreStall(stalled) != nil {
		return run, stalled
	}
	costs, err := m.readEach()
	if err != nil {
		return run, err
	}
	storeCost, err := storeMeter.read()
	if err != nil {
		return run, err
	}
	all, err := l.coordinator.finish(ctx, nil)
	if err != nil {
		return run, err
	}
	after, _ := l.coordinator.status()
	run = l.result(costs, all, after.Arrived-before.Arrived)
	run.CPUWithStore = divide(run.Cost.CPU+storeCost.CPU, float64(run.Deliveries))
	run.Tally, err = l.finish(ctx, stalled)
	return run, err
}

// resetStats resets the statistics after the warm-up. If Churn is set, it also tells the workers to
// begin disconnecting and resuming clients.
func (l *loadRun) resetStats(ctx context.Context) error {
	if err := l.coordinator.execute(ctx, command{Do: actionResetStats}); err != nil {
		return err
	}
	for _, p := range l.pushers {
		p.conn.replyTimes.Reset()
	}
	if l.cfg.Churn == 0 {
		return nil
	}
	return l.coordinator.execute(ctx, command{Do: actionChurn, Rate: l.cfg.Churn, Away: l.cfg.OfflineTime})
}

// finish returns the final tally. It first sends a last message to every connection, so that no
// earlier message can still be in flight. The parameter "stalled" is the error of the measurement.
// If it is not nil, messages are already known to be missing, and finish sends no last message.
func (l *loadRun) finish(ctx context.Context, stalled error) (Tally, error) {
	if l.cfg.Churn > 0 {
		for _, o := range []command{{Do: actionChurn}, {Do: actionReconnect}} {
			if err := l.coordinator.execute(ctx, o); err != nil {
				return Tally{}, err
			}
		}
	}
	if stalled == nil {
		stalled = l.publish(ctx, schedule{messages: l.cfg.keyCount(), window: l.cfg.Window})
	}
	all, err := l.coordinator.finish(ctx, l.sent)
	if err == nil && all.tally.Err() == nil {
		err = stalled
	}
	return all.tally, err
}

// result computes the figures of a run. The slice costs has one entry per server process. In a
// cluster, the first entry is for the node that owns all keys.
func (l *loadRun) result(costs []Cost, all stats, deliveries int) LoadRun {
	messages, n, cost := float64(l.cfg.Messages), float64(deliveries), Cost{}
	for _, c := range costs {
		cost.add(c)
	}
	run := LoadRun{
		Subject:           l.subject.name(),
		CPUPerDelivery:    divide(cost.CPU, n),
		MessagesPerSecond: messages / cost.Seconds,
		Deliveries:        deliveries,
		DeliveriesPerSec:  n / cost.Seconds,
		MessagesPerRead:   divide(n, float64(all.reads)),
		BytesPerMessage:   divide(float64(all.bytes), n),
		Reconnects:        int(all.subscribed.TotalCount()),
		Cost:              cost,
		Latency:           latencyOf(all.latency),
		Resumed:           latencyOf(all.resumed),
		ReplyTime:         latencyOf(l.replyTimes()),
	}
	run.setNodeFigures(costs)
	return run
}

// setNodeFigures sets the per-node figures of a cluster. It assumes that all nodes have the same
// number of subscribers.
func (r *LoadRun) setNodeFigures(costs []Cost) {
	if len(costs) == 1 {
		return
	}
	each := float64(r.Deliveries) / float64(len(costs))
	for i, c := range costs {
		r.NodeRSS = max(r.NodeRSS, c.RSS)
		if i == 0 {
			r.OwnerCPU = divide(c.CPU, each)
		} else {
			r.RelayCPU += divide(c.CPU, each) / float64(len(costs)-1)
		}
	}
}

// readBack makes all subscribers resume from the beginning, and counts the stored messages that
// they receive.
func (l *loadRun) readBack(ctx context.Context) (Tally, error) {
	if count := storedCounterOf(l.subject); count != nil {
		streams := make([]stream, len(l.sent))
		for _, p := range l.pushers {
			for i, key := range p.keys {
				streams[key] = stream{p.names[i], int(l.sent[key])}
			}
		}
		return count(l.server.Admin, streams)
	}

	if err := l.coordinator.restart(ctx); err != nil {
		return Tally{}, fmt.Errorf("read back: %w", err)
	}
	all, err := l.coordinator.finishAfter(ctx, l.totalSent(), l.sent)
	return all.tally, err
}
