package cluster

import (
	"context"
	"slices"
	"time"

	"gopush/internal/cluster/link"
)

// run keeps the view up to date until ctx ends.
func (t *topology) run(ctx context.Context) {
	t.dialPeers()
	t.registry.Run(ctx, func(nodes []Node) { t.handleRegistryReport(ctx, nodes) })
}

// handleRegistryReport updates the view with the nodes that the registry reports. It first dials the
// new nodes, and waits for their links. Calls do not overlap.
func (t *topology) handleRegistryReport(ctx context.Context, nodes []Node) {
	done := make(chan struct{})
	defer close(done)
	t.mu.Lock()
	t.reportDone = done
	if t.registered.Swap(&nodes) == nil {
		close(t.firstReport)
	}
	t.dialPeers()
	t.mu.Unlock()

	t.closeSilentLinks(ctx, nodes)
	t.awaitNewLinks(ctx, nodes)

	t.mu.Lock()
	defer t.mu.Unlock()
	t.reportDone = nil
	t.updateView()
}

// closeSilentLinks closes the silent links to the nodes that are not among the given ones. The
// pushes on such a link must return before their keys move, or later pushes would overtake them. An
// empty list closes nothing, because updateView ignores it.
func (t *topology) closeSilentLinks(ctx context.Context, nodes []Node) {
	ctx, cancel := context.WithTimeout(ctx, t.beat)
	defer cancel()
	for name, l := range t.view.Load().links {
		if _, stays := findNode(nodes, name); !stays && len(nodes) > 0 {
			l.CloseIfSilent(ctx)
		}
	}
}

// setCrashed sets the sorted names of the nodes that own no keys although they are registered.
func (t *topology) setCrashed(names []string) {
	if slices.Equal(names, t.view.Load().crashed) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.view.Load()
	t.replaceView(newView(v.nodes, v.peers, names, t.links))
}

// applyAdmission updates the ring after this node has been admitted to the cluster, or has left it.
// An admitted node is added only if the registry has reported it.
func (t *topology) applyAdmission(ctx context.Context) {
	t.mu.Lock()
	done := t.reportDone // nil unless handleRegistryReport is waiting for links
	if done == nil && len(t.registeredNodes()) > 0 {
		t.updateView()
	}
	t.mu.Unlock()
	if done != nil { // The report in progress will update the ring.
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// removeSelfFromRing removes this node from the ring, even if no other node is known to own keys.
func (t *topology) removeSelfFromRing() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if v := t.view.Load(); v.self != "" {
		t.replaceView(newView(withoutSelf(v.nodes), withoutSelf(v.peers), v.crashed, t.links))
	}
}

// updateView replaces the view with one that contains the registered nodes. This node is left out
// until it is admitted to the cluster. An empty list is ignored, and the previous view stays. The
// caller must hold t.mu.
func (t *topology) updateView() {
	nodes, joined := t.registeredNodes(), t.admitted.Load()
	if !joined {
		nodes = withoutSelf(nodes)
	}
	if len(nodes) == 0 {
		// Warn only if this node has joined. Otherwise an empty list is normal, because this node
		// was the last to leave or is the first to start.
		if joined {
			t.log.Warn("the registry lists no nodes; keeping the last known list", "nodes", nodeNames(t.Nodes()))
		}
		return
	}
	peers := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Legacy })
	// The list may contain only comet processes of gopush-cluster, for example after this node has
	// left as the last gopush node. Keep the previous owners of the keys then, because processes of
	// gopush-cluster that have not noticed the change still send messages for this node to store.
	if len(peers) == 0 {
		peers = t.view.Load().peers
	}
	t.replaceView(newView(nodes, peers, t.view.Load().crashed, t.links))
}

// replaceView installs v as the view, and calls t.onChange if keys have moved. The caller must hold
// t.mu.
func (t *topology) replaceView(v *view) {
	before := t.view.Load()
	t.logChange(before, v)
	// No key has a new owner, but the addresses of nodes may have changed.
	if v.hasSameRings(before) {
		t.view.Store(v)
		t.dialPeers()
		return
	}
	t.stats.RingChanges.Add(1)
	t.view.Store(v)
	if v.self != "" && !t.hasOwned {
		t.hasOwned = true
		close(t.firstOwned)
	}
	t.dialPeers()
	t.onChange()
}

// logChange logs how the nodes differ between two views. It separately logs whether this process
// has started or stopped owning keys, because the list of nodes stays the same when a process takes
// over from another one with the same name.
func (t *topology) logChange(before, v *view) {
	if !slices.Equal(ringNodes(v.nodes), ringNodes(before.nodes)) {
		t.log.Info("the nodes of the cluster changed", "now", nodeNames(v.nodes), "before", nodeNames(before.nodes))
	}
	switch {
	case v.self != "" && before.self == "":
		t.log.Info("this process owns keys now", "node", v.self)
	case v.self == "" && before.self != "":
		t.log.Info("this process owns no keys any more", "node", before.self)
	}
}

// dialPeers tells the links which nodes to dial: the gopush nodes in the registry, in the view and
// in a static list, and former peers that still run, except this node. If a name occurs twice, the
// first entry provides the addresses.
func (t *topology) dialPeers() {
	nodes := slices.Concat(t.registeredNodes(), t.view.Load().peers, t.list.nodes())
	for _, l := range t.links.All() {
		if h, _ := l.Hello(); l.Up() && h.Name != t.name {
			nodes = append(nodes, Node{Name: h.Name, Admin: h.Admin})
		}
	}
	var peers []link.Peer
	for _, n := range nodes {
		known := slices.ContainsFunc(peers, func(p link.Peer) bool { return p.Name == n.Name })
		if !n.Self && !n.Legacy && !known {
			peers = append(peers, link.Peer{Name: n.Name, Addrs: n.Admin})
		}
	}
	t.links.SetPeers(peers)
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

// refusalPollInterval is how often awaitNewLinks checks whether a new node has refused this
// node's link, in which case it stops waiting for that link. The wait must end early because this
// node cannot register while awaitNewLinks runs. If this node registered late, nodes that start at
// the same time would not see it before they decide who is admitted.
const refusalPollInterval = newLinkTimeout / 50

// awaitNewLinks waits up to newLinkTimeout for the links to those of the given nodes that are not in
// the view yet.
func (t *topology) awaitNewLinks(ctx context.Context, nodes []Node) {
	ctx, cancel := context.WithTimeout(ctx, newLinkTimeout)
	defer cancel()
	before := t.view.Load()
	isMissing := func(n Node) bool {
		_, known := findNode(before.peers, n.Name)
		l := t.links.To(n.Name)
		if known || n.Self || n.Legacy || l == nil {
			return false
		}
		refused, _ := l.Refused()
		return !l.Up() && refused == nil
	}
	for ctx.Err() == nil && slices.ContainsFunc(nodes, isMissing) {
		select {
		case <-t.linkUp:
		case <-time.After(refusalPollInterval):
		case <-ctx.Done():
		}
	}
}
