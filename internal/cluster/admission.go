package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// A node owns keys only after it is admitted to the cluster. It is admitted when it has links with
// the other nodes, has the same common settings as they do, and can be reached by them.
//
//	asks the other nodes <─────────────────────────────────┐
//	  │ the nodes that own keys accept it                  │
//	  v                                                    │
//	registered ── refused ─────────────────────────────────┤
//	  │ nodes that registered at the same time accept it   │
//	  v                                                    │
//	owns keys ─── refused later ───────────────────────────┘
//
// If some nodes already own keys, their acceptance is enough, and the new node owns keys as soon as
// it is registered. A static registry also lists the nodes that own no keys. With a static
// registry, the new node therefore asks all nodes in the first step.

// Timeouts of admission, in beats. A beat is the heartbeat interval of the links, 1 s by default.
const (
	startTogetherBeats = 1 // time for nodes that start together to find each other
	silentBeats        = 3 // a node that does not answer for this long counts as dead
	// isolatedBeats is how long a joining node waits for answers if no node has accepted it and
	// some registered nodes do not answer. It is longer than silentBeats because the registry
	// considers those nodes alive, so the joining node may be the one that is cut off.
	isolatedBeats = 30
	refusedBeats  = 3 // a node gives up its keys after being refused for this long
	// lastOwnerBeats is used instead of refusedBeats by the node that gives up its keys last when
	// all nodes refuse each other (see givesUpLast). The longer wait lets the other nodes give up
	// their keys first, so that this node may be able to keep serving.
	lastOwnerBeats = 6
	// takeoverBeats is how long a refused node waits after the nodes that refused it have
	// disappeared. Only then may it own keys.
	takeoverBeats = 10
)

// admission is the state of this node's admission to the cluster.
type admission struct {
	updateMu    sync.Mutex    // held while the list of nodes is passed to Cluster.updateView
	firstReport chan struct{} // closed when the registry first reports the nodes

	mu         sync.Mutex // guards the fields below
	registered []Node     // the registry's last report; nil before the first
	// notAdmitted is the reason why this node may not own keys. It is nil if the node is admitted
	// or still waits for a decision.
	notAdmitted error
	reachErrors map[string]string // the last error in reaching each node, by node name
	// lastRefusal is the last time that a node that owns keys refused this node. It is reset to zero
	// when this node starts to own keys, or after takeoverBeats without a refusal.
	lastRefusal time.Time
}

// handleRegistryReport updates the view with the nodes that the registry reports. This node is left
// out of the view until it is admitted to the cluster.
func (c *Cluster) handleRegistryReport(ctx context.Context, nodes []Node) {
	c.admission.updateMu.Lock()
	defer c.admission.updateMu.Unlock()
	c.admission.mu.Lock()
	first := c.admission.registered == nil
	c.admission.registered = append([]Node{}, nodes...)
	c.admission.mu.Unlock()
	if first {
		close(c.admission.firstReport)
	}
	c.rebuildViewLocked(ctx)
}

// rebuildView rebuilds the view from the nodes that the registry reported last. It is called when
// this node is admitted to the cluster, to add this node to the ring.
func (c *Cluster) rebuildView(ctx context.Context) {
	c.admission.updateMu.Lock()
	defer c.admission.updateMu.Unlock()
	if len(c.registeredNodes()) > 0 { // The list is empty until the registry reports a node.
		c.rebuildViewLocked(ctx)
	}
}

// rebuildViewLocked updates the view with the nodes that the registry reported last. The caller
// must hold admission.updateMu.
func (c *Cluster) rebuildViewLocked(ctx context.Context) {
	nodes := c.registeredNodes()
	if !c.joined.Load() {
		nodes = slices.DeleteFunc(nodes, func(n Node) bool { return n.Self })
	}
	c.updateView(ctx, nodes)
}

func (c *Cluster) registeredNodes() []Node {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	return slices.Clone(c.admission.registered)
}

