package cluster

import (
	"context"
	"fmt"
	"time"
)

const (
	nameCheckInterval = 5 * time.Second // interval of checks for another process with this name
	nameCheckTimeout  = time.Second     // timeout for checking one address
)

// watchNameConflict periodically checks whether another process uses this node's name. It does so
// only for a static list; other registries check names themselves.
func (c *Cluster) watchNameConflict(ctx context.Context) {
	if _, ok := c.cfg.Registry.(StaticRegistry); !ok {
		return
	}
	tick := time.NewTicker(nameCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			c.checkNameConflict(ctx)
		}
	}
}

// checkNameConflict checks which process answers at this node's addresses in the static list. No
// answer is not an error, because a node may be unable to reach its own advertised addresses.
func (c *Cluster) checkNameConflict(ctx context.Context) {
	p, ok := c.cfg.Registry.(StaticRegistry)
	if !ok {
		return
	}
	var conflict error
	for _, addr := range p.ListedAddrs() {
		checkCtx, cancel := context.WithTimeout(ctx, nameCheckTimeout)
		isSelf, err := c.links.ProbeSelf(checkCtx, addr)
		cancel()
		if err == nil && !isSelf {
			conflict = fmt.Errorf("another process serves under the name %s at %s, where cluster.registry has it: give each process a name of its own (node)", c.cfg.Self().Name, addr)
		}
	}
	before := p.SetNameConflict(conflict)
	switch {
	case conflict != nil && before == nil:
		c.cfg.Log.Error("this node owns no keys", "err", conflict)
	case conflict == nil && before != nil:
		c.cfg.Log.Info("no other process has this node's name any more")
	}
}
