package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/test/simulation/client"
	"gopush/test/simulation/kernel"
	"gopush/test/simulation/trace"
)

const (
	keysPerRound = 48
	appsPerRound = 6
	// activeTime is the part of a round in which its pushes and faults begin.
	activeTime = 18 * time.Second
)

// A round uses new keys during a few overlapping faults.
type round struct {
	*world
	keys      []*key
	mixedKeys int            // One in so many keys also gets unstored messages.
	offline   []*connection  // These return only after the faults.
	active    sync.WaitGroup // the faults, pushes and visits

	// hasSingleFault means that one fault moves the keys of a calm cluster. Nodes compare all their
	// keys with the store after several faults, which would hide a bug in the move itself.
	hasSingleFault bool
	stopped        *process // a node that starts again only after the checks; may be nil

	isAiming    bool // see traps.go
	aimedFaults int  // how many more faults the traps may inject
}

func (w *world) playRound(number int) {
	w.trace.Forget()
	w.trace.Printf(trace.Cluster, "round %d begins with %v", number, w.cluster.processes)
	if w.scenario.setup == deploy && kernel.OneIn(2) {
		w.age()
	}

	r := &round{world: w, mixedKeys: kernel.Pick(1, 3, 10)}
	r.hasSingleFault = w.scenario.setup.isCluster() && !w.scenario.hasSafetyNet && kernel.OneIn(3)
	r.startEarlyFault()
	for i := range keysPerRound {
		r.startKey(fmt.Sprintf("%sr%dk%02d", kernel.Pick("", "", "", "", roomPrefix, shortPrefix, longPrefix), number, i))
	}
	for i := range appsPerRound {
		r.startApp(fmt.Sprintf("r%dapp%d", number, i))
	}
	r.startAiming()
	r.startFaults()
	r.slowDownStore()
	r.active.Wait()

	w.trace.Printf(trace.Cluster, "all faults and pushes are over")
	for _, c := range r.offline {
		time.AfterFunc(rand.N(4*time.Second), c.comeBack)
	}
	time.Sleep(5 * time.Second)

	// No key gets its last push until all have been checked, because a push could wake other keys.
	w.expect(trace.NodeLog, recoveryTime, w.checkReady)
	r.forEachKey((*key).checkWithoutPush)
	r.forEachKey((*key).checkWithPush)
	r.forEachKey((*key).checkUnstored)
	r.forEachKey((*key).checkHistory)
	for _, k := range r.keys {
		for _, s := range k.subscribers {
			s.leave()
		}
	}
	if p := r.stopped; p != nil {
		w.cluster.start(p.name, p.host)
	}
}

// age lets enough time pass for a single node to stop expecting late appends. The node is frozen
// meanwhile, because that costs no CPU time.
func (w *world) age() {
	const d = 21 * time.Minute
	for _, p := range w.cluster.processes {
		p.Freeze(d)
	}
	time.Sleep(d + 20*time.Second)
}

func (r *round) forEachKey(f func(*key)) {
	var wg sync.WaitGroup
	for _, k := range r.keys {
		wg.Go(func() { f(k) })
	}
	wg.Wait()
}

// after calls f after the time d, as a part of the round's activity.
func (r *round) after(d time.Duration, f func()) {
	r.active.Go(func() {
		time.Sleep(d)
		f()
	})
}

// startEarlyFault sometimes starts a fault and waits, so that the round's pushes meet a deploy that
// has settled, or a node that returns.
func (r *round) startEarlyFault() {
	lead := kernel.Between(12*time.Second, 40*time.Second)
	switch {
	case r.hasSingleFault: // The cluster only calms down.
	case r.scenario.setup == deploy && !r.scenario.hasUsers && !kernel.OneIn(4):
		// An unnoticed instance may miss a ban, as "Removed users stay out" in the guarantees says.
		r.active.Go(func() { r.inject(blindDeploy, lead+rand.N(activeTime)) })
	case r.scenario.setup == deploy && kernel.OneIn(2):
		r.active.Go(func() { r.inject(replacement, lead+activeTime) })
	case kernel.OneIn(8):
		r.active.Go(func() { r.inject(kernel.Pick(absences...), lead+rand.N(activeTime)) })
	default:
		return
	}
	time.Sleep(lead)
}

func (r *round) startFaults() {
	if r.hasSingleFault {
		f := kernel.Pick(r.scenario.setup.moves()...)
		r.after(activeTime-rand.N(activeTime/3), func() { r.inject(f, shortDuration()) })
		return
	}

	faults := r.scenario.setup.faults()
	if kernel.OneIn(2) { // Some races need one kind of fault, and other kinds would hide them.
		faults = []fault{kernel.Pick(faults...), kernel.Pick(faults...)}
	}
	shortFaults := kernel.Pick(1, 2, 3, 5, 8, 12)

	if kernel.OneIn(6) {
		long := kernel.Pick(kernel.Pick(faults, absences)...)
		r.after(time.Second+rand.N(4*time.Second), func() { r.inject(long, longDuration()) })
		r.after(activeTime, r.backend.overflowCaches)
		shortFaults = kernel.Pick(0, shortFaults) // Further faults may mend the damage by chance.
	}
	for range shortFaults {
		r.after(time.Second+rand.N(6*time.Second), func() {
			r.cluster.awaitChange(kernel.Pick(0, 4*time.Second))
			r.inject(kernel.Pick(faults...), shortDuration())
		})
	}
	if r.scenario.setup == deploy && !kernel.OneIn(4) {
		r.after(rand.N(2*time.Second), func() { r.inject(replacement, shortDuration()) })
	}
}

