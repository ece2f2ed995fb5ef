package cluster

import (
	"context"
	"fmt"
	"time"
)

const (
	lookEvery = 5 * time.Second // interval of checks for another process with this name
	lookTime  = time.Second     // timeout for checking one address
)

// watchName periodically checks whether another process uses this node's name. It does so only for
// a static list; other registries check names themselves.
func (c *Cluster) watchName(ctx context.Context) {
	if _, ok := c.cfg.Registry.(Pulse); !ok {
		return
	}
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			c.lookForNamesake(ctx)
		}
	}
}

// lookForNamesake checks which process answers at this node's addresses in the static list. No
// answer is not an error, because a node may be unable to reach its own advertised addresses.
func (c *Cluster) lookForNamesake(ctx context.Context) {
	p, ok := c.cfg.Registry.(Pulse)
	if !ok {
		return
	}
	var taken error
	for _, addr := range p.Place() {
		limited, cancel := context.WithTimeout(ctx, lookTime)
		itself, err := c.links.Namesake(limited, addr)
		cancel()
		if err == nil && !itself {
			taken = fmt.Errorf("another process serves under the name %s at %s, where cluster.registry has it: give each process a name of its own (node)", c.cfg.Self().Name, addr)
		}
	}
	before := p.Taken(taken)
	switch {
	case taken != nil && before == nil:
		c.cfg.Log.Error("this node owns no keys", "err", taken)
	case taken == nil && before != nil:
		c.cfg.Log.Info("no other process has this node's name any more")
	}
}
