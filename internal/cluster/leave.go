package cluster

import (
	"context"
	"time"

	"gopush/internal/base/sleep"
)

// After this node has left, other nodes keep forwarding pushes to it until they notice the change.
// If this node ended before it has answered such a push, the outcome of the push would be unknown.
const (
	// topicForwarding is the inquiry whether a node may still forward pushes to the node that the
	// query names. The answer is empty if it will not.
	topicForwarding = "forwarding"
	// forwardingPollInterval is the pause between two such inquiries.
	forwardingPollInterval = 20 * time.Millisecond
	// forwardingIdleTime is how long Leave waits for another forwarded push. This covers the nodes
	// that do not answer the inquiry.
	forwardingIdleTime = 200 * time.Millisecond
	// maxLeaveWait is the longest that Leave waits. By then, all other nodes are assumed to have
	// noticed that this node has left.
	maxLeaveWait = 2 * time.Second
)

// Leave gives up this node's keys. It then waits until the other nodes stop forwarding pushes to
// this node, for at most maxLeaveWait. This node continues to relay messages to its own
// subscribers.
func (a *admission) Leave(ctx context.Context) error {
	wasOwner := a.topology.Joined()
	a.setLeft()
	err := a.topology.registry.Leave(ctx)
	a.links.Leave()

	// Once the registry has removed this node, its keys have new owners, which must be told of its
	// last messages. That happens when the keys move in this node's own ring. So move them now,
	// because after an outage the registry may keep reporting this node until it has stopped.
	if isRemoved := err == nil; isRemoved {
		a.topology.applyAdmission(ctx)
	}

	ctx, cancel := context.WithTimeout(ctx, maxLeaveWait)
	defer cancel()
	if wasOwner {
		a.awaitOthersNotice(ctx)
	}
	a.awaitForwardingIdle(ctx)
	return err
}

// awaitOthersNotice waits until no node says that it may forward pushes to this one, or ctx ends.
func (a *admission) awaitOthersNotice(ctx context.Context) {
	for a.peers.anySaysYes(ctx, topicForwarding) {
		if sleep.For(ctx, forwardingPollInterval) != nil {
			return
		}
	}
}

// answerForwarding is the other side of awaitOthersNotice: the node named leaver asks whether this
// node may still forward pushes to it, or awaits the results of earlier ones.
func (a *admission) answerForwarding(_ context.Context, leaver string) ([]string, error) {
	// If this node has left too, its ring does not count. When all nodes leave at once, each ring
	// keeps its last nodes, and they would all wait for each other.
	usesRing := a.topology.admitted.Load()
	mayForward := usesRing && a.topology.view.Load().links[leaver] != nil

	l := a.links.To(leaver)
	awaitsResults := l != nil && l.AwaitsResults()
	return answerYesIf(mayForward || awaitsResults)
}

// awaitForwardingIdle waits until no push has been forwarded for forwardingIdleTime, or ctx ends.
func (a *admission) awaitForwardingIdle(ctx context.Context) {
	forwarded := &a.links.Stats.ForwardedIn
	for len(a.links.All()) > 0 {
		before := forwarded.Load()
		if sleep.For(ctx, forwardingIdleTime) != nil {
			return
		}
		if forwarded.Load() == before {
			return
		}
	}
}
