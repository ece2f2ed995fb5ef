package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/admin"
	"gopush/internal/base/sleep"
	"gopush/internal/cluster"
	"gopush/internal/config"
	"gopush/internal/gateway"
)

// A drain disconnects all subscribers of a node, before a shutdown or at an operator's request. It
// has these phases, named as in GET /v1/drain:
//
//	waiting   /readyz fails for drain_delay, so that load balancers notice; HTTP keep-alive ends
//	leaving   new subscribers are rejected with a retry time; other nodes take over the keys
//	telling   drain_rate subscribers per second get a disconnect notice, all within drain_timeout
//	drained   pushes, reads and links continue until the process stops or the drain is cancelled
//
// A single node accepts pushes in all phases. Clients get the stored messages when they reconnect.
// When it stops, it disconnects all subscribers at once, unless the drain has been configured.

// drain is the drain state of a node. A drained node stays drained until it stops or Cancel is
// called.
type drain struct {
	name     string // name of this node
	gateway  *gateway.Gateway
	member   *membership // nil on a single node
	settings *settings
	log      *slog.Logger
	// Each function in onDisconnecting is called when the node has stopped accepting subscribers,
	// with the time for which it tells them to wait. Its result is called when the drain has ended.
	onDisconnecting []func(wait time.Duration) (end func())

	transition sync.Mutex // held while a drain begins or ends

	mu             sync.Mutex // guards all fields below
	phase          drainPhase
	startedAt      time.Time
	noticesAtStart int64 // the gateway's count of disconnect notices when the drain began
	remaining      int
	rate           int
	stopping       bool               // the process is stopping
	cancel         context.CancelFunc // stops the drain goroutine; nil if there is none
	done           chan struct{}      // closed when the drain goroutine has exited
}

type drainPhase uint8

const (
	phaseServing drainPhase = iota
	phaseWaiting
	phaseLeaving
	phaseDisconnecting
	phaseDrained
)

func (p drainPhase) String() string {
	return [...]string{"serving", "waiting", "leaving", "telling", "drained"}[p]
}

// After a single node has drained, its clients are asked to wait restartTime so that it can
// restart. The retries of rejected clients are spread over restartSpread.
const (
	restartTime   = 2 * time.Second
	restartSpread = time.Second
)

// clusterRetrySpread is the longest retry time for subscribers that a draining cluster node
// rejects. It is short because other nodes accept them.
const clusterRetrySpread = 500 * time.Millisecond

// Start starts a drain at an operator's request, unless the node is stopping.
func (d *drain) Start() {
	if d.isStopping() {
		return
	}
	d.transition.Lock()
	defer d.transition.Unlock()
	d.startLocked()
}

// startLocked starts the drain unless it has already started. The caller holds d.transition.
func (d *drain) startLocked() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cancel != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	d.cancel, d.done = cancel, done
	d.phase, d.startedAt, d.noticesAtStart = phaseWaiting, time.Now(), d.gateway.Stats.Drained.Load()
	d.remaining, d.rate = 0, d.settings.config().DrainRate
	d.gateway.SetKeepAlive(false)
	// the goroutine ends when the drain is complete or cancelled; stopGoroutine waits for it
	go func() {
		defer close(done)
		d.run(ctx)
	}()
}

// Cancel cancels the drain, so that the node accepts subscribers and owns keys again. It returns
// false if the node is stopping.
func (d *drain) Cancel() bool {
	if d.isStopping() {
		return false
	}
	d.transition.Lock()
	defer d.transition.Unlock()
	if !d.stopGoroutine() {
		return true
	}
	d.gateway.SetKeepAlive(true)
	d.gateway.RejectSubscribers(nil)
	if d.member != nil {
		d.member.lease.SetSuspended(false)
	}
	d.setPhase(phaseServing)
	d.log.Info("the drain was cancelled")
	d.startJoining()
	return true
}

// joinUnlessDraining joins the cluster at startup, unless a drain has already begun.
func (d *drain) joinUnlessDraining() {
	d.transition.Lock()
	defer d.transition.Unlock()
	if d.activeFlag() == 0 {
		d.startJoining()
	}
}

// startJoining starts joining the cluster in the background, so that the node owns keys. The caller
// holds d.transition.
func (d *drain) startJoining() {
	if d.member != nil {
		d.member.startJoining()
	}
}

// stopGoroutine stops the drain goroutine and reports whether there was one.
func (d *drain) stopGoroutine() bool {
	d.mu.Lock()
	cancel, done := d.cancel, d.done
	d.mu.Unlock()
	if cancel == nil {
		return false
	}
	cancel()
	<-done
	d.mu.Lock()
	d.cancel = nil
	d.mu.Unlock()
	return true
}

