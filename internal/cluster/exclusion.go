package cluster

import "time"

// A node is excluded, or kept out, if nodes that own keys refuse it. An excluded node must not take
// over while those nodes restart: it would then own the keys, and would refuse the restarted nodes
// because its settings differ. It therefore waits until they have been gone for takeoverBeats.
// During this wait, other nodes ignore its refusals.

// updateLastRefusal sets admission.lastRefusal to the current time if a node that owns keys refuses
// this node. Once lastRefusal is set, a refusal by a node without keys updates it too, because that
// node may be a former owner that is restarting. After takeoverBeats heartbeat intervals without a
// refusal, updateLastRefusal resets lastRefusal to zero.
func (c *Cluster) updateLastRefusal() {
	owner, other := false, false
	for _, l := range c.links.All() {
		reason, joined := l.Refused()
		owner = owner || reason != nil && joined
		other = other || reason != nil && !l.RefusedByExcludedNode()
	}
	a := &c.admission
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case owner || other && !a.lastRefusal.IsZero():
		a.lastRefusal = time.Now()
	case time.Since(a.lastRefusal) >= takeoverBeats*c.heartbeatInterval():
		a.lastRefusal = time.Time{}
	}
}

// clearLastRefusal clears admission.lastRefusal. It is called when this node starts to own keys.
func (c *Cluster) clearLastRefusal() {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	c.admission.lastRefusal = time.Time{}
}

// isExcluded reports whether nodes that own keys refuse this node, or refused it so recently that
// they may only be restarting.
func (c *Cluster) isExcluded() bool {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	return !c.admission.lastRefusal.IsZero()
}
