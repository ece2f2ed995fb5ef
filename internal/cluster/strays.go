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

// maxStrays limits the number of keys that are remembered while their owners cannot be notified.
// Beyond the limit, owners are not notified. They then find the stored messages at the next push to
// the key, or subscribers get the messages when they resume.
const maxStrays = 1 << 16

// strays holds the keys for which this node stored messages although another node owns them. A key
// is kept until its owner has been notified.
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

// report notifies the owners of the given keys that this node has stored messages for them, so that
// the owners read these messages from the store. An unreachable owner is notified when its link
// comes up.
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

// reportAgain sends the pending notifications to the owners of keys. It also repeats the recent
// notifications to the named node, whose link has just come up.
func (c *Cluster) reportAgain(name string) {
	c.strays.mu.Lock()
	defer c.strays.mu.Unlock()
	c.tellOwners(name)
}

// tellOwners sends the pending notifications to the owners of keys. If the argument is the name of
// a node, the notifications already sent to that node are repeated. The caller must hold strays.mu.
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
