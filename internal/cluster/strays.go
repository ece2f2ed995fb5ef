package cluster

import (
	"context"
	"sync"
	"time"
)

// keepStrays is how long a key is remembered after its owner was notified. If the link is
// re-established within this time, the owner is notified again, because the old connection may have
// broken before the notification was written.
const keepStrays = 5 * time.Second

// maxStrays limits the keys that are remembered while their owners cannot be notified. For further
// keys, the owner finds the messages at the next push to the key, or subscribers get them when they
// resume.
const maxStrays = 1 << 16

// strays holds the keys that this node appended to without owning them, until their owners have
// been notified.
type strays struct {
	mu   sync.Mutex
	keys map[string]told
}

// told records which owner was notified of a key, and when. It is zero if the owner could not be
// notified yet.
type told struct {
	owner string
	at    time.Time
}

// report asks the owners of keys to read the messages that this node appended from the store.
// Unreachable owners are asked when their link comes up.
func (c *Cluster) report(keys []string) {
	if len(keys) == 0 {
		return
	}
	c.strays.mu.Lock()
	defer c.strays.mu.Unlock()
	for _, key := range keys {
		if len(c.strays.keys) < maxStrays {
			c.strays.keys[key] = told{}
		} else {
			c.Stats.StraysLost.Add(1)
		}
	}
	c.tellOwners("")
}

// reportAgain sends the pending notifications. It also repeats those for the named node, whose link
// has just come up.
func (c *Cluster) reportAgain(name string) {
	c.strays.mu.Lock()
	defer c.strays.mu.Unlock()
	c.tellOwners(name)
}

// tellOwners sends the pending notifications, and repeats those for the node named again. The
// caller must hold strays.mu.
func (c *Cluster) tellOwners(again string) {
	v, now := c.view.Load(), time.Now()
	of := map[string][]string{}
	for key, t := range c.strays.keys {
		switch owner := v.owner(key); {
		case v.owns(key): // this node owns the key for now, and reads it from the store itself
			c.strays.keys[key] = told{owner, now}
		case t.owner != owner || owner == again:
			of[owner] = append(of[owner], key)
		}
	}
	for owner, keys := range of {
		l := v.links[owner]
		if l == nil || !l.Up() {
			continue
		}
		l.Look(keys...)
		for _, key := range keys {
			c.strays.keys[key] = told{owner, now}
		}
	}
}

// forgetStrays forgets keys whose owner was notified more than keepStrays ago over a link that is
// still up.
func (c *Cluster) forgetStrays(now time.Time) {
	c.strays.mu.Lock()
	defer c.strays.mu.Unlock()
	v := c.view.Load()
	for key, t := range c.strays.keys {
		l := v.links[v.owner(key)]
		switch {
		case t.owner == "":
		case !v.owns(key) && (l == nil || !l.Up()):
			c.strays.keys[key] = told{}
		case now.Sub(t.at) > keepStrays:
			delete(c.strays.keys, key)
		}
	}
}

// reportStrays notifies the owners of keys that this node appends to without owning them. It runs
// until ctx ends.
func (c *Cluster) reportStrays(ctx context.Context) {
	for keys := c.hub.Strays(ctx); len(keys) > 0; keys = c.hub.Strays(ctx) {
		c.Stats.Strays.Add(int64(len(keys)))
		c.report(keys)
	}
}
