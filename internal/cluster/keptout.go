package cluster

import "time"

// A node that was kept out must not take over while the nodes that own keys restart. Otherwise a
// node whose settings are known to differ would keep them out. It therefore waits until they have
// been gone for returnBeats, and meanwhile its refusals of other nodes do not count.

// noteOwners updates admission.keptOut, depending on whether nodes still keep this one out. Such
// nodes own keys, or owned keys and are now stopping.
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

// isKeptOut reports whether nodes that own keys keep this node out, or did so recently and may
// return.
func (c *Cluster) isKeptOut() bool {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	return !c.admission.keptOut.IsZero()
}
