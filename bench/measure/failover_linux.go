package measure

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"time"

	"gopush/internal/base/sleep"
)

// failoverPollInterval is the interval for polling conditions and retrying pushes.
const failoverPollInterval = 10 * time.Millisecond

// Failover measures how long a cluster takes to recover from the loss of a node. All clients are
// connected to the node that owns their keys, and publishers push to these keys continuously on
// another node. Then the first node is killed or asked to shut down. Each registry is measured in
// turn. The report is also returned if the error wraps ErrFailed.
func Failover(ctx context.Context, cfg FailoverConfig) (*FailoverReport, error) {
	report := &FailoverReport{Connections: cfg.Connections, Publishers: cfg.Publishers, Session: cfg.Session.Seconds()}
	for i := range max(1, cfg.Runs) {
		for _, registry := range cfg.Registries {
			for _, end := range cfg.StopMethods {
				f := failoverRun{cfg: &cfg, registry: registry, end: end}
				run, err := f.run(ctx, fmt.Sprintf("%s, %s, run %d of %d", end, registry, i+1, max(1, cfg.Runs)))
				if err != nil {
					return nil, fmt.Errorf("%s, %s: %w", end, registry, err)
				}
				report.Runs = append(report.Runs, run)
				report.Tally.add(run.Tally)
			}
		}
	}
	return report, report.Tally.Err()
}

// failoverRun is one run of Failover.
type failoverRun struct {
	cfg           *FailoverConfig
	registry, end string
	*trial
	publishers []*retryingPublisher
	signaledAt time.Time // when the signal that stops the node was sent
}

func (f *failoverRun) run(ctx context.Context, runName string) (run FailoverRun, err error) {
	setting, stop, err := startRegistry(ctx, f.registry)
	if err != nil {
		return run, err
	}
	defer stop()
	s := &cluster{binary: f.cfg.Binary, protocol: TCP, nodes: f.cfg.nodeCount(), registry: setting, session: f.cfg.Session}
	if err := f.startCluster(ctx, s); err != nil {
		return run, err
	}
	defer f.close()
	f.coordinator.progress = func(r report) {
		f.cfg.progress(fmt.Sprintf("%s: %d of %d devices, %d messages", runName, r.Subscribed, f.cfg.Connections, r.Arrived))
	}
	if err := f.coordinator.grow(ctx, f.cfg.Connections, 0); err != nil {
		return run, err
	}
	run, err = f.measure(ctx)
	run.Subject = f.end + ", " + f.registry
	return run, err
}

// startCluster starts the cluster and a coordinator. Its clients first connect to the node that
// will be stopped, and later to the other nodes.
func (f *failoverRun) startCluster(ctx context.Context, s *cluster) error {
	const hour, stored = 3600, 100_000
	server, err := s.start(ctx, serverOptions{maxStored: stored})
	if err != nil {
		return err
	}
	l := layout{connections: f.cfg.Connections, keys: f.cfg.Connections, size: f.cfg.Size, expire: hour, servers: []string{server.nodes[0].Public}}
	for _, n := range server.nodes[1:] {
		l.fallbackServers = append(l.fallbackServers, n.Public)
	}
	f.trial = &trial{subject: s, layout: l, server: server, sent: make([]int64, l.keys)}
	if err := f.addClients(ctx, &f.cfg.Config); err != nil {
		f.close()
		return err
	}
	return nil
}

