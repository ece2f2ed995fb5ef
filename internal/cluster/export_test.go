package cluster

// IsUpdatingView reports whether a change of the nodes is being applied. Nodes returns the new
// nodes before the hub has updated the ownership of its keys.
func (c *Cluster) IsUpdatingView() bool {
	if !c.viewMu.TryLock() {
		return true
	}
	c.viewMu.Unlock()
	return false
}
