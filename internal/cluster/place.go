package cluster

import (
	"context"
	"slices"
	"time"
)

// A node is registered shortly before it owns keys, so that gopush nodes that started at the same
// time can refuse it. Web processes of gopush-cluster do not know this, and send it pushes and
// clients as soon as it is registered. Those requests wait until the node is in the ring.

// placePause is the polling interval of awaitPlace.
const placePause = 10 * time.Millisecond

// awaitPlace waits until hasPlace is true, for at most StoreTimeout.
func (c *Cluster) awaitPlace(ctx context.Context) {
	if c.hasPlace() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.StoreTimeout)
	defer cancel()
	for ctx.Err() == nil && !c.hasPlace() {
		pause(ctx, placePause)
	}
}

// hasPlace reports whether this node owns keys, or other nodes do and this node is not registered.
func (c *Cluster) hasPlace() bool {
	v := c.view.Load()
	return v.self != "" || v.ring != nil && !slices.ContainsFunc(c.listed(), func(n Node) bool { return n.Self })
}
