package cluster

import (
	"context"
	"sync"
	"time"
)

// nonOwnerWriteRetention is how long a key stays in nonOwnerWrites after this node has told the
// key's owner that it stored messages for the key. If the link to the owner reconnects within this
// time, the notification is sent again, because it may have been lost with the old connection.
const nonOwnerWriteRetention = 5 * time.Second

// maxNonOwnerWrites limits the number of keys in nonOwnerWrites, which grows while the owners of
// the keys are unreachable. The owners of further keys are not notified that this node has stored
// messages. Such an owner finds the messages at the next push to the key, or subscribers get them
// when they resume.
const maxNonOwnerWrites = 1 << 16

// nonOwnerWrites holds the keys for which this node stored messages although another node owns
// them. A key is kept until its owner has been notified.
type nonOwnerWrites struct {
	mu   sync.Mutex
	keys map[string]notification
}

// notification records which owner was notified of a key, and when. It is zero if the owner could
// not be notified yet.
type notification struct {
	owner  string
	sentAt time.Time
}

// reportNonOwnerWrites notifies the owners of the given keys that this node has stored messages for
// them, so that the owners read these messages from the store. An unreachable owner is notified
// when its link comes up.
func (c *Cluster) reportNonOwnerWrites(keys []string) {
	if len(keys) == 0 {
		return
	}
	c.nonOwnerWrites.mu.Lock()
	defer c.nonOwnerWrites.mu.Unlock()
	for _, key := range keys {
		if len(c.nonOwnerWrites.keys) < maxNonOwnerWrites {
			c.nonOwnerWrites.keys[key] = notification{}
		} else {
			c.Stats.NonOwnerWritesUnreported.Add(1)
		}
	}
	c.notifyOwners("")
}

// resendNonOwnerWrites sends the pending notifications that tell the owner of a key that this node
// has stored messages for the key. If "name" is not empty, it names a node whose link has just come
// up. The recent notifications to that node are then repeated, because they may have been lost.
func (c *Cluster) resendNonOwnerWrites(name string) {
	c.nonOwnerWrites.mu.Lock()
	defer c.nonOwnerWrites.mu.Unlock()
	c.notifyOwners(name)
}

// notifyOwners sends the pending notifications to the owners of keys. If repeatFor is the name of a
// node, the notifications already sent to that node are repeated. The caller must hold
// nonOwnerWrites.mu.
func (c *Cluster) notifyOwners(repeatFor string) {
	v, now := c.view.Load(), time.Now()
	keysByOwner := map[string][]string{}
	for key, t := range c.nonOwnerWrites.keys {
		switch owner := v.owner(key); {
		// This node has become the owner and reads the key from the store itself, so no
		// notification is needed.
		case v.owns(key):
			c.nonOwnerWrites.keys[key] = notification{owner, now}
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
			c.nonOwnerWrites.keys[key] = notification{owner, now}
		}
	}
}

// expireNonOwnerWrites forgets keys whose owner was notified more than nonOwnerWriteRetention ago
// over a link that is still up.
func (c *Cluster) expireNonOwnerWrites(now time.Time) {
	c.nonOwnerWrites.mu.Lock()
	defer c.nonOwnerWrites.mu.Unlock()
	v := c.view.Load()
	for key, t := range c.nonOwnerWrites.keys {
		l := v.links[v.owner(key)]
		switch {
		case t.owner == "":
		case !v.owns(key) && (l == nil || !l.Up()):
			c.nonOwnerWrites.keys[key] = notification{}
		case now.Sub(t.sentAt) > nonOwnerWriteRetention:
			delete(c.nonOwnerWrites.keys, key)
		}
	}
}

// watchNonOwnerWrites notifies the owners of keys that this node appends to without owning them. It
// runs until ctx ends.
func (c *Cluster) watchNonOwnerWrites(ctx context.Context) {
	for keys := c.hub.AwaitNonOwnerWrites(ctx); len(keys) > 0; keys = c.hub.AwaitNonOwnerWrites(ctx) {
		c.Stats.NonOwnerWrites.Add(int64(len(keys)))
		c.reportNonOwnerWrites(keys)
	}
}
