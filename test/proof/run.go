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
	cfg         Config
	ledger      *Ledger
	subscribers []*subscriber
	http        *http.Client
	loadDone    chan struct{} // closed when the load has ended

	wake     wakeLoad    // empty without cfg.WakeUps
	access   *accessLoad // nil without cfg.Access
	channels []*keyLog   // the keys of the Pusher app; empty without cfg.Pusher
	streams  *streamLoad // nil without cfg.Streams

	quietKeys []quietKey

	sdkPushers     []*pusher    // empty without cfg.SDK
	sharedRequests atomic.Int64 // see Report.SharedRequests

	// randomSubscribers is the number of subscribers at the start of the list that connect and
	// disconnect at random. Scenarios and quiet keys control the remaining subscribers.
	randomSubscribers int
	scenarioRuns      []*scenarioRun // one for each of cfg.Scenarios.
	listening         sync.WaitGroup // counts the goroutines of the subscribers.
	// set when the method probe begins its final check of all connections
	probing atomic.Bool

	lastColdKey   atomic.Pointer[keyLog] // the cold key that was used last, or nil.
	connectingKey atomic.Pointer[keyLog] // a cold key whose subscriber is connecting, or nil
}

func newRun(cfg Config) *run {
	cfg.SettleTimeout = orElse(cfg.SettleTimeout, 90*time.Second)
	cfg.FaultInterval = orElse(cfg.FaultInterval, time.Second)
	cfg.ConcurrentFaults = max(1, cfg.ConcurrentFaults)
	r := &run{cfg: cfg, ledger: newLedger(cfg.Load.Keys + cfg.Load.ColdKeys), loadDone: make(chan struct{})}
	r.http = r.newClient()
	r.http.Transport.(*http.Transport).DisableKeepAlives = true
	return r
}

// newClient returns a client for the admin API that keeps its connections.
func (r *run) newClient() *http.Client {
	return &http.Client{Timeout: startTimeout, Transport: &http.Transport{
		MaxIdleConnsPerHost: historyReaders,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return r.cfg.Topology.dialWithTimeout(ctx, addr)
		},
	}}
}

func (r *run) run(ctx context.Context) (report *Report, err error) {
	defer func() { err = errors.Join(err, r.cfg.Topology.stop()) }()
	for _, n := range r.cfg.Topology.Nodes {
		if r.cfg.WakeUps {
			n.setenv("GOPUSH_EVENTS=true")
		}
		if r.cfg.Pusher || r.cfg.Access != nil && r.cfg.Access.AllRooms {
			n.setenv("GOPUSH_PUSHER=" + appSetting)
		}
	}
	r.addSubscribers()
	if r.cfg.SDK {
		if r.sdkPushers, err = r.newSDKPushers(); err != nil {
			return nil, err
		}
	}
	if r.cfg.Access != nil {
		r.access = newAccessLoad(r)
		defer r.access.backend.server.Close()
		if expose := r.cfg.Topology.Expose; expose != nil {
			if err := r.access.exposeServers(expose); err != nil {
				return nil, err
			}
		}
	}
	if err := r.cfg.Topology.start(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	wait := r.startSubscribers(ctx)
	defer wait()
	defer cancel()
	if err := r.runFirstScenarios(ctx); err != nil {
		return nil, err
	}
	if r.cfg.Streams {
		r.streams = r.startStreams(ctx)
		defer r.streams.close()
	}
	if err := r.runLoad(ctx, cancel); err != nil {
		return nil, err
	}
	loadEnded := r.ledger.now()
	histories, err := r.settle(ctx)
	if err == nil && r.cfg.WakeUps {
		err = r.awaitWakeUps(ctx)
	}
	if err != nil {
		return nil, err
	}
	if r.streams != nil {
		r.streams.settle(ctx)
	}
	cancel()
	wait()
	if err := r.checkLeaks(context.WithoutCancel(ctx)); err != nil {
		return nil, err
	}
	return r.verify(histories, loadEnded), nil
}

// runLoad runs the random load, the faults, the scenarios and the rounds of cfg.Access until all
// are finished. If a fault cannot be injected or healed, it calls abort, which must cancel ctx.
func (r *run) runLoad(ctx context.Context, abort context.CancelFunc) error {
	defer close(r.loadDone)
	load := func() error {
		scenarioErr := make(chan error, 1)
		go func() { scenarioErr <- r.runScenarios(ctx) }()
		if err := r.runRandomLoad(ctx, abort); err != nil {
			<-scenarioErr // The scenarios fail only because they were aborted.
			return err
		}
		return <-scenarioErr
	}
	if r.access != nil {
		return r.access.runDuring(ctx, load)
	}
	return load()
}

// runRandomLoad runs the random pushes and faults for the duration.
func (r *run) runRandomLoad(ctx context.Context, abort context.CancelFunc) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Duration)
	defer cancel()
	var pushing sync.WaitGroup
	pushing.Go(func() { r.runPushers(ctx) })
	defer pushing.Wait()
	err := r.injectFaults(ctx, abort)
	<-ctx.Done()
	return err
}

// isSettling reports whether the load has ended.
func (r *run) isSettling() bool {
	select {
	case <-r.loadDone:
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
