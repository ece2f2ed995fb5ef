package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/gateway"
	"gopush/internal/web"
)

// A drain empties the node of subscribers: before it stops, or for an operator who wants it empty. In this order:
//
//	waiting   /readyz fails and nothing else changes, for drain_delay, so that load balancers notice
//	leaving   new subscribers are rejected with a retry time; in a cluster, other nodes take over the keys
//	telling   subscribers get a disconnect notice, drain_rate of them per second, all within drain_timeout
//	drained   pushes, reads and links continue until the process stops or the drain is cancelled
//
// A single node accepts pushes all the time: clients get the stored messages when they reconnect.

// drain is the one of a node. It never ends by itself: stop or undo ends it.
type drain struct {
	n   *Node
	ask question[drainOrder, drainAnswer] // of operators; set before the node serves

	one sync.Mutex // held while a drain begins or ends

	mu     sync.Mutex // guards all below
	phase  drainPhase
	began  time.Time
	told   int64 // by the gateway before it began
	left   int
	rate   int
	final  bool               // the process is stopping
	cancel context.CancelFunc // ends the goroutine; nil: there is none
	ended  chan struct{}      // closed when the goroutine has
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

// How long clients of a single node are asked to wait after its drain, so that it has restarted.
const (
	restartTime   = 2 * time.Second
	restartSpread = time.Second
)

// elsewhere is the longest retry time for new subscribers of a node that drains in a cluster: other nodes accept them.
const elsewhere = 500 * time.Millisecond

// start drains the node for an operator, unless it is stopping.
func (d *drain) start() {
	if d.isFinal() {
		return
	}
	d.one.Lock()
	defer d.one.Unlock()
	d.begin()
}

// begin begins to drain unless that has begun. The caller holds one.
func (d *drain) begin() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cancel != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	d.cancel, d.ended = cancel, ended
	d.phase, d.began, d.told = waiting, time.Now(), d.n.gateway.Stats.Told.Load()
	d.left, d.rate = 0, d.n.cfg.Load().DrainRate
	go func() { // until it is through or cancel is called; stop and undo wait for it
		defer close(ended)
		d.run(ctx)
	}()
}

// undo has the node take subscribers again, and own keys; false: it is stopping.
func (d *drain) undo() bool {
	if d.isFinal() {
		return false
	}
	d.one.Lock()
	defer d.one.Unlock()
	if !d.end() {
		return true
	}
	d.n.gateway.TurnAway(nil)
	d.become(serving)
	d.n.log.Info("the drain was taken back")
	d.rejoin()
	return true
}

// join has the node own keys for the first time, unless it is drained already.
func (d *drain) join() {
	d.one.Lock()
	defer d.one.Unlock()
	if d.active() == 0 {
		d.rejoin()
	}
}

// rejoin has the node own keys, as soon as that can be. The caller holds one.
func (d *drain) rejoin() {
	if d.n.cluster != nil {
		d.n.joining.begin(d.n.join)
	}
}

// end ends the goroutine, if there is one.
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

// stop drains for the last time, and returns when all have been told.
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
	n, cfg := d.n, d.n.cfg.Load()
	n.log.Info("draining", "connections", n.gateway.Connections(), "rate", cfg.DrainRate, "delay", cfg.DrainDelay, "timeout", cfg.DrainTimeout)
	if pause(ctx, time.Duration(cfg.DrainDelay)) != nil {
		return
	}
	d.become(leaving)
	timeout := time.Duration(cfg.DrainTimeout)
	comeBack := d.comeBack(cfg.DrainRate, timeout)
	n.gateway.TurnAway(d.away(comeBack))
	n.leave(ctx, time.Duration(cfg.ShutdownTimeout)/4)
	if ctx.Err() != nil {
		return
	}
	d.become(telling)
	d.tell(ctx, gateway.DrainPlan{Rate: cfg.DrainRate, Deadline: time.Now().Add(timeout), Hint: comeBack})
	if ctx.Err() != nil {
		return
	}
	d.become(drained)
	v := d.View()
	n.log.Info("drained", "told", v.Told, "seconds", v.Seconds)
}

// comeBack returns how long a subscriber waits after its disconnect notice. In a cluster it does not wait: the notices are sent at a rate that the other
// nodes can take. A single node first has to end its drain and restart. All wait equally long, so they come back at the rate at which they left.
func (d *drain) comeBack(rate int, timeout time.Duration) time.Duration {
	if d.n.hasOthers() {
		return 0
	}
	takes := time.Duration(d.n.gateway.Connections()) * time.Second / time.Duration(rate)
	return min(takes, timeout) + restartTime
}

// away returns the retry times for new subscribers.
func (d *drain) away(comeBack time.Duration) *gateway.Away {
	if comeBack == 0 {
		return &gateway.Away{Spread: elsewhere}
	}
	return &gateway.Away{Until: time.Now().Add(comeBack), Spread: restartSpread}
}

// progressEvery is how often the log says how far a drain is.
const progressEvery = 5 * time.Second

// tell has the gateway tell all subscribers to go.
func (d *drain) tell(ctx context.Context, plan gateway.DrainPlan) {
	logged, raised := time.Now(), plan.Rate
	plan.Progress = func(left, now int) {
		d.mu.Lock()
		d.left, d.rate = left, now
		d.mu.Unlock()
		switch {
		case now > raised+raised/10:
			d.n.log.Warn("drain_rate is too low for drain_timeout: connections are told to go faster", "left", left,
				"seconds", time.Until(plan.Deadline).Round(time.Millisecond).Seconds(), "drain_rate", plan.Rate, "rate", now)
			raised, logged = now, time.Now()
		case time.Since(logged) >= progressEvery:
			d.n.log.Info("draining", "left", left, "rate", now)
			logged = time.Now()
		}
	}
	d.n.gateway.Drain(ctx, plan)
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

// View returns the state for operators.
func (d *drain) View() web.DrainView {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := web.DrainView{Phase: d.phase.String(), Connections: d.n.gateway.Connections(), Node: nodeName(d.n.cfg.Load())}
	if d.phase != serving {
		v.Told, v.Left, v.Rate = d.n.gateway.Stats.Told.Load()-d.told, d.left, d.rate
		v.Seconds = time.Since(d.began).Round(time.Millisecond).Seconds()
	}
	return v
}

// check is why a node that is drained is not ready.
func (d *drain) check() error {
	v := d.View()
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

// register makes what is known of it metrics.
func (d *drain) register(reg prometheus.Registerer) {
	gauge := func(name, help string, value func() float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("gopush_draining", "1 while the node is draining, else 0.", func() float64 { return float64(d.active()) })
	gauge("gopush_drain_left", "Subscribers that the draining node has not disconnected yet.", func() float64 { return float64(d.View().Left) })
	gauge("gopush_drain_rate", "Subscribers that the draining node disconnects per second.", func() float64 { return float64(d.View().Rate) })
}

// active is 1 while the node is drained, for metrics.
func (d *drain) active() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.phase == serving {
		return 0
	}
	return 1
}
