package simulation

import (
	"math/rand/v2"
	"slices"
	"time"

	"gopush/test/simulation/kernel"
	"gopush/test/simulation/network"
	"gopush/test/simulation/trace"
)

const maxFault = 10 * time.Minute

// shortDuration returns a time of up to twice the longest timeout of a cluster.
func shortDuration() time.Duration {
	const limit = 12 * time.Second
	return kernel.Pick(kernel.Between(5*time.Millisecond, limit), limit-rand.N(limit))
}

// longDuration returns a time that outlasts the timeouts, and the nodes' memory of recent keys.
func longDuration() time.Duration {
	if kernel.OneIn(8) {
		return kernel.Pick(kernel.Between(90*time.Second, maxFault), maxFault)
	}
	return kernel.Between(30*time.Second, 90*time.Second)
}

// A fault is one kind of failure or change. Its function returns when the fault is over.
type fault struct {
	name   string
	victim fate
	inject func(incident)
}

// A fate says whether the victim's process outlasts a fault.
type fate int

const (
	survives fate = iota
	ends
)

// An incident is one occurrence of a fault.
type incident struct {
	*round
	victim   *process
	peer     network.Host // the other end of a link
	duration time.Duration
}

var (
	crashFault    = fault{"crash", ends, crash}
	freezeFault   = fault{"freeze", survives, freeze}
	restartFault  = fault{"restart", ends, restart}
	restartFaults = []fault{crashFault, restartFault, {"power failure", ends, cutPower}}
	replacement   = fault{"deploy", ends, replace}
	blindDeploy   = fault{"blind deploy", ends, replaceUnnoticed}
	memberFaults  = []fault{replacement, {"standby", ends, failOver}, {"resize", ends, resize}}

	linkFaults = []fault{
		{"link reset", survives, func(i incident) { i.network.Reset(i.victim.host, i.peer) }},
		{"link cut", survives, func(i incident) { i.disturb(network.Drop, i.victim.host, i.peer) }},
		{"link cut one way", survives, func(i incident) { i.dropOneWay(i.victim.host, i.peer) }},
		{"link slow", survives, func(i incident) { i.slowDown(i.victim.host, i.peer) }},
		{"link rejected", survives, rejectLink},
		{"partition", survives, partition},
		{"partition and power failure", ends, decline},
	}

	// absences take a node out of the cluster, to which it returns with its memory.
	absences = []fault{freezeFault, {"isolation", survives, isolate}}

	storeFaults = []fault{
		{"store cut", survives, func(i incident) { i.disturb(network.Drop, i.victim.host, network.Store) }},
		{"store mute", survives, func(i incident) { i.dropOneWay(network.Store, i.victim.host) }},
		{"store slow", survives, func(i incident) { i.slowDown(i.victim.host, network.Store) }},
		{"store rejects", survives, func(i incident) { i.disturb(network.Reject, i.victim.host, network.Store) }},
		{"store flaky", survives, func(i incident) { i.disturb(network.Flaky, i.victim.host, network.Store) }},
		{"store flaky for all", survives, func(i incident) { i.disturb(network.Flaky, network.AnyNode, network.Store) }},
		{"store down for all", survives, func(i incident) { i.disturb(network.Reject, network.AnyNode, network.Store) }},
		{"store frozen for all", survives, func(i incident) { i.disturb(network.Drop, network.AnyNode, network.Store) }},
	}
)

// faults returns the faults that are possible in the setup. Some are listed twice to make them more
// likely.
func (s Setup) faults() []fault {
	common := slices.Concat(restartFaults, absences, storeFaults)
	switch s {
	case local:
		return slices.Concat(restartFaults, []fault{freezeFault})
	case deploy:
		return append(common, replacement)
	case staticList:
		return slices.Concat(common, linkFaults)
	}
	return slices.Concat(common, linkFaults, restartFaults, memberFaults, memberFaults)
}

// moves returns the faults that move keys in a cluster of the setup. Those that move them at once
// are the most likely, because the nodes poll the store while they wait for a silent node.
func (s Setup) moves() []fault {
	common := slices.Concat(slices.Repeat([]fault{crashFault, crashFault, restartFault}, 2), restartFaults, absences)
	if s == staticList {
		return common
	}
	return slices.Concat(common, memberFaults)
}

// inject applies a fault to a random process, and returns when the fault is over.
func (r *round) inject(f fault, d time.Duration) {
	if all := r.cluster.processes; len(all) > 0 {
		r.injectInto(kernel.Pick(all...), f, d)
	}
}

// injectInto is like inject, for the given process. It does nothing if that process has ended.
func (r *round) injectInto(victim *process, f fault, d time.Duration) {
	if victim.IsDead() {
		return
	}
	w := r.world
	i := incident{round: r, victim: victim, peer: victim.host, duration: d}
	if others := slices.DeleteFunc(slices.Clone(w.cluster.processes), func(p *process) bool { return p == victim }); len(others) > 0 {
		i.peer = kernel.Pick(others...).host
	}
	if f.victim == ends {
		if !w.mayEnd(i.victim) {
			return
		}
		i.victim.isLeaving = true
	}

	w.counts.faults++
	w.trace.Printf(trace.Cluster, "fault begins: %s, %v, peer @%d, %v", f.name, i.victim, i.peer, d)
	w.cluster.noteChange()
	r.aimAt(victim)
	f.inject(i)
	w.trace.Printf(trace.Cluster, "fault ends: %s, %v", f.name, i.victim)
	r.aimAt(victim)
	w.cluster.noteChange()
}

