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
	"gopush/internal/cluster"
	"gopush/internal/gateway"
)

// A drain disconnects all subscribers of a node, before a shutdown or at an operator's request. It
// has these phases:
//
//	waiting   /readyz fails for drain_delay, so that load balancers notice; nothing else changes
//	leaving   new subscribers are rejected with a retry time; other nodes take over the keys
//	telling   drain_rate subscribers per second get a disconnect notice, all within drain_timeout
//	drained   pushes, reads and links continue until the process stops or the drain is cancelled
//
// A single node accepts pushes in all phases. Clients get the stored messages when they reconnect.

// drain is the drain state of a node. A drained node stays drained until it stops or Cancel is
// called.
type drain struct {
	name     string // of this node
	gateway  *gateway.Gateway
	member   *membership // nil on a single node
	settings *settings
	log      *slog.Logger

	one sync.Mutex // held while a drain begins or ends

	mu     sync.Mutex // guards all below
	phase  drainPhase
	began  time.Time
	told   int64 // the gateway's count of disconnect notices when the drain began
	left   int
	rate   int
	final  bool               // the process is stopping
	cancel context.CancelFunc // stops the drain goroutine; nil if there is none
	ended  chan struct{}      // closed when the drain goroutine has exited
}

type drainPhase uint8

const (
	serving drainPhase = iota
	waiting
	leaving
	telling
	drained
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

// elsewhere is the longest retry time for subscribers that a draining cluster node rejects. It is
// short because other nodes accept them.
const elsewhere = 500 * time.Millisecond

// Start starts a drain at an operator's request, unless the node is stopping.
func (d *drain) Start() {
	if d.isFinal() {
		return
	}
	d.one.Lock()
	defer d.one.Unlock()
	d.begin()
}

// begin starts the drain unless it has already started. The caller holds d.one.
func (d *drain) begin() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cancel != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	d.cancel, d.ended = cancel, ended
	d.phase, d.began, d.told = waiting, time.Now(), d.gateway.Stats.Told.Load()
	d.left, d.rate = 0, d.settings.config().DrainRate
	go func() { // runs until it is done or cancelled; stop and Cancel wait for it
		defer close(ended)
		d.run(ctx)
	}()
}

// Cancel cancels the drain, so that the node accepts subscribers and owns keys again. It returns
// false if the node is stopping.
func (d *drain) Cancel() bool {
	if d.isFinal() {
		return false
	}
	d.one.Lock()
	defer d.one.Unlock()
	if !d.end() {
		return true
	}
	d.gateway.TurnAway(nil)
	d.become(serving)
	d.log.Info("the drain was taken back")
	d.rejoin()
	return true
}

// join joins the cluster at startup, unless a drain has already begun.
func (d *drain) join() {
	d.one.Lock()
	defer d.one.Unlock()
	if d.active() == 0 {
		d.rejoin()
	}
}

// rejoin starts joining the cluster in the background, so that the node owns keys. The caller holds
// d.one.
func (d *drain) rejoin() {
	if d.member != nil {
		d.member.startJoining()
	}
}

// end stops the drain goroutine and reports whether there was one.
func (d *drain) end() bool {
	d.mu.Lock()
	cancel, ended := d.cancel, d.ended
	d.mu.Unlock()
	if cancel == nil {
		return false
	}
	cancel()
	<-ended
	d.mu.Lock()
	d.cancel = nil
	d.mu.Unlock()
	return true
}

// stop drains the node for shutdown, which cannot be undone. It returns when the drain is complete.
func (d *drain) stop() {
	d.mu.Lock()
	d.final = true
	d.mu.Unlock()
	d.one.Lock()
	defer d.one.Unlock()
	d.begin()
	<-d.ended
	d.end()
}

func (d *drain) isFinal() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.final
}

func (d *drain) become(p drainPhase) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.phase = p
}

// run goes through the phases.
func (d *drain) run(ctx context.Context) {
	cfg := d.settings.config()
	d.log.Info("draining", "connections", d.gateway.Connections(), "rate", cfg.DrainRate, "delay", cfg.DrainDelay, "timeout", cfg.DrainTimeout)
	if pause(ctx, time.Duration(cfg.DrainDelay)) != nil {
		return
	}
	d.become(leaving)
	timeout := time.Duration(cfg.DrainTimeout)
	comeBack := d.comeBack(cfg.DrainRate, timeout)
	d.gateway.TurnAway(d.away(comeBack))
	if d.member != nil {
		d.member.leave(ctx, time.Duration(cfg.ShutdownTimeout)/4)
	}
	if ctx.Err() != nil {
		return
	}
	d.become(telling)
	d.tell(ctx, gateway.DrainPlan{Rate: cfg.DrainRate, Deadline: time.Now().Add(timeout), Hint: comeBack})
	if ctx.Err() != nil {
		return
	}
	d.become(drained)
	v := d.Status()
	d.log.Info("drained", "told", v.Told, "seconds", v.Seconds)
}

