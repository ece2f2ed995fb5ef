package cluster

import (
	"context"
	"slices"
)

// The view is an immutable snapshot of who owns which key, and each change replaces it. Its "nodes"
// are all that are registered, and its "peers" those that run gopush and can thus own keys. Its
// "self" is this node's name while it is in the ring, and otherwise "".
//
// A report of the registry moves keys only after two waits, during which t.mu is not held. Pushes
// on a silent link to a removed node must return first, or later ones would overtake them. And the
// links to new nodes get time to come up, so that pushes can be forwarded to them.

// run keeps the view up to date until ctx ends.
func (t *topology) run(ctx context.Context) {
	t.dialPeers()
	t.registry.Run(ctx, func(nodes []Node) { t.handleRegistryReport(ctx, nodes) })
}

// handleRegistryReport updates the view with the nodes that the registry reports. The previous view
// stays in use until the links are ready for the new one. Calls do not overlap.
func (t *topology) handleRegistryReport(ctx context.Context, nodes []Node) {
	t.beginReport(nodes)
	t.closeSilentLinks(ctx, nodes)
	t.awaitNewLinks(ctx, nodes)
	t.finishReport()
}

// beginReport records the registered nodes, and dials the new ones.
func (t *topology) beginReport(nodes []Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reportDone = make(chan struct{})
	if before := t.registered.Swap(&nodes); before == nil {
		close(t.firstReport)
	}
	t.dialPeers()
}

// finishReport puts the registered nodes into the view.
func (t *topology) finishReport() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.updateView()
	close(t.reportDone)
	t.reportDone = nil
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
	if reportDone := t.reportDone; reportDone != nil {
		// A report is in progress. It updates the ring when its links are ready.
		t.mu.Unlock()
		select {
		case <-reportDone:
		case <-ctx.Done():
		}
		return
	}

	defer t.mu.Unlock()
	if len(t.registeredNodes()) > 0 {
		t.updateView()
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
	if v.hasSameRings(before) {
		t.view.Store(v)
		t.dialPeers() // The addresses of nodes may have changed.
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
