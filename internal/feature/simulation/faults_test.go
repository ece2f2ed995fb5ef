package simulation_test

import (
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// maxFaultTime is how long one fault may last.
	maxFaultTime = 6 * time.Second
	// sessionTimeout is the longest time until a node that does not answer is removed from the
	// ring.
	sessionTimeout = 2 * time.Second
)

// runFaults causes faults during busyTime, and returns when they have ended. Each node and each
// link has one fault at a time. The seed also decides how long their pauses are, so that some runs
// have many faults of one kind, and none of another.
func (w *world) runFaults() {
	var wg sync.WaitGroup
	run := func(label string, fault func(*rand.Rand)) {
		r, end := w.newRandom("faults", label), time.Now().Add(busyTime)
		maxPause := pick(r, []time.Duration{busyTime / 8, busyTime / 2, 3 * busyTime / 2})
		wg.Go(func() {
			for pause := upTo(r, maxPause); pause < time.Until(end); pause = upTo(r, maxPause) {
				time.Sleep(pause)
				fault(r)
			}
		})
	}
	for _, name := range nodeNames {
		run(name, func(r *rand.Rand) {
			pick(r, []func(*process, *rand.Rand){w.crash, w.crash, w.drain, w.stall, w.stall, w.promote, w.promote})(w.process(name), r)
		})
	}
	for _, to := range []link{toNode, toStore, toWebhook, toPushService} {
		run(string(to), func(r *rand.Rand) { w.disturb(to, r) })
	}
	wg.Wait()
	time.Sleep(max(maxDelay, maxViewDelay))
}

// disturb makes some or all calls over a link fail or be late for a while.
func (w *world) disturb(to link, r *rand.Rand) {
	rate := pick(r, []float64{0.05, 0.2, 0.5, 1})
	w.logf("FAULT: %.0f %% of the calls to a %s have a fault", 100*rate, to)
	w.locked(func() { w.lossRates[to] = rate })
	time.Sleep(upTo(r, maxFaultTime))
	w.locked(func() { w.lossRates[to] = 0 })
	w.logf("the calls to a %s work again", to)
}

// promote makes p the leader.
func (w *world) promote(p *process, r *rand.Rand) {
	w.logf("FAULT: %s becomes the leader", p.name)
	w.setMember(p.name, 0)
	time.Sleep(upTo(r, maxViewDelay))
}

// crash kills p, and starts its node again.
func (w *world) crash(p *process, r *rand.Rand) {
	w.logf("FAULT: %s crashes", p.name)
	p.kill()
	w.beAbsent(p.name, upTo(r, maxFaultTime), r)
	w.start(p.name)
}

// drain stops p in good order, and starts its node again.
func (w *world) drain(p *process, r *rand.Rand) {
	w.logf("FAULT: %s drains", p.name)
	end := p.occupancy.BeginDrain(time.Second)
	w.setMember(p.name, -1)
	time.Sleep(upTo(r, time.Second))
	p.disconnectAll()
	end()
	p.stop()
	p.kill()
	time.Sleep(upTo(r, maxFaultTime/2))
	w.start(p.name)
}

// stall holds back all data to and from p for a while. If p is the leader, it goes on acting as the
// leader, and its calls arrive after another node has taken over.
func (w *world) stall(p *process, r *rand.Rand) {
	d := upTo(r, maxFaultTime)
	w.logf("FAULT: %s stalls for %v", p.name, d.Round(time.Millisecond))
	w.locked(func() { p.stalledUntil = time.Now().Add(d) })
	if w.beAbsent(p.name, d, r) {
		w.setMember(p.name, r.IntN(len(nodeNames)))
	}
}

// beAbsent waits for the given time, in which a node does not answer. It reports whether the node
// was removed from the ring meanwhile.
func (w *world) beAbsent(name string, d time.Duration, r *rand.Rand) (isRemoved bool) {
	noticed := min(d, upTo(r, sessionTimeout))
	time.Sleep(noticed)
	if noticed < d {
		w.setMember(name, -1)
	}
	time.Sleep(d - noticed)
	return noticed < d
}