// AdmissionError returns the reason why other nodes keep this node out of the cluster, or nil if
// they do not. A node that is kept out owns no keys.
func (c *Cluster) AdmissionError() error {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	return c.admission.notAdmitted
}

// setAdmissionError records the reason why this node may not own keys; nil means that it may. A new
// reason is logged. There are three kinds of reason: nil, ErrNotReached, and a refusal.
// Config.OnAdmissionChange is called when the kind changes.
func (c *Cluster) setAdmissionError(ctx context.Context, reason error) {
	c.admission.mu.Lock()
	before := c.admission.notAdmitted
	c.admission.notAdmitted = reason
	c.admission.mu.Unlock()
	if isRefused(reason) {
		c.refusal.Store(&reason)
	} else {
		c.refusal.Store(nil)
	}
	if reason != nil && (before == nil || before.Error() != reason.Error()) {
		attrs := []any{"err", reason}
		if !errors.Is(reason, ErrNotReached) {
			attrs = append(attrs, "fix", "correct what differs; if the other nodes are wrong, stop them: this node takes over 10 s later")
		}
		c.cfg.Log.Error("this node owns no keys: the cluster does not admit it", attrs...)
	}
	sameKind := (reason == nil) == (before == nil) && errors.Is(reason, ErrNotReached) == errors.Is(before, ErrNotReached)
	if !sameKind && c.cfg.OnAdmissionChange != nil {
		c.cfg.OnAdmissionChange(ctx, reason)
	}
}

// clearAdmissionError clears the reason why this node may not own keys. It is called when the node
// leaves.
func (c *Cluster) clearAdmissionError() {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	c.admission.notAdmitted = nil
}

// Join registers this node as an owner of keys, and returns when other nodes can see that. It waits
// until the other nodes admit it or ctx ends.
func (c *Cluster) Join(ctx context.Context) error {
	c.checkNameConflict(ctx)
	select {
	case <-c.admission.firstReport:
	case <-ctx.Done():
		return fmt.Errorf("join the cluster: %w", withCause(ctx.Err(), c.Healthy()))
	}
	_, isStatic := c.cfg.Registry.(StaticRegistry)
	for {
		if err := c.awaitAdmission(ctx, !isStatic); err != nil {
			return err
		}
		admitted := isStatic || c.isAcceptedByOwner()
		// Accept forwarded pushes before registering, because other nodes forward pushes to this
		// node as soon as it is registered.
		if admitted {
			c.rejectsForwarded.Store(false)
			c.joined.Store(true)
		}
		if err := c.cfg.Registry.Join(ctx); err != nil {
			c.rejectsForwarded.Store(true)
			c.joined.Store(false)
			return fmt.Errorf("join the cluster: %w", err)
		}
		if admitted || c.confirmAdmission(ctx) {
			break
		}
		if err := c.cfg.Registry.Leave(ctx); err != nil {
			return fmt.Errorf("join the cluster: %w", err)
		}
		// Other nodes that registered at the same time were admitted instead of this node. Wait
		// until they own keys before asking again. Passing an hour makes backOff sleep for its
		// maximum, one heartbeat interval.
		if err := c.backOff(ctx, time.Hour); err != nil {
			return fmt.Errorf("join the cluster: %w", err)
		}
	}
	c.rejectsForwarded.Store(false)
	c.joined.Store(true)
	c.clearLastRefusal()
	c.setAdmissionError(ctx, nil)
	c.rebuildView(ctx)
	c.links.Announce()
	return nil
}

func withCause(err, reason error) error {
	if reason != nil {
		return fmt.Errorf("%w: %w", err, reason)
	}
	return err
}

