package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/cluster/link"
)

// voters finds out whether the other nodes accept this one.
type voters struct {
	*localNode
	topology *topology
	// lastRefusal is when this node's exclusion began or was last prolonged; see updateLastRefusal.
	// It is nil unless the node is excluded, and is reset when the node starts to own keys.
	lastRefusal atomic.Pointer[time.Time]
}

// collect asks all other nodes whether they accept this one. If onlyJoined is set, it omits
// nodes that are known to own no keys.
func (vs *voters) collect(ctx context.Context, onlyJoined bool) (all []vote) {
	ctx, cancel := context.WithTimeout(ctx, silentBeats*vs.beat)
	defer cancel()
	others := vs.otherNodes()
	all = make([]vote, len(others))
	// onlyJoined is set only before this node registers, and never with a static list. All the other
	// nodes have then registered before this one.
	registeredFirst := onlyJoined
	var wg sync.WaitGroup
	for i, n := range others {
		wg.Go(func() { all[i] = vs.requestVote(ctx, n.Name, registeredFirst) })
	}
	wg.Wait()
	if onlyJoined {
		all = slices.DeleteFunc(all, func(o vote) bool { return o.hasAnswered() && !o.joined })
	}
	return all
}

// otherNodes returns the registered or statically listed gopush nodes whose name differs from this
// node's.
func (vs *voters) otherNodes() (others []Node) {
	for _, n := range slices.Concat(vs.topology.registeredNodes(), vs.topology.list.nodes()) {
		_, isDuplicate := findNode(others, n.Name)
		hasOwnName := n.Self || n.Name == vs.name
		if !isDuplicate && !hasOwnName && !n.Legacy {
			others = append(others, n)
		}
	}
	return others
}

// requestVote asks the named node whether it accepts this node. The argument registeredFirst is true
// if the named node is in the registry and this node is not yet. If an untrusted certificate
// prevents the link, the named node cannot say whether it owns keys. It is then assumed to own keys
// if it has registered first.
func (vs *voters) requestVote(ctx context.Context, name string, registeredFirst bool) vote {
	l := vs.links.To(name)
	if l == nil {
		return vote{name: name, status: voteSilent}
	}
	if l.Up() {
		return askLinkedNode(ctx, l)
	}

	// If expired certificates prevent the link, the other node normally counts as absent, so that
	// this node can start without it. That does not apply to a node that has registered first: it is
	// serving, and this node would only take keys away from it.
	if l.Expired() && !registeredFirst {
		return vote{name: name, status: voteAbsent}
	}

	if reason, joined := l.Refused(); reason != nil {
		// The refusing node is itself kept out of the cluster, and is waiting in case the nodes that
		// refused it are only restarting. This node may be one of them, back from its restart. Ignore
		// the refusal, or the node that was kept out would take over.
		if l.RefusedByExcludedNode() && !vs.isExcluded() {
			return vote{name: name, status: voteAbsent}
		}
		isAssumedOwner := registeredFirst && l.Untrusted()
		return refusingVote(name, joined || isAssumedOwner, reason)
	}

	if l.Absent() {
		return vote{name: name, status: voteAbsent}
	}
	if vs.links.HasLinkFrom(name) {
		joined := slices.ContainsFunc(vs.links.AcceptedHellos(), func(h link.Hello) bool { return h.Name == name && h.Joined })
		return vote{name: name, joined: joined, status: voteNoOutboundRoute, reason: fmt.Errorf("node %s: %w", name, l.Err())}
	}
	return vote{name: name, status: voteSilent}
}

// askLinkedNode returns the vote of the peer of l, which depends on whether it can dial this node.
func askLinkedNode(ctx context.Context, l *link.Link) vote {
	h, _ := l.Hello()
	o := vote{name: l.Name(), joined: h.Joined, status: voteAccept}

	reachError, err := l.AskReachable(ctx)
	switch {
	case err != nil:
		o.status, o.reason = voteSilent, err
	case reachError != "":
		o.status, o.reason = voteNoInboundRoute, fmt.Errorf("node %s: %s: see advertise_admin", o.name, reachError)
	}
	return o
}

func refusingVote(name string, joined bool, reason error) vote {
	return vote{name: name, joined: joined, status: voteRefuse, reason: fmt.Errorf("node %s: %w", name, reason)}
}

// fromLinks returns, for each other node, whether it accepts or refuses this node. It derives
// the result from the state of the links and sends no requests.
func (vs *voters) fromLinks() (all []vote) {
	for _, n := range vs.otherNodes() {
		all = append(all, vs.fromLink(n.Name))
	}
	return all
}

func (vs *voters) fromLink(name string) vote {
	l := vs.links.To(name)
	if l == nil {
		return vote{name: name, status: voteSilent}
	}
	if l.Up() {
		h, _ := l.Hello()
		return vote{name: name, joined: h.Joined, status: voteAccept}
	}
	if reason, joined := l.Refused(); reason != nil {
		return refusingVote(name, joined, reason)
	}
	return vote{name: name, status: voteSilent}
}

// A node is excluded, or kept out, if nodes that own keys refuse it. An excluded node must not take
// over while those nodes restart: it would then own the keys, and would refuse the restarted nodes
// because its settings differ. It therefore waits until they have been gone for exclusionBeats.
// During this wait, other nodes ignore its refusals.

// updateLastRefusal begins, prolongs or ends the exclusion of this node. A refusal by a node without
// keys prolongs it, because that node may be a former owner that is restarting.
//
//	Refused by                          | Not excluded | Excluded
//	a node that owns keys               | begin        | prolong
//	another node that is not excluded   | nothing      | prolong
//	nobody, or only by an excluded node | nothing      | end after exclusionBeats
func (vs *voters) updateLastRefusal() {
	byOwner, byNonExcluded := false, false
	for _, l := range vs.links.All() {
		reason, joined := l.Refused()
		if reason == nil {
			continue
		}
		if joined {
			byOwner = true
		}
		if !l.RefusedByExcludedNode() {
			byNonExcluded = true
		}
	}

	now, last := time.Now(), vs.lastRefusal.Load()
	isExcluded := last != nil
	switch {
	case byOwner:
		vs.lastRefusal.Store(&now)
	case isExcluded && byNonExcluded:
		vs.lastRefusal.Store(&now)
	case isExcluded && now.Sub(*last) >= exclusionBeats*vs.beat:
		vs.lastRefusal.Store(nil)
	}
}

// isExcluded reports whether nodes that own keys refuse this node, or refused it so recently that
// they may only be restarting.
func (vs *voters) isExcluded() bool { return vs.lastRefusal.Load() != nil }
