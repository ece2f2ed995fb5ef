package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// A node owns keys only when it is admitted: it and the other nodes are linked, they agree on what a cluster has in common, and they reach it.
//
//	asks others ─ those that own keys take it ─> registered ─ those that registered at the same time take it ─> owns keys
//	     ^                                            │ they do not                                                 │ they refuse it now
//	     └────────────────────────────────────────────┴─────────────────────────────────────────────────────────────┘
//
// Where nodes own keys already their word is enough: it owns keys as soon as it is registered. A static registry shows nodes that own nothing, too, so
// there all are asked at once.

// How long the other nodes are waited for, in beats of the links.
const (
	companyBeats = 1  // nodes that start together find each other in it
	silentBeats  = 3  // a node that has said nothing for so long is dead
	listedBeats  = 30 // unless the registry says that it is alive: then it is this node that may be cut off
	refusedBeats = 3  // a node that owns keys gives them up when it has been refused for so long
	lastBeats    = 6  // the last one to do so: by then it knows which others still own keys
	returnBeats  = 10 // a node that was kept out owns keys when those that did it have been gone for so long
)

// admission is what is known of how this node comes to own keys.
type admission struct {
	showing sync.Mutex    // held while nodes are shown to see
	told    chan struct{} // closed when the registry has told of nodes for the first time

	mu        sync.Mutex        // guards all below
	listed    []Node            // as the registry told last; nil: it has not
	outside   error             // why this node may own no keys; nil: it may, or it is not known yet
	unreached map[string]string // by name of a node: how this one did not reach it last
	keptOut   time.Time         // when a node that owned keys refused this one last; zero: none has since it owned keys itself
}

// show has the nodes that the registry lists be those that are there, without this one while it is not admitted.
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

// showAgain shows the same nodes after this one was admitted, or is not any more.
func (c *Cluster) showAgain(ctx context.Context) {
	c.admission.showing.Lock()
	defer c.admission.showing.Unlock()
	if len(c.listed()) > 0 { // else the registry has not told of this node yet
		c.showListed(ctx)
	}
}

// showListed is called with showing locked.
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

// Outside returns nil, or why other nodes keep this one out of the cluster: it owns no keys.
func (c *Cluster) Outside() error {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	return c.admission.outside
}

// setOutside notes why this node may own no keys, and says so where that is news.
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

// setInside forgets why this node may own no keys: it wants none any more.
func (c *Cluster) setInside() {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	c.admission.outside = nil
}

// Join has this node own keys from now on, and returns when others can know. It waits, until ctx ends, for the others to admit it.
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
		if admitted { // others push to this node as soon as it is registered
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
		if err := c.pause(ctx, time.Hour); err != nil { // by then those that won own keys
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

// awaitVerdict returns nil when the other nodes admit this one, or ctx's error. Where only those are asked that own keys it need not wait for company.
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

// hasOwner reports whether a node that owns keys is linked with this one. After its verdict those that register at the same time have no say.
func (c *Cluster) hasOwner() bool {
	return slices.ContainsFunc(c.refusals(), func(o opinion) bool { return o.joined && o.stance == accepts })
}

// passes reports whether this node, which is registered, may own keys beside those that registered at the same time.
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

// pause waits before the others are asked again: the longer, the longer that has lasted, and a beat at most.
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

// consult returns the verdict of the other nodes, and whether enough of them have said something by now.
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

// heardEnough reports whether this node need not wait for the opinion of more nodes.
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
		return true // nobody else can come
	}
	return beats >= companyBeats
}

// opinions asks the other nodes. onlyJoined leaves out those of which it is known that they own no keys.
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

// others returns all nodes that are there, or may be, and have another name than this one.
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

// opinionOf asks one node whether it takes this one. registered says that it owns keys unless it is known to own none.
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
	if l.Expired() && !registered { // else it serves, and this node would only take keys from it
		o.stance = absent
		return o
	}
	if why, joined := l.Refused(); why != nil {
		if l.RefusedFromOutside() && !c.isKeptOut() {
			o.stance = absent // it waits for the nodes that kept it out, and this may be one of them that was restarted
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

// Stay returns nil when ctx ends. It returns an error when this node was refused, for longer than a moment, by most of those that own keys: then it owns
// none any more. While the registry is away it keeps them: nobody could take them over.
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
		if unlisted > lastBeats+silentBeats { // the other node would have yielded by now
			why = conflict
		} else if refused < refusedBeats || refused < lastBeats && givesUpLast(c.cfg.Self().Name, why, others) {
			continue
		}
		c.held.Store(true)
		c.joined.Store(false)
		leaving, cancel := context.WithTimeout(ctx, silentBeats*c.beat())
		if err := c.cfg.Registry.Leave(leaving); err != nil { // it is as soon as the registry can be reached
			c.cfg.Log.Warn("not taken out of the registry", "err", err)
		}
		cancel()
		c.links.Leave()
		c.disown()
		c.setOutside(ctx, why)
		return why
	}
}

// refusals returns what is known of the other nodes without asking them.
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

// errHeld is why a node that is not admitted does nothing for others.
func (c *Cluster) errHeld() error {
	return fmt.Errorf("%w: node %s is not admitted to the cluster", errAlone, c.cfg.Self().Name)
}

// logUnreached says that this node does not reach another one that asked, where that is news.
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

// disown has this node own no keys, also where it knows of no other that does.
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