// awaitAdmission waits until the other nodes admit this one, and returns an error if ctx ends
// first. If onlyJoined is set, it asks only nodes that own keys, and does not wait for nodes that
// are starting at the same time.
func (c *Cluster) awaitAdmission(ctx context.Context, onlyJoined bool) error {
	for started := time.Now(); ; {
		reason, decided := c.checkAdmission(ctx, time.Since(started), onlyJoined)
		if decided && reason == nil {
			return nil
		}
		if decided {
			c.setAdmissionError(ctx, reason)
		}
		if err := c.backOff(ctx, time.Since(started)); err != nil {
			return fmt.Errorf("join the cluster: %w", withCause(err, reason))
		}
	}
}

// isAcceptedByOwner reports whether this node has a link to a node that owns keys. Such a link
// means that the running cluster has admitted this node, so Join can skip confirmAdmission.
func (c *Cluster) isAcceptedByOwner() bool {
	return slices.ContainsFunc(c.votesFromLinks(), func(o vote) bool { return o.joined && o.status == voteAccept })
}

// confirmAdmission reports whether the nodes that registered at the same time as this one admit it.
// It must be called after this node has registered, because nodes that start together find each
// other only through the registry.
func (c *Cluster) confirmAdmission(ctx context.Context) bool {
	for started := time.Now(); ctx.Err() == nil; {
		if reason, decided := c.checkAdmission(ctx, time.Since(started), false); decided {
			if reason != nil {
				c.setAdmissionError(ctx, reason)
			}
			return reason == nil
		}
		if c.backOff(ctx, time.Since(started)) != nil {
			break
		}
	}
	return false
}

