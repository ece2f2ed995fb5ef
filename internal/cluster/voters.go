package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"gopush/internal/cluster/link"
)

// Before a node joins, it collects a vote for each other node. Most votes follow from the state of
// the link to that node:
//
//	The link                                     Vote
//	is up, and the peer can dial this node       voteAccept
//	works in one direction only                  voteNoInboundRoute or voteNoOutboundRoute
//	is refused, as when secrets differ           voteRefuse
//	is down, and nothing listens at the address  voteAbsent
//	brings no answer for any other reason        voteSilent
//
// A vote also says whether its node has joined, and so owns keys. While such a node runs, the
// others have no say (checkMayJoin). A node is excluded if nodes that own keys refuse it.

// voters finds out whether the other nodes accept this one.
type voters struct {
	*localNode
	topology  *topology
	exclusion exclusion
}

// An electorate says whose votes a joining node collects.
type electorate uint8

const (
	// runningCluster is asked while this node is not in the registry yet, so all the others have
	// registered before it. The votes of nodes that say that they own no keys are omitted.
	runningCluster electorate = iota
	// allNodes includes the nodes that are starting at the same time as this one.
	allNodes
)

// collect asks the other nodes concurrently whether they accept this one.
func (vs *voters) collect(ctx context.Context, asked electorate) []vote {
	ctx, cancel := context.WithTimeout(ctx, silentBeats*vs.beat)
	defer cancel()

	others := vs.otherNodes()
	votes := make([]vote, len(others))
	var wg sync.WaitGroup
	for i, n := range others {
		wg.Go(func() { votes[i] = vs.requestVote(ctx, n.Name, asked) })
	}
	wg.Wait()

	if asked == runningCluster {
		return slices.DeleteFunc(votes, func(o vote) bool { return o.hasAnswered() && !o.joined })
	}
	return votes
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

// requestVote returns the vote of the named node. Only a linked node can be asked. For any other,
// the reason why the link is down counts as its vote.
func (vs *voters) requestVote(ctx context.Context, name string, asked electorate) vote {
	l := vs.links.To(name)
	if l == nil {
		return vote{name: name, status: voteSilent}
	}
	if l.Up() {
		return askLinkedNode(ctx, l)
	}

	// Expired certificates must not keep nodes from starting together. Towards a running cluster
	// they count as a refusal, because this node would only take keys away from it.
	if l.Expired() && asked == allNodes {
		return vote{name: name, status: voteAbsent}
	}
	if reason, joined := l.Refused(); reason != nil {
		return vs.weighRefusal(l, refusingVote(name, joined, reason), asked)
	}
	return vs.voteOfUnreached(l)
}

// weighRefusal returns the vote that the refusal of the peer of l counts as.
func (vs *voters) weighRefusal(l *link.Link, refusal vote, asked electorate) vote {
	// An excluded node must not keep out an owner that is back from a restart. So its refusal
	// counts only against a node that is excluded too; see exclusion.
	if l.RefusedByExcludedNode() && !vs.exclusion.isActive() {
		return vote{name: refusal.name, status: voteAbsent}
	}
	// If a certificate is not trusted, the peer cannot say whether it owns keys. Assume that it
	// does if it has registered before this node.
	if l.Untrusted() && asked == runningCluster {
		refusal.joined = true
	}
	return refusal
}

// voteOfUnreached returns the vote of the peer of l, to which this node cannot connect.
func (vs *voters) voteOfUnreached(l *link.Link) vote {
	name := l.Name()
	if l.Absent() { // Nothing listens at its address.
		return vote{name: name, status: voteAbsent}
	}
	if vs.links.HasLinkFrom(name) { // It runs, because it has connected to this node.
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
