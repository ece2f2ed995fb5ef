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

// Timeouts of admission, in beats (the heartbeat interval of the links).
const (
	companyBeats = 1 // time for nodes that start together to find each other
	silentBeats  = 3 // a node that does not answer for this long counts as dead
	// listedBeats replaces silentBeats if no node accepts this one and the registry lists the
	// silent nodes as alive. The wait is longer because this node may be the one that is cut off.
	listedBeats  = 30
	refusedBeats = 3 // a node gives up its keys after being refused for this long
	// lastBeats replaces refusedBeats for the node that gives up its keys last (see givesUpLast).
	// After the longer wait, that node knows which other nodes still own keys.
	lastBeats = 6
	// returnBeats is how long a refused node waits after the nodes that refused it have
	// disappeared. Only then may it own keys.
	returnBeats = 10
)

// admission is the state of this node's admission to the cluster.
type admission struct {
	showing sync.Mutex    // held while the list of nodes is passed to Cluster.see
	told    chan struct{} // closed when the registry first reports the nodes

	mu        sync.Mutex        // guards the fields below
	listed    []Node            // the registry's last report; nil before the first
	outside   error             // why this node may not own keys; nil if it may, or if undecided
	unreached map[string]string // the last error in reaching each node, by node name
	// keptOut is the last time that a node that owns keys refused this node. It is reset to zero
	// when this node starts to own keys, or after returnBeats without a refusal.
	keptOut time.Time
}

// show updates the view with the nodes that the registry reports. This node is left out of the view
// until it is admitted to the cluster.
func (c *Cluster) show(ctx context.Context, nodes []Node) {
	c.admission.showing.Lock()
	defer c.admission.showing.Unlock()
	c.admission.mu.Lock()
	first := c.admission.listed == nil
	c.admission.listed = append([]Node{}, nodes...)
	c.admission.mu.Unlock()
	if first {
		close(c.admission.told)
	}
	c.showListed(ctx)
}

// showAgain rebuilds the view from the last reported nodes after this node's admission has changed.
func (c *Cluster) showAgain(ctx context.Context) {
	c.admission.showing.Lock()
	defer c.admission.showing.Unlock()
	if len(c.listed()) > 0 { // otherwise the registry has not reported this node yet
		c.showListed(ctx)
	}
}

// showListed updates the view with the nodes that the registry reported last. The caller must hold
// admission.showing.
func (c *Cluster) showListed(ctx context.Context) {
	nodes := c.listed()
	if !c.joined.Load() {
		nodes = slices.DeleteFunc(nodes, func(n Node) bool { return n.Self })
	}
	c.see(ctx, nodes)
}

func (c *Cluster) listed() []Node {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	return slices.Clone(c.admission.listed)
}

// Outside returns the reason why other nodes keep this node out of the cluster, or nil if they do
// not. A node that is kept out owns no keys.
func (c *Cluster) Outside() error {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	return c.admission.outside
}

// setOutside records the reason why this node may not own keys; nil means that it may. A new reason
// is logged. Config.Outside is called if the reason changes from one of three kinds to another:
// nil, ErrNotReached, or a refusal.
func (c *Cluster) setOutside(ctx context.Context, why error) {
	c.admission.mu.Lock()
	before := c.admission.outside
	c.admission.outside = why
	c.admission.mu.Unlock()
	if isRefused(why) {
		c.refusal.Store(&why)
	} else {
		c.refusal.Store(nil)
	}
	if why != nil && (before == nil || before.Error() != why.Error()) {
		facts := []any{"err", why}
		if !errors.Is(why, ErrNotReached) {
			facts = append(facts, "fix", "correct what differs; if the other nodes are wrong, stop them: this node takes over 10 s later")
		}
		c.cfg.Log.Error("this node owns no keys: the cluster does not admit it", facts...)
	}
	sameKind := (why == nil) == (before == nil) && errors.Is(why, ErrNotReached) == errors.Is(before, ErrNotReached)
	if !sameKind && c.cfg.Outside != nil {
		c.cfg.Outside(ctx, why)
	}
}

