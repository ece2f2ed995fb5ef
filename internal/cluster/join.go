package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"gopush/internal/base/sleep"
)

// Join registers this node as an owner of keys, and returns when other nodes can see that. It waits
// until the other nodes admit it or ctx ends.
func (a *admission) Join(ctx context.Context) error {
	a.topology.list.checkNameConflict(ctx)
	select {
	case <-a.topology.firstReport:
	case <-ctx.Done():
		return fmt.Errorf("join the cluster: %w", withCause(ctx.Err(), a.topology.Healthy()))
	}

	// This node tries until it is admitted, or until withdraw fails because ctx has ended.
	for {
		isAdmitted, err := a.register(ctx)
		if err != nil {
			return fmt.Errorf("join the cluster: %w", err)
		}
		if isAdmitted {
			break
		}
		if err := a.withdraw(ctx); err != nil {
			return fmt.Errorf("join the cluster: %w", err)
		}
	}

	a.setAdmitted(true)
	a.voters.lastRefusal.Store(nil)
	a.setAdmissionError(ctx, nil)
	a.topology.applyAdmission(ctx)
	a.links.Announce()
	return nil
}

// register waits until the nodes that own keys accept this one, and registers it. It reports false
// if other nodes that registered at the same time were admitted instead.
func (a *admission) register(ctx context.Context) (isAdmitted bool, err error) {
	isStatic := a.topology.list.isUsed()
	onlyJoined := !isStatic // A static list has all nodes, so one round of asking is enough.
	if err := a.awaitAdmission(ctx, onlyJoined); err != nil {
		return false, err
	}

	// Accept forwarded pushes before registering, because other nodes forward pushes to this node as
	// soon as it is registered.
	isAdmitted = isStatic || a.isAcceptedByOwner()
	if isAdmitted {
		a.setAdmitted(true)
	}
	if err := a.topology.registry.Join(ctx); err != nil {
		a.setAdmitted(false)
		return false, err
	}

	if isAdmitted {
		return true, nil
	}
	return a.confirmAdmission(ctx), nil
}

// withdraw removes this node from the registry, and gives the nodes that were admitted instead time
// to own keys.
func (a *admission) withdraw(ctx context.Context) error {
	if err := a.topology.registry.Leave(ctx); err != nil {
		return err
	}

	pause := a.beat
	if errors.Is(a.AdmissionError(), ErrNotReached) {
		// Nodes that cannot reach each other all leave the registry. A random delay keeps them from
		// registering at the same time again.
		pause += rand.N(evidenceBeats * a.beat)
	}
	return sleep.For(ctx, pause)
}

// withCause adds the reason, if there is one, to err.
func withCause(err, reason error) error {
	if reason != nil {
		return fmt.Errorf("%w: %w", err, reason)
	}
	return err
}

// awaitAdmission waits until the other nodes admit this one, and returns an error if ctx ends
// first. If onlyJoined is set, it asks only nodes that own keys, and does not wait for nodes that
// are starting at the same time.
func (a *admission) awaitAdmission(ctx context.Context, onlyJoined bool) error {
	started := time.Now()
	for {
		waited := time.Since(started)
		r := a.checkAdmission(ctx, waited, onlyJoined)
		if r.outcome == pass && !a.isOnProbation(ctx, waited) {
			return nil
		}
		if r.outcome == reject {
			a.setAdmissionError(ctx, r.reason)
		}

		if err := a.backOff(ctx, time.Since(started)); err != nil {
			return withCause(err, r.reason)
		}
	}
}

// isAcceptedByOwner reports whether this node has a link to a node that owns keys. Such a link
// means that the running cluster has admitted this node, so Join can skip confirmAdmission.
func (a *admission) isAcceptedByOwner() bool {
	return slices.ContainsFunc(a.voters.fromLinks(), vote.isOwnerAccepting)
}

// confirmAdmission reports whether the nodes that registered at the same time as this one admit it.
// It must be called after this node has registered, because nodes that start together find each
// other only through the registry.
func (a *admission) confirmAdmission(ctx context.Context) bool {
	const onlyJoined = false
	for started := time.Now(); ctx.Err() == nil; {
		r := a.checkAdmission(ctx, time.Since(started), onlyJoined)
		if r.outcome == pass {
			return true
		}
		if r.outcome == reject {
			a.setAdmissionError(ctx, r.reason)
			return false
		}

		if a.backOff(ctx, time.Since(started)) != nil {
			break
		}
	}
	return false
}

