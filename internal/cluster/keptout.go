package cluster

import "time"

// A node is kept out if nodes that own keys refuse it. Such a node must not take over while those
// nodes restart: it would then own the keys, and would refuse the restarted nodes because its
// settings differ. It therefore waits until they have been gone for returnBeats. During this wait,
// other nodes ignore its refusals.

// noteOwners sets admission.keptOut to the current time if other nodes still keep this node out.
// That includes nodes that have given up their keys because they are stopping. It clears the field
// after returnBeats without such a refusal.
func (c *Cluster) noteOwners() {
	owner, other := false, false
	for _, l := range c.links.All() {
		why, joined := l.Refused()
		owner = owner || why != nil && joined
		other = other || why != nil && !l.RefusedFromOutside()
	}
	a := &c.admission
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case owner || other && !a.keptOut.IsZero():
		a.keptOut = time.Now()
	case time.Since(a.keptOut) >= returnBeats*c.beat():
		a.keptOut = time.Time{}
	}
}

// forgetOwners clears admission.keptOut. It is called when this node starts to own keys.
func (c *Cluster) forgetOwners() {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	c.admission.keptOut = time.Time{}
}

// isKeptOut reports whether nodes that own keys refuse this node, or refused it so recently that
// they may only be restarting.
func (c *Cluster) isKeptOut() bool {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	return !c.admission.keptOut.IsZero()
}
