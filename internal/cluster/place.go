package cluster

import (
	"context"
	"slices"
	"time"
)

// A node is registered shortly before it owns keys, so that gopush nodes that started at the same
// time have a chance to refuse it. Web processes of gopush-cluster do not know about this delay.
// They send pushes and clients to the node as soon as it is registered, so those requests must wait
// until the node is in the ring.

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

// hasPlace reports whether this node can route requests. That is the case if it owns keys, or if
// other nodes own keys and this node is not registered.
func (c *Cluster) hasPlace() bool {
	v := c.view.Load()
	return v.self != "" || v.ring != nil && !slices.ContainsFunc(c.listed(), func(n Node) bool { return n.Self })
}
