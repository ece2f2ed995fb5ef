package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"gopush/internal/cluster/link"
)

// A node that has lost the store or the registry cannot follow the changes of the ring. If the other
// nodes go on without it, it would keep keys that they have taken over, and its clients would miss
// the messages of those keys. So it gives up its keys and its clients until it has caught up.

// ErrCutOff means that this node has lost the store or the registry, and the other nodes have not.
var ErrCutOff = errors.New("the other nodes have excluded this node from the cluster")

// topicDropped is the inquiry whether the registry has removed the node that the query names. The
// answer is empty if it has not, or if the asked node cannot know.
const topicDropped = "dropped"

// answerDropped is the handler of topicDropped.
func (a *admission) answerDropped(_ context.Context, node string) ([]string, error) {
	if _, isRegistered := findNode(a.topology.registeredNodes(), node); isRegistered || !a.topology.admitted.Load() || a.topology.Healthy() != nil {
		return nil, nil
	}
	return []string{"yes"}, nil
}

// checkCutOff returns an error that wraps ErrCutOff if this node must not own keys. A node that has
// no link keeps its keys, because it does not know of a node that would take them.
func (a *admission) checkCutOff(ctx context.Context) error {
	if a.processes != nil && slices.ContainsFunc(a.links.All(), (*link.Link).Up) {
		if err := a.processes.Err(); errors.Is(err, ErrCutOff) {
			return err
		}
	}
	if a.topology.list.isUsed() {
		return nil
	}
	if err := a.topology.Healthy(); err != nil && (errors.Is(a.AdmissionError(), ErrCutOff) || a.isDropped(ctx)) {
		return fmt.Errorf("%w: %w", ErrCutOff, err)
	}
	return nil
}

// isDropped reports whether another node says that the registry has removed this one.
func (a *admission) isDropped(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, a.beat)
	defer cancel()
	return a.peers.anyAnswers(ctx, topicDropped)
}