// comeBack returns how long a subscriber should wait after its disconnect notice. In a cluster it
// need not wait, because the notices are sent at a rate that the other nodes can handle. A single
// node must first finish its drain and restart. All subscribers wait equally long, so they return
// at the rate at which they left.
func (d *drain) comeBack(rate int, timeout time.Duration) time.Duration {
	if d.member != nil && d.member.hasOthers() {
		return 0
	}
	takes := time.Duration(d.gateway.Connections()) * time.Second / time.Duration(rate)
	return min(takes, timeout) + restartTime
}

// away returns the retry times for new subscribers.
func (d *drain) away(comeBack time.Duration) *gateway.Away {
	if comeBack == 0 {
		return &gateway.Away{Spread: elsewhere}
	}
	return &gateway.Away{Until: time.Now().Add(comeBack), Spread: restartSpread}
}

// progressEvery is how often the progress of a drain is logged.
const progressEvery = 5 * time.Second

// tell sends a disconnect notice to all subscribers, and logs the progress.
func (d *drain) tell(ctx context.Context, plan gateway.DrainPlan) {
	logged, raised := time.Now(), plan.Rate
	plan.Progress = func(left, now int) {
		d.mu.Lock()
		d.left, d.rate = left, now
		d.mu.Unlock()
		switch {
		case now > raised+raised/10:
			d.log.Warn("drain_rate is too low for drain_timeout: connections are told to go faster", "left", left,
				"seconds", time.Until(plan.Deadline).Round(time.Millisecond).Seconds(), "drain_rate", plan.Rate, "rate", now)
			raised, logged = now, time.Now()
		case time.Since(logged) >= progressEvery:
			d.log.Info("draining", "left", left, "rate", now)
			logged = time.Now()
		}
	}
	d.gateway.Drain(ctx, plan)
}

// pause waits until d has passed or ctx ends, and returns ctx's error.
func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Status returns the state for operators.
func (d *drain) Status() admin.DrainView {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := admin.DrainView{Phase: d.phase.String(), Connections: d.gateway.Connections(), Node: d.name}
	if d.phase != serving {
		v.Told, v.Left, v.Rate = d.gateway.Stats.Told.Load()-d.told, d.left, d.rate
		v.Seconds = time.Since(d.began).Round(time.Millisecond).Seconds()
	}
	return v
}

// check is a readiness check that fails while the node is draining or drained.
func (d *drain) check() error {
	v := d.Status()
	d.mu.Lock()
	phase, final := d.phase, d.final
	d.mu.Unlock()
	what := "draining"
	if final {
		what = "stopping"
	}
	switch phase {
	case serving:
		return nil
	case telling:
		return fmt.Errorf("%s: %d connections told to go, %d left, %d a second", what, v.Told, v.Left, v.Rate)
	}
	return fmt.Errorf("%s: %v", what, phase)
}

// register registers the metrics of the drain.
func (d *drain) register(reg prometheus.Registerer) {
	registerGauge(reg, "gopush_draining", "1 while the node is draining, else 0.", func() float64 { return float64(d.active()) })
	registerGauge(reg, "gopush_drain_left", "Subscribers that the draining node has not disconnected yet.", func() float64 { return float64(d.Status().Left) })
	registerGauge(reg, "gopush_drain_rate", "Subscribers that the draining node disconnects per second.", func() float64 { return float64(d.Status().Rate) })
}

// active returns 1 while the node is draining or drained, and otherwise 0.
func (d *drain) active() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.phase == serving {
		return 0
	}
	return 1
}

// outside is called with the reason when the other nodes refuse this node, and with nil when they
// accept it again. While it is refused, the node sends its subscribers to other nodes. They would
// otherwise miss the messages pushed there, and might read from a different store. A node that the
// others merely cannot reach keeps its subscribers and relays messages to them.
func (d *drain) outside(ctx context.Context, why error) {
	switch {
	case d.active() != 0: // the drain is already sending subscribers away
	case why == nil || errors.Is(why, cluster.ErrNotReached):
		d.gateway.TurnAway(nil)
	default:
		d.gateway.TurnAway(&gateway.Away{Spread: elsewhere})
		cfg := d.settings.config()
		d.gateway.Drain(ctx, gateway.DrainPlan{Rate: cfg.DrainRate, Deadline: time.Now().Add(time.Duration(cfg.DrainTimeout))})
	}
}