// drainForShutdown drains the node for shutdown, which cannot be undone. It returns when the drain
// is complete.
func (d *drain) drainForShutdown() {
	d.mu.Lock()
	d.stopping = true
	d.mu.Unlock()
	d.transition.Lock()
	defer d.transition.Unlock()
	d.startLocked()
	<-d.done
	d.stopGoroutine()
}

func (d *drain) isStopping() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stopping
}

func (d *drain) setPhase(p drainPhase) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.phase = p
}

// run takes the node through the phases of a drain. It returns early if ctx ends.
func (d *drain) run(ctx context.Context) {
	cfg := d.settings.config()
	d.log.Info("draining", "connections", d.gateway.Connections(), "rate", cfg.DrainRate, "delay", cfg.DrainDelay, "timeout", cfg.DrainTimeout)
	if sleep.For(ctx, time.Duration(cfg.DrainDelay)) != nil {
		return
	}
	d.setPhase(phaseLeaving)
	plan, rejection := d.plan(cfg)
	d.gateway.RejectSubscribers(rejection)
	end := d.beginDisconnecting(plan.Retry + plan.Spread)
	defer end()
	if d.member != nil {
		d.member.leave(ctx, time.Duration(cfg.ShutdownTimeout)/4)
	}
	if ctx.Err() != nil {
		return
	}
	d.setPhase(phaseDisconnecting)
	plan.Deadline = time.Now().Add(time.Duration(cfg.DrainTimeout))
	d.disconnectAll(ctx, plan)
	if ctx.Err() != nil {
		return
	}
	d.setPhase(phaseDrained)
	v := d.Status()
	d.log.Info("drained", "told", v.Disconnected, "seconds", v.Seconds)
}

// These constants apply to a single node that disconnects all subscribers at once.
const (
	immediateRate    = 10_000_000  // a rate of disconnects that never causes a wait
	quickRestartTime = time.Second // the shortest retry time
	returnRate       = 2000        // subscribers that return per second
)

// plan returns how to disconnect the subscribers, and how to reject new ones. A slow drain protects
// the nodes that take over. Without such nodes, it would only delay the restart.
func (d *drain) plan(cfg *config.Config) (gateway.DrainPlan, *gateway.Rejection) {
	timeout := time.Duration(cfg.DrainTimeout)
	if d.member != nil || !d.isStopping() || !hasDefaultDrain(cfg) {
		delay := d.reconnectDelay(cfg.DrainRate, timeout)
		return gateway.DrainPlan{Rate: cfg.DrainRate, Retry: delay}, d.retryPolicy(delay)
	}
	spread := time.Duration(d.gateway.Connections()) * time.Second / returnRate
	spread = min(max(spread, restartSpread), timeout)
	rejection := &gateway.Rejection{Until: time.Now().Add(quickRestartTime), Spread: spread}
	return gateway.DrainPlan{Rate: immediateRate, Retry: quickRestartTime, Spread: spread}, rejection
}

func hasDefaultDrain(cfg *config.Config) bool {
	defaults := config.Default()
	return cfg.DrainRate == defaults.DrainRate && cfg.DrainTimeout == defaults.DrainTimeout && cfg.DrainDelay == defaults.DrainDelay
}

// reconnectDelay returns how long a subscriber should wait after its disconnect notice. In a
// cluster it need not wait, because the notices are sent at a rate that the other nodes can handle.
// A single node must first finish its drain and restart. All subscribers wait equally long, so they
// return at the rate at which they left.
func (d *drain) reconnectDelay(rate int, timeout time.Duration) time.Duration {
	if d.member != nil && d.member.hasOtherNodes() {
		return 0
	}
	duration := time.Duration(d.gateway.Connections()) * time.Second / time.Duration(rate)
	return min(duration, timeout) + restartTime
}

// retryPolicy returns the retry times that new subscribers get when the draining node rejects them.
// delay is the result of reconnectDelay.
func (d *drain) retryPolicy(delay time.Duration) *gateway.Rejection {
	if delay == 0 {
		return &gateway.Rejection{Spread: clusterRetrySpread}
	}
	return &gateway.Rejection{Until: time.Now().Add(delay), Spread: restartSpread}
}

// progressLogInterval is how often the progress of a drain is logged.
const progressLogInterval = 5 * time.Second