// backOff sleeps before the other nodes are asked again to admit this node. The delay grows with
// the time that this node has already waited for admission, up to one heartbeat interval.
func (c *Cluster) backOff(ctx context.Context, waited time.Duration) error {
	timer := time.NewTimer(min(c.heartbeatInterval(), c.heartbeatInterval()/20+waited/4))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (c *Cluster) heartbeatInterval() time.Duration {
	if c.cfg.Links.Beat == 0 {
		return time.Second
	}
	return c.cfg.Links.Beat
}

// checkAdmission asks the other nodes whether they admit this node. It returns nil if they do, and
// otherwise the reason why not. The result "decided" is false if the caller should ask again before
// acting on the outcome, for example because some nodes have not answered yet. The argument
// "waited" is how long the caller has been asking.
func (c *Cluster) checkAdmission(ctx context.Context, waited time.Duration, onlyJoined bool) (reason error, decided bool) {
	if r, ok := c.cfg.Registry.(StoreRegistry); ok {
		if reason = r.CheckAddresses(); reason != nil {
			return reason, true
		}
	}
	others := c.collectVotes(ctx, onlyJoined)
	c.updateLastRefusal()
	beats := int(waited / c.heartbeatInterval())
	if reason = decideAdmission(c.cfg.Self().Name, false, others); reason != nil {
		return reason, beats >= startTogetherBeats || slices.ContainsFunc(others, func(o vote) bool { return o.joined && o.status == voteRefuse })
	}
	if reason, decided = c.checkStaticList(others, beats); reason != nil || !decided {
		return reason, decided
	}
	isAccepted := slices.ContainsFunc(others, func(o vote) bool { return o.joined && o.status == voteAccept })
	return nil, c.hasEnoughVotes(others, beats, onlyJoined) && (isAccepted || !c.isExcluded())
}

// hasEnoughVotes reports whether this node can stop waiting for more nodes to say whether they
// admit it. It has already waited for the given number of heartbeat intervals.
func (c *Cluster) hasEnoughVotes(others []vote, beats int, onlyJoined bool) bool {
	count, owners := map[voteStatus]int{}, 0
	for _, o := range others {
		count[o.status]++
		if o.status == voteAccept && o.joined {
			owners++
		}
	}
	_, isStatic := c.cfg.Registry.(StaticRegistry)
	switch {
	case count[voteSilent] > 0 && count[voteAccept] == 0 && !isStatic:
		return beats >= isolatedBeats
	case count[voteSilent] > count[voteAccept]:
		return beats >= silentBeats
	case count[voteSilent] > 0:
		return beats >= startTogetherBeats
	case onlyJoined || owners > 0:
		return true
	case isStatic && len(others) > 0 && count[voteAbsent] == 0:
		return true // every node in the list is running
	}
	return beats >= startTogetherBeats
}

// collectVotes asks all other nodes whether they accept this one. If onlyJoined is set, it omits
// nodes that are known to own no keys.
func (c *Cluster) collectVotes(ctx context.Context, onlyJoined bool) (all []vote) {
	ctx, cancel := context.WithTimeout(ctx, silentBeats*c.heartbeatInterval())
	defer cancel()
	others := c.otherNodes()
	all = make([]vote, len(others))
	var wg sync.WaitGroup
	for i, n := range others {
		wg.Go(func() { all[i] = c.requestVote(ctx, n.Name, onlyJoined) })
	}
	wg.Wait()
	if onlyJoined {
		all = slices.DeleteFunc(all, func(o vote) bool { return !o.joined && o.status != voteSilent && o.status != voteAbsent })
	}
	return all
}

// otherNodes returns the registered or statically listed gopush nodes whose name differs from this
// node's.
func (c *Cluster) otherNodes() (others []Node) {
	all := c.registeredNodes()
	if p, ok := c.cfg.Registry.(StaticRegistry); ok {
		all = append(all, p.ListedNodes()...)
	}
	self := c.cfg.Self().Name
	for _, n := range all {
		known := slices.ContainsFunc(others, func(o Node) bool { return o.Name == n.Name })
		if !n.Self && !n.Legacy && n.Name != self && !known {
			others = append(others, n)
		}
	}
	return others
}

// requestVote asks the named node whether it accepts this node. The argument "registered" is true
// if the named node is in the registry. If an untrusted certificate prevents the link, the named
// node cannot say whether it owns keys. It is then assumed to own keys if it is registered.
func (c *Cluster) requestVote(ctx context.Context, name string, registered bool) vote {
	o := vote{name: name}
	l := c.links.To(name)
	if l == nil {
		return o
	}
	if l.Up() {
		h, _ := l.Hello()
		o.joined, o.previousVersion, o.status = h.Joined, h.Auth == "", voteAccept
		reachError, _, err := l.AskReachable(ctx)
		switch {
		case err != nil:
			o.status, o.reason = voteSilent, err
		case reachError != "":
			o.status, o.reason = voteNoInboundRoute, fmt.Errorf("node %s: %s: see advertise_admin", name, reachError)
		}
		return o
	}
	// If expired certificates prevent the link, the other node normally counts as absent, so that
	// this node can start without it. That does not apply to a registered node: it is serving, and
	// this node would only take keys away from it.
	if l.Expired() && !registered {
		o.status = voteAbsent
		return o
	}
	if reason, joined := l.Refused(); reason != nil {
		if l.RefusedByExcludedNode() && !c.isExcluded() {
			// The refusing node is itself kept out of the cluster, and is waiting in case the nodes
			// that refused it are only restarting. This node may be one of them, back from its
			// restart. Ignore the refusal, or the node that was kept out would take over.
			o.status = voteAbsent
			return o
		}
		o.status, o.reason = voteRefuse, fmt.Errorf("node %s: %w", name, reason)
		o.joined = joined || registered && l.Untrusted()
		return o
	}
	switch {
	case l.Absent():
		o.status = voteAbsent
	case c.links.HasLinkFrom(name):
		o.status, o.reason = voteNoOutboundRoute, fmt.Errorf("node %s: %w", name, l.Err())
	}
	return o
}

// MonitorAdmission monitors this node's admission, and returns nil when ctx ends. If most nodes
// that own keys refuse this node for several heartbeat intervals, it gives up this node's keys and
// returns the reason. Refusals do not count while the registry is unreachable, because no other
// node could take over the keys.
func (c *Cluster) MonitorAdmission(ctx context.Context) error {
	tick := time.NewTicker(c.heartbeatInterval())
	defer tick.Stop()
	for refused, unlisted := 0, 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		others := c.votesFromLinks()
		reason := decideAdmission(c.cfg.Self().Name, true, others)
		if refused++; reason == nil || c.cfg.Registry.Healthy() != nil {
			refused = 0
		}
		conflict := c.checkUnlistedOwners()
		if unlisted++; conflict == nil {
			unlisted = 0
		}
		// For several heartbeat intervals, a node that is not in this node's static list has also
		// owned keys. That node has had enough time to give up its keys and has not done so. To end
		// the conflict, this node gives up its own keys.
		if unlisted > lastOwnerBeats+silentBeats {
			reason = conflict
		} else if refused < refusedBeats || refused < lastOwnerBeats && givesUpLast(c.cfg.Self().Name, reason, others) {
			continue
		}
		c.rejectsForwarded.Store(true)
		c.joined.Store(false)
		leaveCtx, cancel := context.WithTimeout(ctx, silentBeats*c.heartbeatInterval())
		// If Leave fails, the registry entry is removed later, when the registry is reachable
		// again.
		if err := c.cfg.Registry.Leave(leaveCtx); err != nil {
			c.cfg.Log.Warn("not taken out of the registry", "err", err)
		}
		cancel()
		c.links.Leave()
		c.removeSelfFromRing()
		c.setAdmissionError(ctx, reason)
		return reason
	}
}