// setInside clears the reason why this node may not own keys. It is called when the node leaves.
func (c *Cluster) setInside() {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	c.admission.outside = nil
}

// Join registers this node as an owner of keys, and returns when other nodes can see that. It waits
// until the other nodes admit it or ctx ends.
func (c *Cluster) Join(ctx context.Context) error {
	c.lookForNamesake(ctx)
	select {
	case <-c.admission.told:
	case <-ctx.Done():
		return fmt.Errorf("join the cluster: %w", orHealth(ctx.Err(), c.Healthy()))
	}
	_, listsAll := c.cfg.Registry.(Pulse)
	for {
		if err := c.awaitVerdict(ctx, !listsAll); err != nil {
			return err
		}
		admitted := listsAll || c.hasOwner()
		if admitted { // other nodes forward pushes to this node as soon as it is registered
			c.held.Store(false)
			c.joined.Store(true)
		}
		if err := c.cfg.Registry.Join(ctx); err != nil {
			c.held.Store(true)
			c.joined.Store(false)
			return fmt.Errorf("join the cluster: %w", err)
		}
		if admitted || c.passes(ctx) {
			break
		}
		if err := c.cfg.Registry.Leave(ctx); err != nil {
			return fmt.Errorf("join the cluster: %w", err)
		}
		// Wait for a full heartbeat interval, so that the nodes that were admitted instead of this
		// one own keys before it asks again.
		if err := c.pause(ctx, time.Hour); err != nil {
			return fmt.Errorf("join the cluster: %w", err)
		}
	}
	c.held.Store(false)
	c.joined.Store(true)
	c.forgetOwners()
	c.setOutside(ctx, nil)
	c.showAgain(ctx)
	c.links.Announce()
	return nil
}

func orHealth(err, why error) error {
	if why != nil {
		return fmt.Errorf("%w: %w", err, why)
	}
	return err
}

// awaitVerdict waits until the other nodes admit this one, and returns an error if ctx ends first.
// If onlyJoined is set, it asks only nodes that own keys, and does not wait for nodes that are
// starting at the same time.
func (c *Cluster) awaitVerdict(ctx context.Context, onlyJoined bool) error {
	for began := time.Now(); ; {
		why, decided := c.consult(ctx, time.Since(began), onlyJoined)
		if decided && why == nil {
			return nil
		}
		if decided {
			c.setOutside(ctx, why)
		}
		if err := c.pause(ctx, time.Since(began)); err != nil {
			return fmt.Errorf("join the cluster: %w", orHealth(err, why))
		}
	}
}

// hasOwner reports whether this node is linked with a node that owns keys. If so, the acceptance by
// that node is final, and this node need not ask the nodes that register at the same time.
func (c *Cluster) hasOwner() bool {
	return slices.ContainsFunc(c.refusals(), func(o opinion) bool { return o.joined && o.stance == accepts })
}

// passes reports whether the nodes that registered at the same time as this one admit it. This node
// must be registered.
func (c *Cluster) passes(ctx context.Context) bool {
	for began := time.Now(); ctx.Err() == nil; {
		if why, decided := c.consult(ctx, time.Since(began), false); decided {
			if why != nil {
				c.setOutside(ctx, why)
			}
			return why == nil
		}
		if c.pause(ctx, time.Since(began)) != nil {
			break
		}
	}
	return false
}