// mayEnd reports whether a fault may end p. No other fault must be ending it, and at most two nodes
// without a cluster may overlap.
func (w *world) mayEnd(p *process) bool {
	isOverlapping := w.scenario.setup == deploy && len(w.cluster.processes) > 1
	return !p.isLeaving && !isOverlapping
}

func crash(i incident) {
	i.kill()
	time.Sleep(i.duration)
	i.startAgain()
}

func restart(i incident) {
	i.stop()
	time.Sleep(i.duration)
	i.startAgain()
}

func cutPower(i incident) {
	i.keepBusy(i.victim, lastMoment())
	i.victim.endpoint.Vanish()
	i.cluster.kill(i.victim)
	i.disturb(network.Drop, i.victim.host, network.Any)
	i.network.Reset(network.Clients, i.victim.host) // Real clients would notice by their heartbeats.
	i.startAgain()
}

// lastMoment returns for how long a node is kept busy before it fails.
func lastMoment() time.Duration { return kernel.Between(20*time.Millisecond, time.Second) }

// stop stops the victim cleanly while it is busy, and waits for it.
func (i incident) stop() {
	i.keepBusy(i.victim, lastMoment())
	i.cluster.stop(i.victim)
}

// kill kills the victim while it is busy. Its last output to the other nodes is often lost, because
// a kernel discards the unsent data of a connection that it resets.
func (i incident) kill() {
	d, losesOutput := lastMoment(), !kernel.OneIn(3)
	if losesOutput {
		go i.network.Disturb(d+time.Millisecond, network.Fault{Effect: network.Drop, From: i.victim.host, To: network.AnyNode, IsOneWay: true})
	}
	i.keepBusy(i.victim, d)

	i.trace.Printf(trace.Cluster, "%v is killed, and loses its last output: %t", i.victim, losesOutput)
	i.cluster.kill(i.victim)
	if losesOutput {
		i.network.Reset(network.AnyNode, i.victim.host)
	}
}

// startAgain starts the victim again. It may leave that until the round's checks are over, because
// keys that move back are read from the store, which would hide a message that waits.
func (i incident) startAgain() {
	hasOthers := i.scenario.setup.isCluster() && len(i.cluster.staying()) > 0
	if hasOthers && i.stopped == nil && (i.hasSingleFault || kernel.OneIn(6)) {
		i.trace.Printf(trace.Cluster, "%v stays down", i.victim)
		i.stopped = i.victim
		return
	}
	i.cluster.start(i.victim.name, i.victim.host)
}

func partition(i incident) { i.disturb(network.Drop, i.victim.host, network.AnyNode) }

// decline ends the victim before the other nodes have heard of its last writes.
func decline(i incident) {
	go partition(i)
	time.Sleep(rand.N(min(i.duration, 5*time.Second)))
	cutPower(i)
}

// replace starts a node with a new name, and then ends the victim.
func replace(i incident) { i.handOver(i.cluster.add("")) }

// replaceUnnoticed is a deploy during which one instance is cut off from the store, or frozen. The
// old instance ends at about the time when the absent one returns.
func replaceUnnoticed(i incident) {
	absent := i.victim
	var next *process
	if kernel.OneIn(2) {
		next = i.cluster.add("")
		time.Sleep(5 * time.Second)
		i.duration -= 5 * time.Second
		absent = kernel.Pick(absent, next)
	}

	if kernel.OneIn(3) {
		absent.Freeze(i.duration)
	} else {
		go i.disturb(network.Drop, absent.host, network.Store)
	}
	time.AfterFunc(i.duration, i.cluster.noteChange)
	if next == nil {
		next = i.cluster.add("")
	}

	i.duration += rand.N(12*time.Second) - 8*time.Second
	i.handOver(next)
}

// failOver starts a standby with the victim's name, and then ends the victim.
func failOver(i incident) { i.handOver(i.cluster.add(i.victim.name)) }

func (i incident) handOver(next *process) {
	await(time.Minute, func() bool { return next.hasStarted || next.IsDead() })
	time.Sleep(i.duration)
	if kernel.OneIn(3) {
		i.kill()
	} else {
		i.stop()
	}
}

// resize removes the victim from a large cluster, or adds a node to a small one.
func resize(i incident) {
	if len(i.cluster.staying()) >= 3 {
		i.stop()
	} else {
		i.victim.isLeaving = false
		i.cluster.add("")
	}
}

func freeze(i incident) {
	i.keepBusy(i.victim, lastMoment())
	i.victim.Freeze(i.duration)
	time.Sleep(i.duration)
}

// isolate leaves the victim only its clients.
func isolate(i incident) {
	i.keepBusy(i.victim, lastMoment())
	go i.disturb(network.Drop, i.victim.host, network.Store)
	i.disturb(network.Drop, i.victim.host, network.AnyNode)
}

func rejectLink(i incident) {
	i.network.Reset(i.victim.host, i.peer)
	i.disturb(network.Reject, i.victim.host, i.peer)
}

func (i incident) disturb(e network.Effect, a, b network.Host) {
	i.network.Disturb(i.duration, network.Fault{Effect: e, From: a, To: b})
}

func (i incident) dropOneWay(from, to network.Host) {
	i.network.Disturb(i.duration, network.Fault{Effect: network.Drop, From: from, To: to, IsOneWay: true})
}

// slowDown delays one of the two directions between the hosts.
func (i incident) slowDown(a, b network.Host) {
	if kernel.OneIn(2) {
		a, b = b, a
	}
	delay := kernel.Between(20*time.Millisecond, 1500*time.Millisecond)
	i.network.Disturb(i.duration, network.Fault{Effect: network.Slow, From: a, To: b, IsOneWay: true, Delay: delay})
}