// backOff sleeps before the other nodes are asked again to admit this node. The delay grows with
// the time that this node has already waited for admission, up to one heartbeat interval.
func (a *admission) backOff(ctx context.Context, waited time.Duration) error {
	sleep.For(ctx, min(a.beat, a.beat/20+waited/4))
	return ctx.Err()
}

// A ruling is the result of a check whether this node may join.
type ruling struct {
	outcome outcome
	reason  error // what speaks against this node; nil if it passes, and may be nil with askAgain
}

type outcome uint8

const (
	askAgain outcome = iota // it is too early to tell, for example because votes are missing
	pass
	reject
)

// rejectAfter returns a rejection once this node has been asking for the given patience. Until then
// the reason may still go away. Both times are in heartbeat intervals.
func rejectAfter(patience, waited int, reason error) ruling {
	if waited < patience {
		return ruling{askAgain, reason}
	}
	return ruling{reject, reason}
}

// checkAdmission asks the other nodes whether they admit this node. The argument "waited" is how
// long the caller has been asking. If onlyJoined is set, only nodes that own keys count. The call
// also begins, prolongs or ends this node's exclusion; see voters.updateLastRefusal.
func (a *admission) checkAdmission(ctx context.Context, waited time.Duration, onlyJoined bool) ruling {
	if reason := a.checkCutOff(ctx); reason != nil {
		return ruling{reject, reason}
	}
	if registry, ok := a.topology.registry.(StoreRegistry); ok {
		if reason := registry.CheckAddresses(); reason != nil {
			return ruling{reject, reason}
		}
	}

	others := a.voters.collect(ctx, onlyJoined)
	a.voters.updateLastRefusal()
	beats := int(waited / a.beat)

	const joined = false
	if reason := decideAdmission(a.name, joined, others); reason != nil {
		return rejectAfter(beatsBeforeRejection(reason, others), beats, reason)
	}
	if r := a.topology.list.checkSameRing(others, beats); r.outcome != pass {
		return r
	}
	if r := a.checkIsolation(others, beats); r.outcome != pass {
		return r
	}
	if !a.hasEnoughVotes(others, beats, onlyJoined) {
		return ruling{outcome: askAgain}
	}

	// The owners that have refused this node may only be restarting, so it must not take over yet.
	isAccepted := slices.ContainsFunc(others, vote.isOwnerAccepting)
	if a.voters.isExcluded() && !isAccepted {
		return ruling{outcome: askAgain}
	}
	return ruling{outcome: pass}
}

// hasEnoughVotes reports whether this node can stop waiting for more nodes to say whether they
// admit it. It has already waited for the given number of heartbeat intervals. The first matching
// row applies:
//
//	Votes                                                | The node waits for
//	some are silent, none accepts, and no static list    | isolatedBeats
//	more are silent than accept                          | silentBeats
//	some are silent                                      | startTogetherBeats
//	only owners were asked, or an owner accepts          | nothing
//	every node of the static list is running             | nothing
//	any other, because more nodes may be starting        | startTogetherBeats
func (a *admission) hasEnoughVotes(others []vote, beats int, onlyJoined bool) bool {
	count := map[voteStatus]int{}
	for _, o := range others {
		count[o.status]++
	}
	isStatic := a.topology.list.isUsed()
	mayBeIsolated := count[voteSilent] > 0 && count[voteAccept] == 0 && !isStatic
	isWholeListRunning := isStatic && len(others) > 0 && count[voteAbsent] == 0

	switch {
	case mayBeIsolated:
		return beats >= isolatedBeats
	case count[voteSilent] > count[voteAccept]:
		return beats >= silentBeats
	case count[voteSilent] > 0:
		return beats >= startTogetherBeats
	case onlyJoined || slices.ContainsFunc(others, vote.isOwnerAccepting):
		return true
	case isWholeListRunning:
		return true
	}
	return beats >= startTogetherBeats
}
