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
	isStatic := a.topology.list.isUsed()
	for {
		if err := a.awaitAdmission(ctx, !isStatic); err != nil {
			return err
		}
		admitted := isStatic || a.isAcceptedByOwner()
		// Accept forwarded pushes before registering, because other nodes forward pushes to this
		// node as soon as it is registered.
		if admitted {
			a.setAdmitted(true)
		}
		if err := a.topology.registry.Join(ctx); err != nil {
			a.setAdmitted(false)
			return fmt.Errorf("join the cluster: %w", err)
		}
		if admitted || a.confirmAdmission(ctx) {
			break
		}
		if err := a.topology.registry.Leave(ctx); err != nil {
			return fmt.Errorf("join the cluster: %w", err)
		}
		// Other nodes that registered at the same time were admitted instead of this node. Wait
		// until they own keys before asking again.
		pause := a.beat
		if errors.Is(a.AdmissionError(), ErrNotReached) {
			// Nodes that cannot reach each other all leave the registry. A random delay keeps them
			// from registering at the same time again.
			pause += rand.N(evidenceBeats * a.beat)
		}
		if err := sleep.For(ctx, pause); err != nil {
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
	for started := time.Now(); ; {
		waited := time.Since(started)
		reason, decided := a.checkAdmission(ctx, waited, onlyJoined)
		switch {
		case !decided:
		case reason != nil:
			a.setAdmissionError(ctx, reason)
		case !a.isOnProbation(ctx, waited):
			return nil
		}
		if err := a.backOff(ctx, time.Since(started)); err != nil {
			return fmt.Errorf("join the cluster: %w", withCause(err, reason))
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
	for started := time.Now(); ctx.Err() == nil; {
		if reason, decided := a.checkAdmission(ctx, time.Since(started), false); decided {
			if reason != nil {
				a.setAdmissionError(ctx, reason)
			}
			return reason == nil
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

// checkAdmission asks the other nodes whether they admit this node. It returns nil if they do, and
// otherwise the reason why not. The result "decided" is false if the caller should ask again before
// acting on the outcome, for example because some nodes have not answered yet. The argument
// "waited" is how long the caller has been asking.
func (a *admission) checkAdmission(ctx context.Context, waited time.Duration, onlyJoined bool) (reason error, decided bool) {
	reason = a.checkCutOff(ctx)
	if reason != nil {
		return reason, true
	}
	if r, ok := a.topology.registry.(StoreRegistry); ok {
		reason = r.CheckAddresses()
		if reason != nil {
			return reason, true
		}
	}
	others := a.voters.collect(ctx, onlyJoined)
	a.voters.updateLastRefusal()
	beats := int(waited / a.beat)
	reason = decideAdmission(a.name, false, others)
	if reason != nil {
		return reason, beats >= beatsBeforeRejection(reason, others)
	}
	reason, decided = a.topology.list.checkSameRing(others, beats)
	if reason != nil || !decided {
		return reason, decided
	}
	reason, decided = a.checkIsolation(others, beats)
	if reason != nil || !decided {
		return reason, decided
	}
	isAccepted := slices.ContainsFunc(others, vote.isOwnerAccepting)
	return nil, a.hasEnoughVotes(others, beats, onlyJoined) && (isAccepted || !a.voters.isExcluded())
}

// hasEnoughVotes reports whether this node can stop waiting for more nodes to say whether they
// admit it. It has already waited for the given number of heartbeat intervals.
func (a *admission) hasEnoughVotes(others []vote, beats int, onlyJoined bool) bool {
	count := map[voteStatus]int{}
	for _, o := range others {
		count[o.status]++
	}
	isStatic := a.topology.list.isUsed()
	switch {
	case count[voteSilent] > 0 && count[voteAccept] == 0 && !isStatic:
		return beats >= isolatedBeats
	case count[voteSilent] > count[voteAccept]:
		return beats >= silentBeats
	case count[voteSilent] > 0:
		return beats >= startTogetherBeats
	case onlyJoined || slices.ContainsFunc(others, vote.isOwnerAccepting):
		return true
	case isStatic && len(others) > 0 && count[voteAbsent] == 0:
		return true // every node in the list is running
	}
	return beats >= startTogetherBeats
}
