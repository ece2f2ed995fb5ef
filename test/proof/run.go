package proof

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// run is one call of Run.
type run struct {
	cfg     Config
	ledger  *Ledger
	devices []*device
	http    *http.Client
	over    chan struct{} // closed when the load has ended

	roaming   int            // The first roaming devices come and go at random. Scenarios control the others.
	stages    []*stage       // There is one for each of cfg.Scenarios.
	listening sync.WaitGroup // It counts the goroutines of the devices.
	probing   atomic.Bool    // It is set when the probes begin.

	inFocus atomic.Pointer[keyLog] // It is the rare key that was used last, or nil.
}

func newRun(cfg Config) *run {
	cfg.SettleFor = orElse(cfg.SettleFor, 90*time.Second)
	cfg.Pause = orElse(cfg.Pause, time.Second)
	cfg.Lanes = max(1, cfg.Lanes)
	r := &run{cfg: cfg, ledger: newLedger(cfg.Load.Keys + cfg.Load.RareKeys), over: make(chan struct{})}
	r.http = r.newClient()
	r.http.Transport.(*http.Transport).DisableKeepAlives = true
	return r
}

// newClient returns a client for the admin API that keeps its connections.
func (r *run) newClient() *http.Client {
	return &http.Client{Timeout: startTime, Transport: &http.Transport{
		MaxIdleConnsPerHost: historyReaders,
		DialContext:         func(ctx context.Context, _, addr string) (net.Conn, error) { return r.cfg.Topology.dialSoon(ctx, addr) },
	}}
}

func (r *run) run(ctx context.Context) (report *Report, err error) {
	defer func() { err = errors.Join(err, r.cfg.Topology.stop()) }()
	if err := r.cfg.Topology.start(ctx); err != nil {
		return nil, err
	}
	r.gather()
	ctx, cancel := context.WithCancel(ctx)
	wait := r.start(ctx)
	defer wait()
	defer cancel()
	if err := r.load(ctx); err != nil {
		return nil, err
	}
	loadEnded := r.ledger.now()
	histories, err := r.settle(ctx)
	if err != nil {
		return nil, err
	}
	cancel()
	wait()
	return r.verify(histories, loadEnded), nil
}

// load runs the random load, the faults and the scenarios until all are finished.
func (r *run) load(ctx context.Context) error {
	defer close(r.over)
	played := make(chan error, 1)
	go func() { played <- r.playScenarios(ctx) }()
	return errors.Join(r.loadAtRandom(ctx), <-played)
}

// loadAtRandom runs the random pushes and faults for the duration.
func (r *run) loadAtRandom(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Duration)
	defer cancel()
	var pushing sync.WaitGroup
	pushing.Go(func() { r.push(ctx) })
	defer pushing.Wait()
	err := r.nemesis(ctx)
	if err != nil {
		cancel()
	}
	<-ctx.Done()
	return err
}

// settling reports whether the load has ended.
func (r *run) settling() bool {
	select {
	case <-r.over:
		return true
	default:
		return false
	}
}

func (r *run) logf(format string, args ...any) {
	if r.cfg.Log != nil {
		fmt.Fprintf(r.cfg.Log, "%8.3f %s\n", r.ledger.now().Seconds(), fmt.Sprintf(format, args...))
	}
}
