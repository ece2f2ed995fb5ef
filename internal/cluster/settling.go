package cluster

import (
	"context"
	"fmt"
	"slices"

	"gopush/internal/base/sleep"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// An unstored message reaches only the nodes that already follow its key at the new owner. Waiting
// pushes would be started at the very moment when the keys move, and so most of their unstored
// messages would be lost. They therefore wait a little longer, until all nodes have settled.

// topicUnsettled is the inquiry whether a node has yet to follow its keys in the ring that the
// query describes. The answer is empty if it has settled.
const topicUnsettled = "unsettled"

// describeRing returns a text that is equal for views in which all keys have the same owners.
func (v *view) describeRing() string { return fmt.Sprint(ringNodes(v.withKeys(v.peers))) }

// hasMovedUnstored reports whether p has an unstored push whose key has another owner in v.
func (p *ownerBatch) hasMovedUnstored(v *view) bool {
	return p.view != v && slices.ContainsFunc(p.pushes, func(push message.Push) bool {
		return push.Expire == 0 && v.owner(push.Key) != p.owner
	})
}

// awaitSettled waits until the linked nodes and this one have settled in the ring of v, but for at
// most half a heartbeat interval. A node that cannot answer the inquiry is not waited for.
func (k *Keys) awaitSettled(ctx context.Context, v *view) {
	ctx, cancel := context.WithTimeout(ctx, k.topology.beat/2)
	defer cancel()
	ring := v.describeRing()
	for {
		unsettled, _ := askAll(v, func(l *link.Link) (bool, error) {
			answer, err := l.Inquire(ctx, topicUnsettled, ring)
			return len(answer) > 0, err
		})
		haveAllSettled := !slices.Contains(unsettled, true) && k.isSettled(ring)
		if haveAllSettled {
			return
		}
		if sleep.For(ctx, waitingPollInterval) != nil {
			return
		}
	}
}

// answerUnsettled is the handler of topicUnsettled.
func (k *Keys) answerUnsettled(_ context.Context, ring string) ([]string, error) {
	if k.topology.view.Load().describeRing() != ring {
		k.topology.refreshRegistry()
	}
	return answerYesIf(!k.isSettled(ring))
}

// isSettled reports whether this node has the given ring, and receives all relayed keys whose
// owners it can reach.
func (k *Keys) isSettled(ring string) bool {
	if !k.topology.mu.TryLock() { // The keys are being moved.
		return false
	}
	v := k.topology.view.Load()
	k.topology.mu.Unlock()
	if v.describeRing() != ring {
		return false
	}

	isSettled := true
	k.relays.each(func(_ *relayShard, _ string, r *relay) {
		if !r.live && v.reaches(r.owner) {
			isSettled = false
		}
	})
	return isSettled
}
