package simulation

import (
	"slices"
	"time"

	"gopush/test/simulation/kernel"
	"gopush/test/simulation/ledger"
	"gopush/test/simulation/network"
	"gopush/test/simulation/trace"
)

const (
	// A healthy node writes its lease every 750 milliseconds. After maxPause, it counts as cut off.
	maxPause  = 1100 * time.Millisecond
	leaseTime = 6 * time.Second
	// returnTime is how far an instance's return may be from its next write of its lease.
	returnTime = 4 * time.Second
)

// deployException applies this exception of docs/reference/guarantees.md: if one instance of a
// deploy was frozen or cut off from the store when the other started, or for longer than its lease,
// a client can miss a message that is stored in the first seconds after its return, or by a
// write that arrives after the instance has ended.
type deployException struct {
	world  *world
	recent []storedPush // those of the last returnTime
	until  time.Duration

	endedCutOff []network.Host // the hosts of the instances that ended while they were cut off
}

type storedPush struct {
	*ledger.Push
	at time.Duration
}

// A silence is the time since a process has last written its lease.
type silence struct {
	began      time.Duration
	hadOverlap bool // another process was running
	hadStart   bool // another process was starting
}

func (e *deployException) noteStart(p *process) {
	for _, other := range e.world.cluster.processes {
		other.silence.hadOverlap, other.silence.hadStart = true, true
	}
	e.beginSilence(p)
	e.endedCutOff = slices.DeleteFunc(e.endedCutOff, func(h network.Host) bool { return h == p.host })
}

func (e *deployException) noteEnd(p *process) {
	wasCutOff := e.endSilence(p)
	if wasCutOff {
		e.endedCutOff = append(e.endedCutOff, p.host)
	}
}

func (e *deployException) beginSilence(p *process) {
	all := e.world.cluster.processes
	p.silence = silence{
		began:      kernel.Elapsed(),
		hadOverlap: len(all) > 1,
		hadStart:   slices.ContainsFunc(all, func(other *process) bool { return other != p && !other.hasStarted }),
	}
}

// endSilence is called when p writes its lease or ends. It reports whether the exception applies.
func (e *deployException) endSilence(p *process) bool {
	s, now := p.silence, kernel.Elapsed()
	e.beginSilence(p)

	length := now - s.began
	wasCutOff := s.hadStart && length > maxPause || s.hadOverlap && length > leaseTime
	if e.world.scenario.setup != deploy || !wasCutOff {
		return false
	}

	e.world.trace.Printf(trace.Cluster, "%v was silent for %v, so clients may miss messages", p, length)
	e.until = now + returnTime
	e.excuseRecent()
	return true
}

func (e *deployException) noteStored(from network.Host, p *ledger.Push) {
	if slices.Contains(e.endedCutOff, from) {
		e.excuse(p)
		return
	}
	e.recent = append(e.recent, storedPush{p, kernel.Elapsed()})
	e.excuseRecent()
}

// excuseRecent lets clients miss the recent pushes, if an instance has just returned.
func (e *deployException) excuseRecent() {
	now := kernel.Elapsed()
	e.recent = slices.DeleteFunc(e.recent, func(p storedPush) bool { return p.at < now-returnTime })
	if now >= e.until {
		return
	}
	for _, p := range e.recent {
		e.excuse(p.Push)
	}
	e.recent = nil
}

func (e *deployException) excuse(p *ledger.Push) {
	p.MayBeMissed = true
	e.world.counts.excused++
}