// disconnectAll sends a disconnect notice to all subscribers, and logs the progress.
func (d *drain) disconnectAll(ctx context.Context, plan gateway.DrainPlan) {
	logged, loggedRate := time.Now(), plan.Rate
	plan.Progress = func(left, now int) {
		d.mu.Lock()
		d.remaining, d.rate = left, now
		d.mu.Unlock()
		switch {
		case now > loggedRate+loggedRate/10:
			d.log.Warn("drain_rate is too low for drain_timeout: disconnecting clients at a higher rate", "left", left,
				"seconds", time.Until(plan.Deadline).Round(time.Millisecond).Seconds(), "drain_rate", plan.Rate, "rate", now)
			loggedRate, logged = now, time.Now()
		case time.Since(logged) >= progressLogInterval:
			d.log.Info("draining", "left", left, "rate", now)
			logged = time.Now()
		}
	}
	d.gateway.Drain(ctx, plan)
}

// Status returns the phase and progress of the drain, for GET /v1/drain.
func (d *drain) Status() admin.DrainStatus {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := admin.DrainStatus{Phase: d.phase.String(), Connections: d.gateway.Connections(), Node: d.name}
	if d.phase != phaseServing {
		v.Disconnected, v.Remaining, v.Rate = d.gateway.Stats.Drained.Load()-d.noticesAtStart, d.remaining, d.rate
		v.Seconds = time.Since(d.startedAt).Round(time.Millisecond).Seconds()
	}
	return v
}

// checkServing is a readiness check that fails while the node is draining or drained.
func (d *drain) checkServing() error {
	v := d.Status()
	d.mu.Lock()
	phase, stopping := d.phase, d.stopping
	d.mu.Unlock()
	what := "draining"
	if stopping {
		what = "stopping"
	}
	switch phase {
	case phaseServing:
		return nil
	case phaseDisconnecting:
		return fmt.Errorf("%s: %d connections were asked to disconnect, %d remain, %d per second", what, v.Disconnected, v.Remaining, v.Rate)
	}
	return fmt.Errorf("%s: %v", what, phase)
}

// register registers the metrics of the drain.
func (d *drain) register(reg prometheus.Registerer) {
	registerGauge(reg, "gopush_draining", "1 while the node is draining, else 0.", func() float64 { return float64(d.activeFlag()) })
	registerGauge(reg, "gopush_drain_left", "Subscribers that the draining node has not disconnected yet.", func() float64 { return float64(d.Status().Remaining) })
	registerGauge(reg, "gopush_drain_rate", "Subscribers that the draining node disconnects per second.", func() float64 { return float64(d.Status().Rate) })
}

// activeFlag returns 1 while the node is draining or drained, and otherwise 0.
func (d *drain) activeFlag() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.phase == phaseServing {
		return 0
	}
	return 1
}

// onAdmissionChange is called with the reason when the other nodes refuse this node, and with nil
// when they accept it again.
//
// While this node is refused, it disconnects its subscribers, so that they reconnect to other
// nodes. The subscribers would otherwise miss the messages pushed on those nodes, and might read
// from a different store. If the other nodes merely cannot reach this node, it keeps its
// subscribers, and still passes the messages of other nodes on to them.
func (d *drain) onAdmissionChange(ctx context.Context, reason error) {
	switch {
	case d.activeFlag() != 0: // a drain is already disconnecting the subscribers
	case reason == nil || errors.Is(reason, cluster.ErrNotReached):
		d.member.lease.SetSuspended(false)
		d.gateway.RejectSubscribers(nil)
	default:
		d.gateway.RejectSubscribers(&gateway.Rejection{Spread: clusterRetrySpread})
		cfg := d.settings.config()
		d.gateway.Drain(ctx, gateway.DrainPlan{Rate: cfg.DrainRate, Deadline: time.Now().Add(time.Duration(cfg.DrainTimeout))})
		// The other nodes may be unable to reach this one, and would report it as missing.
		d.member.lease.SetSuspended(ctx.Err() == nil)
	}
}

// beginDisconnecting calls the functions in d.onDisconnecting, and combines their results.
func (d *drain) beginDisconnecting(wait time.Duration) (end func()) {
	var ends []func()
	for _, begin := range d.onDisconnecting {
		ends = append(ends, begin(wait))
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

// holdDepartures delays the events that report clients as offline. It uses the same delay as a
// drain that tells its clients to reconnect after the given time.
func (d *drain) holdDepartures(wait time.Duration) {
	// Do nothing during a real drain, whose own delay must not be replaced.
	if d.checkServing() == nil {
		end := d.beginDisconnecting(wait)
		end()
	}
}