// slowDownStore often makes the store slow for as long as the round's pushes last.
func (r *round) slowDownStore() {
	switch {
	case kernel.OneIn(3):
		r.trace.Printf(trace.Cluster, "the store answers reads late for %v", activeTime)
		r.database.ReadDelay = 2 * time.Second
		r.after(activeTime, func() { r.database.ReadDelay = 0 })
	case kernel.OneIn(2):
		r.trace.Printf(trace.Cluster, "the store lags for %v", activeTime)
		r.database.IsLagging = true
		r.after(activeTime, func() { r.database.IsLagging = false })
	}
}

// A burst is the moment around which a key gets its last pushes and some subscriptions. The key is
// quiet afterwards, because a later push would hide a message that waits.
type burst struct {
	begun  chan struct{}
	spread time.Duration // the longest pause between two actions
}

// await returns shortly after the burst has begun.
func (b burst) await() {
	<-b.begun
	time.Sleep(rand.N(b.spread))
}

// startKey starts the clients and the backends of a new key.
func (r *round) startKey(name string) {
	k := &key{world: r.world, name: name, isMailbox: kernel.OneIn(3)}
	k.isTrimmed = strings.HasPrefix(name, shortPrefix) || k.hasLongBacklogs()
	k.hasDeletions = kernel.OneIn(6)
	k.traps = r.setTraps(k)
	r.keys = append(r.keys, k)
	r.observer.keys[name] = k

	b := burst{make(chan struct{}), kernel.Between(5*time.Millisecond, 3*time.Second)}
	r.after(rand.N(activeTime-3*time.Second), func() {
		r.cluster.awaitChange(3 * time.Second)
		close(b.begun)
	})

	for range kernel.Pick(1, 1, 1, 2, 3) {
		r.startSubscriber(k.addSubscriber(), b)
	}
	if k.isMailbox || kernel.OneIn(2) {
		r.active.Go(func() { k.push(maxAttempts) }) // The owner now caches the key.
	}
	if k.hasLongBacklogs() {
		r.active.Go(k.flood)
	}
	r.startPushes(k, b)
}

func (r *round) startPushes(k *key, b burst) {
	hasUnstored, pushesEach := kernel.OneIn(r.mixedKeys), kernel.Pick(1, 1, 2, 3)
	if kernel.OneIn(20) && b.spread < time.Second {
		pushesEach = 20 // A few keys are busy.
	}
	for range kernel.Pick(1, 1, 2, 3) {
		r.active.Go(func() {
			for range pushesEach {
				b.await()
				if hasUnstored && kernel.OneIn(2) {
					k.pushUnstored(nil)
				} else {
					k.push(kernel.Pick(1, maxAttempts, maxAttempts))
				}
			}
		})
	}

	if k.hasDeletions {
		r.active.Go(func() {
			b.await()
			time.Sleep(kernel.Pick(0, b.spread, 3*b.spread)) // Often, no further push follows.
			k.deleteNewest(nil)
		})
	}

	if r.scenario.hasUsers && kernel.OneIn(4) {
		r.active.Go(func() {
			b.await()
			k.schedule()
		})
	}
}

func (r *round) startSubscriber(s *subscriber, b burst) {
	if r.scenario.hasUsers && s.protocol != client.Redis && kernel.OneIn(3) {
		s.signIn()
		if kernel.OneIn(4) {
			r.after(rand.N(activeTime), func() { s.key.ban(s) })
		}
	}

	if s.key.isMailbox {
		r.offline = append(r.offline, s.connection)
		if !s.subscription.HasPosition {
			r.active.Go(func() { s.visit(time.Second) })
		}
		return
	}

	r.active.Go(func() {
		if kernel.OneIn(2) {
			b.await()
			time.Sleep(kernel.Pick(0, rand.N(4*time.Second)))
		}
		for range kernel.Pick(0, 0, 0, 1, 3) {
			s.visit(kernel.Between(100*time.Millisecond, 8*time.Second))
		}

		leavesForGood := s.user != "" && kernel.OneIn(3)
		if leavesForGood {
			s.visit(time.Second + rand.N(activeTime))
		} else {
			go s.stayOnline()
		}
	})
}

// startApp starts a Centrifuge client that subscribes to several keys over one connection. Most
// apps are devices, whose positions the nodes save.
func (r *round) startApp(name string) {
	isOffline, isDevice := kernel.OneIn(3), !kernel.OneIn(4)
	keys := slices.DeleteFunc(slices.Clone(r.keys), func(k *key) bool { return k.isMailbox != isOffline })
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	if len(keys) == 0 {
		return
	}

	c := &connection{world: r.world, protocol: client.Centrifuge}
	for _, k := range keys[:min(len(keys), 2+rand.N(4))] {
		s := c.subscribe(k)
		if isDevice {
			s.becomeDevice(name)
		}
	}

	if isOffline {
		r.offline = append(r.offline, c)
		r.active.Go(func() { c.visit(time.Second) })
		return
	}
	r.after(rand.N(activeTime/2), func() {
		for range kernel.Pick(0, 1, 3) {
			c.visit(kernel.Between(100*time.Millisecond, 8*time.Second))
		}
		go c.stayOnline()
	})
}
