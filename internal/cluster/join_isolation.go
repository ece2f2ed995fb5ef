package cluster

import (
	"fmt"
	"slices"
	"time"
)

// A registered node that does not answer may have crashed, or a firewall may be in the way. The
// store tells these cases apart, because a running node keeps renewing its lease there. But a
// lease also outlasts a crash for a while, so only a renewal that this node has seen is proof:
//
//	Time since this node began to ask   The unreached node          Ruling
//	less than evidenceBeats             has a recent lease          ask again
//	evidenceBeats or more               has been seen to renew it   reject
//
// evidenceBeats is long enough to see a renewal of every running process. In all other cases, the
// check passes.

// checkIsolation rejects this node with ErrNotReached if it has no link to any of the voting nodes,
// although one of them is running. The argument "beats" is the number of heartbeat intervals for
// which this node has been asking to join.
//
// The check is skipped with a static list of nodes. Unreachable nodes are then left out of the hash
// ring, so they cannot cause pushes to fail.
func (a *admission) checkIsolation(others []vote, beats int) ruling {
	isLinked := slices.ContainsFunc(others, vote.isLinked)
	if isLinked || a.processes == nil || a.topology.list.isUsed() {
		return ruling{outcome: pass}
	}

	// A process that has just crashed still looks active, so at first it is only a reason to wait.
	if beats < evidenceBeats {
		if a.findUnreached(others, a.processes.Active()) != nil {
			return ruling{outcome: askAgain}
		}
		return ruling{outcome: pass}
	}

	// The zero time selects every write after this process's first read of the store.
	seenWriting := a.processes.ActiveSince(time.Time{})
	if reason := a.findUnreached(others, seenWriting); reason != nil {
		return ruling{reject, reason}
	}
	return ruling{outcome: pass}
}

// findUnreached returns an error about the first voting node that is running, but to which this
// node cannot connect. A node that answers with a refusal counts as reachable.
func (a *admission) findUnreached(others []vote, running []Process) error {
	for _, o := range others {
		i := slices.IndexFunc(running, func(p Process) bool { return p.Name == o.name })
		l := a.links.To(o.name)
		if i < 0 || l == nil || l.Expired() {
			continue // The node is not running, is not dialled, or the cause is an expired certificate.
		}
		if refusal, _ := l.Refused(); refusal == nil {
			return fmt.Errorf("%w: node %s is running, but this node cannot connect to it at %v: check the firewall and advertise_admin",
				ErrNotReached, o.name, running[i].Admin)
		}
	}
	return nil
}