// votesFromLinks returns, for each other node, whether it accepts or refuses this node. It derives
// the result from the state of the links and sends no requests.
func (c *Cluster) votesFromLinks() (all []vote) {
	for _, n := range c.otherNodes() {
		o := vote{name: n.Name}
		if l := c.links.To(n.Name); l != nil && l.Up() {
			h, _ := l.Hello()
			o.joined, o.previousVersion, o.status = h.Joined, h.Auth == "", voteAccept
		} else if l != nil {
			if reason, joined := l.Refused(); reason != nil {
				o.joined, o.status, o.reason = joined, voteRefuse, fmt.Errorf("node %s: %w", n.Name, reason)
			}
		}
		all = append(all, o)
	}
	return all
}

// notAdmittedError returns the error for requests that other nodes send while this node is not
// admitted.
func (c *Cluster) notAdmittedError() error {
	return fmt.Errorf("%w: node %s is not admitted to the cluster", errNoNodes, c.cfg.Self().Name)
}

// maxReachErrors limits admission.reachErrors. At the limit, the errors are forgotten, and are
// logged again if they recur.
const maxReachErrors = 256

// logReachError logs that this node cannot reach a node that wants to join, unless the error is the
// same as the last time.
func (c *Cluster) logReachError(name string, err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	c.admission.mu.Lock()
	before := c.admission.reachErrors[name]
	delete(c.admission.reachErrors, name)
	if len(c.admission.reachErrors) >= maxReachErrors {
		clear(c.admission.reachErrors)
	}
	if text != "" {
		c.admission.reachErrors[name] = text
	}
	c.admission.mu.Unlock()
	if text != "" && text != before {
		c.cfg.Log.Warn("a node that is to join is not reached: see its advertise_admin", "node", name, "err", err)
	}
}

// removeSelfFromRing removes this node from the ring, even if no other node is known to own keys.
func (c *Cluster) removeSelfFromRing() {
	c.viewMu.Lock()
	defer c.viewMu.Unlock()
	before := c.view.Load()
	if before.self == "" {
		return
	}
	isSelf := func(n Node) bool { return n.Self }
	v := &view{nodes: slices.DeleteFunc(slices.Clone(before.nodes), isSelf), peers: slices.DeleteFunc(slices.Clone(before.peers), isSelf), links: before.links}
	v.fullRing, v.ring = v.buildRings()
	c.replaceView(before, v)
}
