package cluster

import (
	"context"
	"slices"
	"time"

	"gopush/internal/cluster/link"
)

// The methods in this file keep the links in step with the nodes that the registry reports.

// dialPeers tells the links to dial the other gopush nodes among knownNodes. If a name occurs
// twice, the first entry provides the addresses.
func (t *topology) dialPeers() {
	var peers []link.Peer
	for _, n := range t.knownNodes() {
		isDuplicate := slices.ContainsFunc(peers, func(p link.Peer) bool { return p.Name == n.Name })
		if !n.Self && !n.Legacy && !isDuplicate {
			peers = append(peers, link.Peer{Name: n.Name, Addrs: n.Admin})
		}
	}
	t.links.SetPeers(peers)
}

// knownNodes returns the nodes in the registry, in the view and in a static list, and then those
// that are still linked, because a node that has left may still have clients.
func (t *topology) knownNodes() []Node {
	nodes := slices.Concat(t.registeredNodes(), t.view.Load().peers, t.list.nodes())
	for _, l := range t.links.All() {
		if h, _ := l.Hello(); l.Up() && h.Name != t.name {
			nodes = append(nodes, Node{Name: h.Name, Admin: h.Admin})
		}
	}
	return nodes
}

// forgetIfDeparted stops dialling the named node, whose link is down, if that node is no longer
// registered. It does nothing while the view is being updated; that update or a later call then
// stops the dialling.
func (t *topology) forgetIfDeparted(name string) {
	if !t.mu.TryLock() {
		return
	}
	defer t.mu.Unlock()
	if t.view.Load().links[name] == nil {
		t.dialPeers()
	}
}

// newLinkTimeout is how long to wait for the link to a new node. The previous view stays in use
// meanwhile, so that no push fails because its new owner is not linked yet.
const newLinkTimeout = time.Second

// refusalPollInterval is how often awaitNewLinks checks whether a new node has refused the link.
const refusalPollInterval = newLinkTimeout / 50

// awaitNewLinks waits up to newLinkTimeout for the links to those of the given nodes that are not
// in the view yet.
func (t *topology) awaitNewLinks(ctx context.Context, nodes []Node) {
	ctx, cancel := context.WithTimeout(ctx, newLinkTimeout)
	defer cancel()
	before := t.view.Load()
	isAwaited := func(n Node) bool {
		_, isKnown := findNode(before.peers, n.Name)
		return !isKnown && t.isDialling(n)
	}
	for ctx.Err() == nil && slices.ContainsFunc(nodes, isAwaited) {
		select {
		case <-t.linkUp:
		case <-time.After(refusalPollInterval):
		case <-ctx.Done():
		}
	}
}

// isDialling reports whether the link to n is not up yet, but may still come up.
//
// A refused link is not waited for, because this node cannot register while it waits. If it
// registered late, nodes that start at the same time would decide who is admitted without seeing
// it.
func (t *topology) isDialling(n Node) bool {
	l := t.links.To(n.Name)
	if n.Self || n.Legacy || l == nil {
		return false
	}
	refusal, _ := l.Refused()
	return !l.Up() && refusal == nil
}

// closeSilentLinks closes the silent links to the nodes that are not among the given ones. The
// pushes on such a link must return before their keys move, or later pushes would overtake them.
func (t *topology) closeSilentLinks(ctx context.Context, nodes []Node) {
	if len(nodes) == 0 {
		return // No keys move, because updateView ignores an empty list.
	}
	ctx, cancel := context.WithTimeout(ctx, t.beat)
	defer cancel()
	for name, l := range t.view.Load().links {
		if _, stays := findNode(nodes, name); !stays {
			l.CloseIfSilent(ctx)
		}
	}
}