// measure starts the publishers, stops the node, and waits until the cluster has recovered.
func (f *failoverRun) measure(ctx context.Context) (run FailoverRun, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pushing := f.startPublishers(ctx)
	defer pushing.Wait()
	defer cancel()
	if err := f.wait(ctx, func() bool { return f.allKeysRecovered(time.Time{}) }); err != nil {
		return run, fmt.Errorf("pushes to all keys before anything happens: %w", err)
	}
	f.signaledAt = time.Now()
	if err := f.stopOwner(); err != nil {
		return run, err
	}
	// The variable left records that the clients have lost their connections. Until then, their
	// subscriptions are still the old ones and do not count as resumed.
	left := false
	seconds := func(at *float64, done bool) {
		if done && *at == 0 {
			*at = time.Since(f.signaledAt).Seconds()
		}
	}
	err = f.wait(ctx, func() bool {
		total, _ := f.coordinator.status()
		left = left || total.Subscribed == 0 || total.Moves >= f.cfg.Connections
		seconds(&run.Resumed, left && total.Subscribed == f.cfg.Connections)
		seconds(&run.Pushed, f.allPublishersRecovered())
		seconds(&run.AllKeysPushed, f.allKeysRecovered(f.signaledAt))
		return run.Resumed > 0 && run.Pushed > 0 && run.AllKeysPushed > 0
	})
	if err != nil {
		return run, fmt.Errorf("after %.1f s: devices back %.1f s, pushes %.1f s, to all keys %.1f s: %w", time.Since(f.signaledAt).Seconds(), run.Resumed, run.Pushed, run.AllKeysPushed, err)
	}
	cancel()
	pushing.Wait()
	return f.finishRun(context.WithoutCancel(ctx), run)
}

// finishRun waits until the pushed messages have arrived, and adds the final counts to the result.
func (f *failoverRun) finishRun(ctx context.Context, run FailoverRun) (FailoverRun, error) {
	for _, p := range f.publishers {
		run.Refused += p.refused
		run.Unknown += p.unknown
		if p.err != nil {
			return run, p.err
		}
	}
	expected := f.totalSent()
	err := f.coordinator.waitUntil(ctx, func(total report) bool { return total.Arrived >= expected })
	if ignoreStall(err) != nil {
		return run, err
	}
	run.CaughtUp = time.Since(f.signaledAt).Seconds()
	total, _ := f.coordinator.status()
	run.Reconnects = total.Moves
	all, err := f.coordinator.finish(ctx, f.sent)
	run.Tally = all.tally
	return run, err
}

// stopOwner stops the node that owns all keys.
func (f *failoverRun) stopOwner() error {
	s := syscall.SIGKILL
	if f.end == "term" {
		s = syscall.SIGTERM
	}
	return syscall.Kill(f.server.nodes[0].PID, s)
}

// wait polls until done returns true.
func (f *failoverRun) wait(ctx context.Context, done func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, failoverTimeout+2*f.cfg.Session, errStalled)
	defer cancel()
	for range sleep.NowAndTicks(ctx, failoverPollInterval) {
		if done() {
			return nil
		}
		if _, err := f.coordinator.status(); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// failoverTimeout limits how long a cluster may take to recover, in addition to the time allowed
// for session timeouts.
const failoverTimeout = time.Minute

// startPublishers starts the publishers, each with keys of its own.
func (f *failoverRun) startPublishers(ctx context.Context) *sync.WaitGroup {
	pushing := new(sync.WaitGroup)
	for i := range f.cfg.Publishers {
		p := newRetryingPublisher(f.server.nodes[1].Admin, f.cfg.Size, f.clock)
		for key := i; key < f.cfg.Connections; key += f.cfg.Publishers {
			p.keys = append(p.keys, &pushedKey{number: key, name: f.coordinator.plan.keyOf(key), sent: &f.sent[key]})
		}
		f.publishers = append(f.publishers, p)
		pushing.Go(func() { p.run(ctx) })
	}
	return pushing
}

// allKeysRecovered reports whether every key has an acknowledged push that began after the given
// time.
func (f *failoverRun) allKeysRecovered(after time.Time) bool {
	for _, p := range f.publishers {
		for _, k := range p.keys {
			if last := k.lastAckedAt.Load(); last == 0 || last < after.UnixNano() && !after.IsZero() {
				return false
			}
		}
	}
	return true
}

// allPublishersRecovered reports whether every publisher has an acknowledged push that began after
// the signal.
func (f *failoverRun) allPublishersRecovered() bool {
	for _, p := range f.publishers {
		if p.lastAckedAt.Load() < f.signaledAt.UnixNano() {
			return false
		}
	}
	return true
}
