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

	if err := a.registerUntilAdmitted(ctx); err != nil {
		return fmt.Errorf("join the cluster: %w", err)
	}

	a.setAdmitted(true)
	a.voters.exclusion.end()
	a.setAdmissionError(ctx, nil)
	a.topology.applyAdmission(ctx)
	a.links.Announce()
	return nil
}

// registerUntilAdmitted repeats register until this node is admitted, or until an error occurs,
// such as the end of ctx.
func (a *admission) registerUntilAdmitted(ctx context.Context) error {
	for {
		isAdmitted, err := a.register(ctx)
		if err != nil || isAdmitted {
			return err
		}
		if err := a.withdraw(ctx); err != nil {
			return err
		}
	}
}

// register waits until the other nodes accept this one, and registers it. It reports false if other
// nodes that registered at the same time were admitted instead.
func (a *admission) register(ctx context.Context) (isAdmitted bool, err error) {
	// A static list names all nodes from the start, so all of them can decide beforehand.
	if a.topology.list.isUsed() {
		if err := a.awaitAdmission(ctx, allNodes); err != nil {
			return false, err
		}
		return a.registerAsAdmitted(ctx)
	}

	// If a cluster is running, its decision is final.
	if err := a.awaitAdmission(ctx, runningCluster); err != nil {
		return false, err
	}
	if a.isAcceptedByOwner() {
		return a.registerAsAdmitted(ctx)
	}

	// Otherwise the nodes that start together decide. They find each other only through the
	// registry, so this node registers first, and asks them afterwards.
	if err := a.enterRegistry(ctx); err != nil {
		return false, err
	}
	return a.confirmAdmission(ctx), nil
}

// registerAsAdmitted registers this node after the final decision to admit it.
func (a *admission) registerAsAdmitted(ctx context.Context) (isAdmitted bool, err error) {
	a.setAdmitted(true) // Other nodes forward pushes to this one as soon as it is registered.
	if err := a.enterRegistry(ctx); err != nil {
		return false, err
	}
	return true, nil
}

// enterRegistry adds this node to the registry. If that fails, the node is not admitted.
func (a *admission) enterRegistry(ctx context.Context) error {
	err := a.topology.registry.Join(ctx)
	if err != nil {
		a.setAdmitted(false)
	}
	return err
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

// awaitAdmission keeps asking until the other nodes admit this one, even after a rejection. It
// returns an error if ctx ends first.
func (a *admission) awaitAdmission(ctx context.Context, asked electorate) error {
	started := time.Now()
	for {
		waited := time.Since(started)
		r := a.askForAdmission(ctx, waited, asked)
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
// means that the running cluster has admitted this node.
func (a *admission) isAcceptedByOwner() bool {
	return slices.ContainsFunc(a.voters.fromLinks(), vote.isOwnerAccepting)
}

// confirmAdmission reports whether the nodes that registered at the same time as this one admit it.
// Unlike awaitAdmission, it stops at the first rejection.
func (a *admission) confirmAdmission(ctx context.Context) bool {
	for started := time.Now(); ctx.Err() == nil; {
		r := a.askForAdmission(ctx, time.Since(started), allNodes)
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
