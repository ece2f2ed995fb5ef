package cluster

import (
	"context"
	"sync"
	"time"
)

// foreignWriteRetention is how long a key is remembered after its owner was notified. If the link
// is re-established within this time, the owner is notified again, because the old connection may
// have broken before the notification was written.
const foreignWriteRetention = 5 * time.Second

// maxForeignWrites limits the number of keys that are remembered while their owners cannot be
// notified. Beyond the limit, owners are not notified. They then find the stored messages at the
// next push to the key, or subscribers get the messages when they resume.
const maxForeignWrites = 1 << 16

// foreignWrites holds the keys for which this node stored messages although another node owns them.
// A key is kept until its owner has been notified.
type foreignWrites struct {
	mu   sync.Mutex
	keys map[string]notification
}

// notification records which owner was notified of a key, and when. It is zero if the owner could
// not be notified yet.
type notification struct {
	owner  string
	sentAt time.Time
}

// reportForeignWrites notifies the owners of the given keys that this node has stored messages for
// them, so that the owners read these messages from the store. An unreachable owner is notified
// when its link comes up.
func (c *Cluster) reportForeignWrites(keys []string) {
	if len(keys) == 0 {
		return
	}
	c.foreignWrites.mu.Lock()
	defer c.foreignWrites.mu.Unlock()
	for _, key := range keys {
		if len(c.foreignWrites.keys) < maxForeignWrites {
			c.foreignWrites.keys[key] = notification{}
		} else {
			c.Stats.ForeignWritesUnreported.Add(1)
		}
	}
	c.notifyOwners("")
}

// resendForeignWrites sends the pending notifications to the owners of keys. It also repeats the
// recent notifications to the named node, whose link has just come up.
func (c *Cluster) resendForeignWrites(name string) {
	c.foreignWrites.mu.Lock()
	defer c.foreignWrites.mu.Unlock()
	c.notifyOwners(name)
}

// notifyOwners sends the pending notifications to the owners of keys. If the argument is the name
// of a node, the notifications already sent to that node are repeated. The caller must hold
// foreignWrites.mu.
func (c *Cluster) notifyOwners(repeatFor string) {
	v, now := c.view.Load(), time.Now()
	keysByOwner := map[string][]string{}
	for key, t := range c.foreignWrites.keys {
		switch owner := v.owner(key); {
		case v.owns(key): // this node owns the key for now, and reads it from the store itself
			c.foreignWrites.keys[key] = notification{owner, now}
		case t.owner != owner || owner == repeatFor:
			keysByOwner[owner] = append(keysByOwner[owner], key)
		}
	}
	for owner, keys := range keysByOwner {
		l := v.links[owner]
		if l == nil || !l.Up() {
			continue
		}
		l.NotifyStored(keys...)
		for _, key := range keys {
			c.foreignWrites.keys[key] = notification{owner, now}
		}
	}
}

// expireForeignWrites forgets keys whose owner was notified more than foreignWriteRetention ago
// over a link that is still up.
func (c *Cluster) expireForeignWrites(now time.Time) {
	c.foreignWrites.mu.Lock()
	defer c.foreignWrites.mu.Unlock()
	v := c.view.Load()
	for key, t := range c.foreignWrites.keys {
		l := v.links[v.owner(key)]
		switch {
		case t.owner == "":
		case !v.owns(key) && (l == nil || !l.Up()):
			c.foreignWrites.keys[key] = notification{}
		case now.Sub(t.sentAt) > foreignWriteRetention:
			delete(c.foreignWrites.keys, key)
		}
	}
}

// watchForeignWrites notifies the owners of keys that this node appends to without owning them. It
// runs until ctx ends.
func (c *Cluster) watchForeignWrites(ctx context.Context) {
	for keys := c.hub.Strays(ctx); len(keys) > 0; keys = c.hub.Strays(ctx) {
		c.Stats.ForeignWrites.Add(int64(len(keys)))
		c.reportForeignWrites(keys)
	}
}
