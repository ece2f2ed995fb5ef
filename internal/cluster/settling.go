package cluster

import (
	"context"
	"fmt"
	"slices"

	"gopush/internal/base/sleep"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// After the ring has changed, a node has settled when it uses the new ring, and follows each of its
// relayed keys at the key's new owner.
//
// An unstored message reaches only the nodes that already follow its key at the new owner. The
// pushes that wait for an owner (waiting.go) would be started at the very moment when the keys move,
// and so most of their unstored messages would be lost. They therefore wait a little longer, until
// all nodes have settled.

// topicUnsettled is the inquiry whether a node has yet to settle in the ring that the query
// describes. Use askIfSettled to send it.
const topicUnsettled = "unsettled"

// describeRing returns a text that is equal for views in which all keys have the same owners.
func (v *view) describeRing() string { return fmt.Sprint(ringNodes(v.withoutCrashed(v.peers))) }

// hasMovedUnstored reports whether p has an unstored push whose key has another owner in v.
func (p *ownerBatch) hasMovedUnstored(v *view) bool {
	return p.view != v && slices.ContainsFunc(p.pushes, func(push message.Push) bool {
		isUnstored := push.Expire == 0
		return isUnstored && v.owner(push.Key) != p.owner
	})
}

// awaitSettled waits until the linked nodes and this one have settled in the ring of v, but for at
// most half a heartbeat interval. A node that cannot answer the inquiry is not waited for.
func (k *Keys) awaitSettled(ctx context.Context, v *view) {
	ctx, cancel := context.WithTimeout(ctx, k.topology.beat/2)
	defer cancel()
	ring := v.describeRing()
	for {
		settled, _ := askAll(v, func(l *link.Link) (bool, error) { return askIfSettled(ctx, l, ring) })
		haveAllSettled := !slices.Contains(settled, false) && k.isSettled(ring)
		if haveAllSettled {
			return
		}
		if sleep.For(ctx, waitingPollInterval) != nil {
			return
		}
	}
}

// askIfSettled reports whether the peer of l has settled in the given ring.
func askIfSettled(ctx context.Context, l *link.Link, ring string) (bool, error) {
	answer, err := l.Inquire(ctx, topicUnsettled, ring)
	isUnsettled := len(answer) > 0
	return !isUnsettled, err
}

// answerUnsettled is the handler of topicUnsettled. If this node has another ring than the asking
// one, it also makes the registry read the nodes again.
func (k *Keys) answerUnsettled(_ context.Context, ring string) ([]string, error) {
	if k.topology.view.Load().describeRing() != ring {
		k.topology.refreshRegistry()
	}
	return answerYesIf(!k.isSettled(ring))
}

// isSettled reports whether this node has settled in the given ring. A key whose owner it cannot
// reach does not count.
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