// pause waits before the other nodes are asked again. The argument "lasted" is the time already
// spent waiting. The delay grows with that time, up to one heartbeat interval.
func (c *Cluster) pause(ctx context.Context, lasted time.Duration) error {
	timer := time.NewTimer(min(c.beat(), c.beat()/20+lasted/4))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (c *Cluster) beat() time.Duration {
	if c.cfg.Links.Beat == 0 {
		return time.Second
	}
	return c.cfg.Links.Beat
}

// consult asks the other nodes whether they admit this node. It returns nil if they do, and
// otherwise the reason why not. The boolean result reports whether this outcome is final.
func (c *Cluster) consult(ctx context.Context, waited time.Duration, onlyJoined bool) (why error, decided bool) {
	others := c.opinions(ctx, onlyJoined)
	c.noteOwners()
	beats := int(waited / c.beat())
	if why = verdict(c.cfg.Self().Name, false, others); why != nil {
		return why, beats >= companyBeats || slices.ContainsFunc(others, func(o opinion) bool { return o.joined && o.stance == refuses })
	}
	if why, decided = c.listVerdict(others, beats); why != nil || !decided {
		return why, decided
	}
	isAccepted := slices.ContainsFunc(others, func(o opinion) bool { return o.joined && o.stance == accepts })
	return nil, c.heardEnough(others, beats, onlyJoined) && (isAccepted || !c.isKeptOut())
}

// heardEnough reports whether this node can stop waiting for answers from more nodes.
func (c *Cluster) heardEnough(others []opinion, beats int, onlyJoined bool) bool {
	count, owners := map[stance]int{}, 0
	for _, o := range others {
		count[o.stance]++
		if o.stance == accepts && o.joined {
			owners++
		}
	}
	_, listsAll := c.cfg.Registry.(Pulse)
	switch {
	case count[silent] > 0 && count[accepts] == 0 && !listsAll:
		return beats >= listedBeats
	case count[silent] > count[accepts]:
		return beats >= silentBeats
	case count[silent] > 0:
		return beats >= companyBeats
	case onlyJoined || owners > 0:
		return true
	case listsAll && len(others) > 0 && count[absent] == 0:
		return true // every node in the list is running
	}
	return beats >= companyBeats
}

// opinions asks all other nodes whether they accept this one. If onlyJoined is set, it omits nodes
// that are known to own no keys.
func (c *Cluster) opinions(ctx context.Context, onlyJoined bool) (all []opinion) {
	ctx, cancel := context.WithTimeout(ctx, silentBeats*c.beat())
	defer cancel()
	others := c.others()
	all = make([]opinion, len(others))
	var asking sync.WaitGroup
	for i, n := range others {
		asking.Go(func() { all[i] = c.opinionOf(ctx, n.Name, onlyJoined) })
	}
	asking.Wait()
	if onlyJoined {
		all = slices.DeleteFunc(all, func(o opinion) bool { return !o.joined && o.stance != silent && o.stance != absent })
	}
	return all
}

// others returns the registered or statically listed gopush nodes whose name differs from this
// node's.
func (c *Cluster) others() (others []Node) {
	all := c.listed()
	if p, ok := c.cfg.Registry.(Pulse); ok {
		all = append(all, p.Listed()...)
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

// opinionOf asks the named node whether it accepts this node. If the argument "registered" is true,
// the named node is assumed to own keys unless it is known to own none.
func (c *Cluster) opinionOf(ctx context.Context, name string, registered bool) opinion {
	o := opinion{name: name}
	l := c.links.To(name)
	if l == nil {
		return o
	}
	if l.Up() {
		h, _ := l.Hello()
		o.joined, o.old, o.stance = h.Joined, h.Auth == "", accepts
		how, _, err := l.Reached(ctx)
		switch {
		case err != nil:
			o.stance, o.why = silent, err
		case how != "":
			o.stance, o.why = unreached, fmt.Errorf("node %s: %s: see advertise_admin", name, how)
		}
		return o
	}
	// Expired certificates normally make the other node count as absent. A registered node is an
	// exception: it is serving, and this node would only take keys away from it.
	if l.Expired() && !registered {
		o.stance = absent
		return o
	}
	if why, joined := l.Refused(); why != nil {
		if l.RefusedFromOutside() && !c.isKeptOut() {
			// The refusing node was itself kept out of the cluster, and is waiting for the nodes
			// that kept it out to return. This node may be one of those nodes after a restart, so
			// the refusal is ignored.
			o.stance = absent
			return o
		}
		o.stance, o.why = refuses, fmt.Errorf("node %s: %w", name, why)
		o.joined = joined || registered && l.Untrusted()
		return o
	}
	switch {
	case l.Absent():
		o.stance = absent
	case c.links.Hears(name):
		o.stance, o.why = unreachable, fmt.Errorf("node %s: %w", name, l.Err())
	}
	return o
}

// Stay monitors this node's admission, and returns nil when ctx ends. If most nodes that own keys
// refuse this one for several beats, Stay gives up this node's keys and returns the reason.
// Refusals do not count while the registry is unreachable, because no other node could take over
// the keys.
func (c *Cluster) Stay(ctx context.Context) error {
	tick := time.NewTicker(c.beat())
	defer tick.Stop()
	for refused, unlisted := 0, 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		others := c.refusals()
		why := verdict(c.cfg.Self().Name, true, others)
		if refused++; why == nil || c.cfg.Registry.Healthy() != nil {
			refused = 0
		}
		conflict := c.unlistedOwner()
		if unlisted++; conflict == nil {
			unlisted = 0
		}
		if unlisted > lastBeats+silentBeats { // the other node would have given up its keys by now
			why = conflict
		} else if refused < refusedBeats || refused < lastBeats && givesUpLast(c.cfg.Self().Name, why, others) {
			continue
		}
		c.held.Store(true)
		c.joined.Store(false)
		leaving, cancel := context.WithTimeout(ctx, silentBeats*c.beat())
		// If Leave fails, the registry entry is removed later, when the registry is reachable
		// again.
		if err := c.cfg.Registry.Leave(leaving); err != nil {
			c.cfg.Log.Warn("not taken out of the registry", "err", err)
		}
		cancel()
		c.links.Leave()
		c.disown()
		c.setOutside(ctx, why)
		return why
	}
}

// refusals returns, for each other node, whether it accepts or refuses this node. It derives the
// result from the state of the links and sends no requests.
func (c *Cluster) refusals() (all []opinion) {
	for _, n := range c.others() {
		o := opinion{name: n.Name}
		if l := c.links.To(n.Name); l != nil && l.Up() {
			h, _ := l.Hello()
			o.joined, o.old, o.stance = h.Joined, h.Auth == "", accepts
		} else if l != nil {
			if why, joined := l.Refused(); why != nil {
				o.joined, o.stance, o.why = joined, refuses, fmt.Errorf("node %s: %w", n.Name, why)
			}
		}
		all = append(all, o)
	}
	return all
}

// errHeld returns the error for requests that other nodes send while this node is not admitted.
func (c *Cluster) errHeld() error {
	return fmt.Errorf("%w: node %s is not admitted to the cluster", errAlone, c.cfg.Self().Name)
}

// logUnreached logs that this node cannot reach a node that wants to join, unless the error is the
// same as the last time.
func (c *Cluster) logUnreached(name string, err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	c.admission.mu.Lock()
	before := c.admission.unreached[name]
	c.admission.unreached[name] = text
	c.admission.mu.Unlock()
	if text != "" && text != before {
		c.cfg.Log.Warn("a node that is to join is not reached: see its advertise_admin", "node", name, "err", err)
	}
}

// disown removes this node from the ring, even if no other node is known to own keys.
func (c *Cluster) disown() {
	c.seeing.Lock()
	defer c.seeing.Unlock()
	before := c.view.Load()
	if before.self == "" {
		return
	}
	isSelf := func(n Node) bool { return n.Self }
	v := &view{nodes: slices.DeleteFunc(slices.Clone(before.nodes), isSelf), peers: slices.DeleteFunc(slices.Clone(before.peers), isSelf), links: before.links}
	v.homes, v.ring = v.rings()
	c.replace(before, v)
}
