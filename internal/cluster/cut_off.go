package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"gopush/internal/cluster/link"
)

// A node that has lost the store or the registry cannot follow the changes of the ring. If the
// other nodes go on without it, it would keep keys that they have taken over, and its clients would
// miss the messages of those keys. So it gives up its keys and its clients until it has caught up.

// ErrCutOff means that this node has lost the store or the registry, and the other nodes have not.
var ErrCutOff = errors.New("the other nodes have excluded this node from the cluster")

// topicDropped is the inquiry whether the registry has removed the node that the query names. The
// answer is empty if it has not, or if the asked node cannot know.
const topicDropped = "dropped"

// answerDropped is the handler of topicDropped.
func (a *admission) answerDropped(_ context.Context, node string) ([]string, error) {
	_, isRegistered := findNode(a.topology.registeredNodes(), node)
	canKnow := a.topology.admitted.Load() && a.topology.Healthy() == nil
	return answerYesIf(canKnow && !isRegistered)
}

// checkCutOff returns an error that wraps ErrCutOff if this node must not own keys.
func (a *admission) checkCutOff(ctx context.Context) error {
	if err := a.checkLostStore(); err != nil {
		return err
	}
	return a.checkLostRegistry(ctx)
}

// checkLostStore returns an error if this node has lost the store, and with it its lease. A node
// that has no link keeps its keys, because it does not know of a node that would take them.
func (a *admission) checkLostStore() error {
	hasLink := slices.ContainsFunc(a.links.All(), (*link.Link).Up)
	if a.processes == nil || !hasLink {
		return nil
	}
	if err := a.processes.Err(); errors.Is(err, ErrCutOff) {
		return err
	}
	return nil
}

// checkLostRegistry returns an error if this node has lost the registry, which has then removed it.
// A static list cannot be lost.
func (a *admission) checkLostRegistry(ctx context.Context) error {
	registryErr := a.topology.Healthy()
	if registryErr == nil || a.topology.list.isUsed() {
		return nil
	}

	// Once cut off, it stays so until the registry is back, even if no other node answers any more.
	wasCutOff := errors.Is(a.AdmissionError(), ErrCutOff)
	if wasCutOff || a.isDropped(ctx) {
		return fmt.Errorf("%w: %w", ErrCutOff, registryErr)
	}
	return nil
}

// isDropped reports whether another node says that the registry has removed this one.
func (a *admission) isDropped(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, a.beat)
	defer cancel()
	return a.peers.anySaysYes(ctx, topicDropped)
}
