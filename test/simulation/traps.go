package simulation

import (
	"math/rand/v2"
	"time"

	"gopush/test/simulation/database"
	"gopush/test/simulation/kernel"
)

// A race needs two things to happen to one key within a short time, which random faults rarely
// achieve. So the simulation waits for the moments at which a node's knowledge of a key is about to
// be outdated, and then makes something else happen to that key:
//
//	a call of the store is on its way ──┐     ┌── a push, a flood of large ones, or a deletion
//	a client has just subscribed ───────┼──>  ├── a client subscribes, or reconnects
//	a fault of a node begins or ends ───┘     └── the calling node fails
//
// Two traps choose the order of events, too. A node gets pushes to its own keys just before it
// loses them (keepBusy). And an append that is held up may reach the store just after another node
// has read the key, so that the answer is outdated when it arrives (releaseAppend).

const (
	storeTimeout = 2 * time.Second // the default of store_timeout
	// aimTime is the part of a round in which traps spring. Keys still move after activeTime.
	aimTime = activeTime + 6*time.Second
)

// traps says at which moments something else happens to a key.
type traps struct {
	round *round
	key   *key

	calls         map[database.Step]int // how many more calls are held up at each step
	subscriptions int                   // how many more subscriptions are disturbed

	writer     *process      // the last to claim the key or append to it, and so probably its owner
	holdUntil  time.Duration // the next append is held up if it arrives before this time
	heldAppend *time.Timer   // releases an append that a read may release earlier; may be nil
	awaited    database.Step // the kind of read that releases that append
}

func (r *round) startAiming() {
	r.isAiming = true
	if !r.hasSingleFault {
		r.aimedFaults = kernel.Pick(0, 0, 2, 4)
	}
	r.after(aimTime, func() { r.isAiming = false })
}

// setTraps chooses the traps of a new key. Half of the keys get none, so that they stay quiet.
func (r *round) setTraps(k *key) *traps {
	t := &traps{round: r, key: k, calls: map[database.Step]int{}}
	t.awaited = kernel.Pick(database.ReadApplied, database.PageApplied, database.PageApplied)
	if k.hasLongBacklogs() {
		t.calls[database.PageApplied] = 2 // The key may be trimmed between two pages.
	}
	for range kernel.Pick(0, 0, 0, 1, 2, 3) {
		if kernel.OneIn(7) {
			t.subscriptions++
			continue
		}
		t.calls[kernel.Pick(database.AppendSent, database.AppendSent, database.AppendApplied, database.ClaimSent,
			database.ReadApplied, database.PageApplied, database.PageApplied)]++
	}
	return t
}

// holdCall returns nil, or a channel for which a call of the store waits at the step. The caller is
// nil if its process has ended.
func (t *traps) holdCall(caller *process, step database.Step) <-chan time.Time {
	if step == database.AppendSent || step == database.ClaimSent {
		t.writer = caller
	}
	switch {
	case step == t.awaited && t.releaseAppend(caller):
		return time.After(kernel.Between(20*time.Millisecond, storeTimeout/2))
	case step == database.AppendSent && kernel.Elapsed() < t.holdUntil:
		t.key.tracef("trap: %s for %v, until another node reads", step, caller)
		t.holdUntil, t.heldAppend = 0, time.NewTimer(storeTimeout*3/4)
		return t.heldAppend.C
	}

	r := t.round
	isSkipped := kernel.OneIn(2) || step == database.ReadApplied && kernel.OneIn(2) // These are frequent.
	if !r.isAiming || t.calls[step] == 0 || isSkipped {
		return nil
	}
	t.calls[step]--

	d := kernel.Pick(kernel.Between(5*time.Millisecond, storeTimeout), rand.N(storeTimeout), storeTimeout+rand.N(4*storeTimeout))
	t.key.tracef("trap: %s for %v, for %v", step, caller, d)
	r.after(d, func() {}) // The round's checks must wait for the call.
	t.spring(caller, d+d/4)

	if caller != nil && r.aimedFaults > 0 && kernel.OneIn(4) {
		r.aimedFaults--
		r.after(rand.N(d+d/4), func() { r.injectInto(caller, kernel.Pick(r.scenario.setup.faults()...), shortDuration()) })
	}

	release := time.NewTimer(d)
	if step == database.AppendSent && kernel.OneIn(2) {
		t.heldAppend = release
	}
	return release.C
}

// releaseAppend is called when the store has applied a read. It may let a held append of another
// process go on, and reports whether it did.
func (t *traps) releaseAppend(reader *process) bool {
	if t.heldAppend == nil || reader == t.writer || !t.heldAppend.Stop() {
		return false
	}
	t.key.tracef("trap: the append follows a read of %v", reader)
	t.round.counts.traps++
	t.heldAppend.Reset(0)
	t.heldAppend = nil
	return true
}

// keepBusy pushes through the node to some of its own keys, and returns after the time d. If the
// node then loses those keys, some appends are still on their way, and others were just
// acknowledged.
func (r *round) keepBusy(node *process, d time.Duration) {
	for _, k := range r.keys {
		if k.traps.writer != node || !r.hasSingleFault && !kernel.OneIn(4) {
			continue
		}
		k.tracef("trap: %v is about to lose the key", node)
		r.counts.traps++
		if kernel.OneIn(2) {
			k.traps.holdUntil = kernel.Elapsed() + d + storeTimeout
		}
		r.after(rand.N(d), func() { k.pushWith(sending{attempts: kernel.Pick(1, maxAttempts), node: node}) })
	}
	time.Sleep(d)
}

// noteSubscription may push to the key just after s has subscribed. It always does so if the node
// needed long, because the node may then have guessed where the subscription starts.
func (t *traps) noteSubscription(s *subscriber) {
	wasSlow := s.isNew && time.Since(s.connectedAt) > storeTimeout/2
	if !t.round.isAiming || t.subscriptions == 0 && !wasSlow {
		return
	}
	t.subscriptions = max(t.subscriptions-1, 0)

	d := kernel.Between(time.Millisecond, time.Second)
	t.key.tracef("trap: %s has just subscribed", s.name)
	t.round.counts.traps++
	t.round.after(rand.N(d), func() { t.key.push(maxAttempts) })
	if kernel.OneIn(2) {
		t.round.after(rand.N(d), s.hangUp)
	}
}

// aimAt uses a few keys through a node whose fault is just beginning or ending.
func (r *round) aimAt(victim *process) {
	if !r.isAiming {
		return
	}
	for range 3 {
		k := kernel.Pick(r.keys...)
		k.tracef("trap: the fault of %v", victim)
		k.traps.spring(victim, kernel.Between(100*time.Millisecond, 6*time.Second))
	}
}

// spring makes a few things happen to the key within the time d. Half of them go through the node,
// which may be nil.
func (t *traps) spring(node *process, d time.Duration) {
	t.round.counts.traps++
	for range kernel.Pick(0, 1, 1, 2, 3) {
		t.round.after(rand.N(d), func() { t.act(kernel.Pick(node, nil)) })
	}
}

func (t *traps) act(node *process) {
	k := t.key
	switch n := rand.N(12); {
	case n < 3:
		k.pushUnstored(node)
	case n < 6 && !k.isMailbox:
		s := k.addSubscriber()
		s.nextNode = node
		go s.stayOnline()
	case n == 6:
		kernel.Pick(k.subscribers...).hangUp()
	case n == 7, n > 9 && k.hasLongBacklogs():
		k.flood()
	case n > 8 && k.hasDeletions:
		k.deleteNewest(node)
	default:
		k.pushWith(sending{attempts: kernel.Pick(1, maxAttempts), node: node})
	}
}
