package cluster

import (
	"context"
	"errors"
	"slices"

	"gopush/internal/base/sleep"
	"gopush/internal/cluster/link"
)

// These times say how long a node keeps its keys although something speaks against it, in beats.
const (
	refusedBeats = 3 // while most nodes that own keys refuse it
	// lastOwnerBeats replaces refusedBeats for the node that gives up its keys last (see
	// givesUpLast).
	lastOwnerBeats = 6
	// conflictBeats applies while a node outside its static list owns keys too. By then, that node
	// has given up its own keys if it must, and this node has noticed.
	conflictBeats = lastOwnerBeats + silentBeats
)

// MonitorAdmission monitors this node's admission, and returns nil when ctx ends. If this node must
// not own keys any more, it gives them up and returns the reason. The first matching row applies:
//
//	Reason                                       | The node gives up its keys
//	a node outside its static list owns keys too | after conflictBeats
//	it is cut off; see checkCutOff               | immediately
//	most nodes that own keys refuse it           | after refusedBeats or lastOwnerBeats
//
// Refusals do not count while the registry is unreachable, because no other node could take over
// the keys.
func (a *admission) MonitorAdmission(ctx context.Context) error {
	var refusal, conflict lastingError
	for range sleep.Ticks(ctx, a.beat) {
		others := a.voters.fromLinks()
		if a.topology.Healthy() == nil {
			refusal.update(checkMayStay(a.name, others))
		} else {
			refusal.update(nil)
		}
		conflict.update(a.topology.list.checkUnlistedOwners())

		if reason := a.findReasonToGiveUp(ctx, refusal, conflict, others); reason != nil {
			a.giveUpKeys(ctx, reason)
			return reason
		}
	}
	return nil
}

// lastingError is the result of a check that is repeated at each heartbeat.
type lastingError struct {
	err   error
	beats int // how often in a row the check has failed
}

func (e *lastingError) update(err error) {
	e.err = err
	if err == nil {
		e.beats = 0
	} else {
		e.beats++
	}
}

// findReasonToGiveUp applies the table of MonitorAdmission. It returns nil if no row matches.
func (a *admission) findReasonToGiveUp(ctx context.Context, refusal, conflict lastingError, others []vote) error {
	if conflict.beats > conflictBeats {
		return conflict.err
	}
	if err := a.checkCutOff(ctx); err != nil {
		return err
	}

	patience := refusedBeats
	if givesUpLast(a.name, refusal.err, others) {
		patience = lastOwnerBeats
	}
	if refusal.beats >= patience {
		return refusal.err
	}
	return nil
}

// giveUpKeys takes this node out of the cluster for the given reason.
func (a *admission) giveUpKeys(ctx context.Context, reason error) {
	a.setAdmitted(false)
	a.leaveRegistry(ctx)
	a.links.Leave()
	a.topology.removeSelfFromRing()
	a.setAdmissionError(ctx, reason)
}

// leaveRegistry removes this node from the registry. If that fails, the entry is removed later,
// when the registry is reachable again.
func (a *admission) leaveRegistry(ctx context.Context) {
	timeout := silentBeats * a.beat
	if a.topology.Healthy() != nil {
		timeout = 0 // Only request the removal, because an unreachable registry cannot confirm it.
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := a.topology.registry.Leave(ctx); err != nil {
		a.log.Warn("cannot remove this node from the registry", "err", err)
	}
}

// givesUpLast reports whether this node, which owns keys but is refused, should wait for the
// refusing nodes to give up their keys first. That keeps one node serving when all nodes refuse
// each other, for example because each was given a different secret.
func givesUpLast(self string, reason error, others []vote) bool {
	// If the settings differ, such as the store, the other nodes would not find the messages that
	// this node stores while it waits.
	if errors.Is(reason, link.ErrDiffers) {
		return false
	}

	// The node whose name sorts first is the one that waits.
	refusesAndSortsFirst := func(o vote) bool { return o.isOwnerRefusing() && o.name < self }
	return !slices.ContainsFunc(others, refusesAndSortsFirst)
}
