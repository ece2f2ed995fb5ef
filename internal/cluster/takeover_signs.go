package cluster

import (
	"context"
	"slices"
	"time"

	"gopush/internal/cluster/link"
)

// A takeover moves the keys of a crashed node before the registry has noticed the crash. A network
// fault can look like a crash, so three checks must pass:
//
//  1. The peer's process seems to have ended: its connection was closed and new ones are refused,
//     or another process answers at its address (suspects).
//  2. The fault is not likely to be this node's own (mayBeIsolated). If no link is left, the store
//     decides: each running process keeps writing its lease there, which takeovers.processes sees.
//  3. All linked nodes find the same (othersAgree).

// topicEnded is the inquiry whether the node that the query names has crashed. The answer is empty
// unless the asked node agrees.
const topicEnded = "ended"

// evidenceBeats is the time within which a running process is seen to write to the store.
const evidenceBeats = 3

// findCrash reports whether the peer of l has newly crashed, and returns the instance of its
// process.
func (o *takeovers) findCrash(ctx context.Context, l *link.Link) (instance string, hasCrashed bool) {
	instance, isSuspected := o.suspects(l)
	if !isSuspected || o.mayBeIsolated(l, instance) {
		return "", false
	}
	return instance, o.othersAgree(ctx, l.Name())
}

// suspects reports whether this node finds that the peer of l has newly crashed, and may act on
// that. It also returns the instance of the peer's process.
func (o *takeovers) suspects(l *link.Link) (instance string, ok bool) {
	instance, hasEnded := l.Ended()
	if !hasEnded {
		return "", false
	}
	// A process whose keys were taken over once is not suspected again.
	if o.lastFrom(l.Name()).instance == instance {
		return "", false
	}
	// Only the registry may move keys while this node is cut off, or next to comet processes.
	if o.isCutOff() || o.topology.view.Load().hasComets() {
		return "", false
	}

	stillDials := slices.ContainsFunc(o.links.AcceptedHellos(), func(h link.Hello) bool { return h.Instance == instance })
	return instance, !stillDials
}

// mayBeIsolated reports whether this node, and not the peer of l, may be the one that has failed.
// The argument "instance" is the peer's process.
func (o *takeovers) mayBeIsolated(l *link.Link, instance string) bool {
	// A node that is still linked can contradict this one; see othersAgree.
	if o.topology.countLinksUp() > 0 {
		return false
	}
	// If only one other node owned keys, its crash explains why no link is left. If there were
	// several, all of them would have had to crash.
	v := o.topology.view.Load()
	if otherOwners := len(v.links) - len(v.crashed); otherOwners <= 1 {
		return false
	}

	// The store clears the doubt if the peer has written nothing since the link broke.
	down := l.DownFor()
	if isTooEarlyToTell := down < evidenceBeats*o.beat; isTooEarlyToTell {
		return true
	}
	brokeAt := time.Now().Add(-down)
	return hasInstance(o.writersSince(brokeAt), instance)
}

// writersSince returns the other processes that are known to have written to the store after t.
func (o *takeovers) writersSince(t time.Time) []Process {
	if o.processes == nil {
		return nil
	}
	return o.processes.ActiveSince(t)
}

func (o *takeovers) isCutOff() bool { return o.processes != nil && o.processes.Err() != nil }

// othersAgree reports whether all linked nodes of the ring find that the named node has crashed.
func (o *takeovers) othersAgree(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, o.beat/2)
	defer cancel()
	answers, err := askAll(o.topology.view.Load(), func(l *link.Link) (agrees bool, err error) {
		if l.Name() == name { // A new process may already answer under this name.
			return true, nil
		}
		answer, err := l.Inquire(ctx, topicEnded, name)
		return len(answer) > 0, err
	})
	return err == nil && !slices.Contains(answers, false)
}

// answerEnded is the handler of topicEnded.
func (o *takeovers) answerEnded(_ context.Context, name string) ([]string, error) {
	l := o.topology.view.Load().links[name]
	hasNoKeysHere := l == nil || o.lastFrom(name).isActive // It is unregistered or taken over.
	if hasNoKeysHere {
		return answerYesIf(true)
	}
	_, isSuspected := o.suspects(l)
	return answerYesIf(isSuspected)
}
