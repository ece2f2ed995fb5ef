package cluster

import (
	"context"
	"hash/maphash"
	"sync"
	"time"

	"gopush/internal/cluster/link"
)

// A relay receives the messages of a key from the node that owns the key, and passes them to the
// local channel. A relay exists while the key has local listeners, and for a short time afterwards.
// To follow a key is to ask its owner for these messages.
//
//	requested ─ Handler.Followed ─> live ─ link down, dropped, new owner ─> requested again

const (
	relayShards = 64
	// how long a relay is kept after its key has lost its last local subscriber or other listener
	relayIdleTimeout = 10 * time.Second
	followRetryDelay = time.Second // delay before a refused request for messages is repeated
)

// relayTable holds all relays of a node, sharded by key.
type relayTable struct {
	seed   maphash.Seed
	shards [relayShards]relayShard
}

type relayShard struct {
	mu   sync.Mutex
	keys map[string]*relay // guarded by mu
}

// relay is the state of one relayed key. It is guarded by the lock of its shard.
type relay struct {
	owner string // the node that was asked for the key's messages; "" if none
	live  bool   // the owner is sending the key's messages
	// ready is closed when the owner confirms that it sends the key's messages, or when the request
	// fails. It is nil if no goroutine waits for that.
	ready chan struct{}
	// idleSince is when the key lost its last listener, or when the relay was last used after that.
	// It is zero while the key has listeners, such as subscribers or blocking reads.
	idleSince time.Time
}

func (rs *relayTable) init() {
	rs.seed = maphash.MakeSeed()
	for i := range rs.shards {
		rs.shards[i].keys = map[string]*relay{}
	}
}

func (rs *relayTable) shard(key string) *relayShard {
	return &rs.shards[maphash.String(rs.seed, key)%relayShards]
}

// each calls f for every relay, with the lock of the relay's shard held.
func (rs *relayTable) each(f func(s *relayShard, key string, r *relay)) {
	for i := range rs.shards {
		s := &rs.shards[i]
		s.mu.Lock()
		for key, r := range s.keys {
			f(s, key, r)
		}
		s.mu.Unlock()
	}
}

// wakeWaiters wakes the goroutines that wait for the owner to confirm the relay, whether or not the
// owner has done so.
func (r *relay) wakeWaiters() {
	if r.ready != nil {
		close(r.ready)
		r.ready = nil
	}
}

// ensureRelay starts or updates the relay of a key that another node owns. It returns a channel
// that is closed when the owner has confirmed the relay or the request has failed. It returns nil
// if there is nothing to wait for.
func (c *Cluster) ensureRelay(key string) <-chan struct{} {
	s := c.relays.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	r, v := s.keys[key], c.view.Load()
	if v.owns(key) { // the owner has changed since the caller checked
		if r != nil {
			c.removeRelay(v, s, key, r)
		}
		return nil
	}
	if r == nil {
		r = new(relay)
		s.keys[key] = r
		c.Stats.Relays.Add(1)
	}
	r.idleSince = time.Time{}
	subscribers, listeners := c.hub.CountListeners(key)
	if listeners == 0 {
		r.idleSince = time.Now()
	}
	l := v.links[v.owner(key)]
	if owner := v.owner(key); r.owner != owner {
		c.sendFollow(r, key, owner, l)
	} else if r.live && l != nil {
		l.SetSubscriberCount(key, subscribers)
	}
	if r.live || l == nil || !l.Up() {
		return nil
	}
	if r.ready == nil {
		r.ready = make(chan struct{})
	}
	return r.ready
}

// sendFollow requests the messages of key from the given owner, over the link l. If l is nil or
// down, the request is sent when the link comes up. The caller must hold the shard's lock.
func (c *Cluster) sendFollow(r *relay, key, owner string, l *link.Link) {
	if r.owner != "" {
		c.Stats.Refollowed.Add(1)
		if old := c.view.Load().links[r.owner]; old != nil && r.owner != owner {
			old.Unfollow(key)
		}
	}
	r.owner, r.live = owner, false
	lastEmitted := c.hub.StartRelay(key)
	if l != nil && l.Up() {
		l.Follow(key, lastEmitted)
	} else {
		r.wakeWaiters()
	}
}

// relayKeys starts or updates the relay of each given key, unless this node owns the key.
func (c *Cluster) relayKeys(keys []string) {
	for _, key := range keys {
		if !c.Owns(key) {
			c.ensureRelay(key)
		}
	}
}

// refollowAll repeats the request for messages for every relayed key that the peer of l owns. It is
// called when the link has come up.
func (c *Cluster) refollowAll(l *link.Link) {
	name := l.Name()
	c.relays.each(func(_ *relayShard, key string, r *relay) {
		if r.owner == name {
			c.sendFollow(r, key, name, l)
		}
	})
}

// markRelaysDown records that the named node no longer sends the messages of any relayed key. It is
// called when the link to that node goes down.
func (c *Cluster) markRelaysDown(name string) {
	c.relays.each(func(_ *relayShard, _ string, r *relay) {
		if r.owner == name {
			r.live = false
			r.wakeWaiters()
		}
	})
}

// removeOwnedRelays ends the relays of keys that this node owns now.
func (c *Cluster) removeOwnedRelays() {
	v := c.view.Load()
	c.relays.each(func(s *relayShard, key string, r *relay) {
		if v.owns(key) {
			c.removeRelay(v, s, key, r)
		}
	})
}

// removeRelay removes a relay. The caller must hold the shard's lock.
func (c *Cluster) removeRelay(v *view, s *relayShard, key string, r *relay) {
	if l := v.links[r.owner]; l != nil {
		l.Unfollow(key)
	}
	r.wakeWaiters()
	delete(s.keys, key)
	c.Stats.Relays.Add(-1)
}

// removeIdleRelays periodically removes relays that have had no listeners for longer than
// relayIdleTimeout. It runs until ctx ends.
func (c *Cluster) removeIdleRelays(ctx context.Context) {
	tick := time.NewTicker(relayIdleTimeout / 4)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			c.expireNonOwnerWrites(now)
			v := c.view.Load()
			c.relays.each(func(s *relayShard, key string, r *relay) {
				if !r.idleSince.IsZero() && now.Sub(r.idleSince) > relayIdleTimeout && c.hub.StopRelay(key) {
					c.removeRelay(v, s, key, r)
				}
			})
		}
	}
}

// handleFollowed handles the named node's confirmation that it sends the messages of key.
// lastEmitted is the ID of the last message that the node had emitted for key. The node will send
// all messages with a higher ID.
func (c *Cluster) handleFollowed(name, key string, lastEmitted int64) {
	s := c.relays.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.keys[key]
	if r == nil || r.owner != name {
		return
	}
	r.live = true
	c.hub.BeginFeed(key, lastEmitted)
	r.wakeWaiters()
	if l := c.view.Load().links[name]; l != nil {
		if subscribers, _ := c.hub.CountListeners(key); subscribers > 0 {
			l.SetSubscriberCount(key, subscribers)
		}
	}
}

// handleDropped requests the messages of key again after the named node has stopped sending them.
func (c *Cluster) handleDropped(name, key string) {
	s := c.relays.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.keys[key]; r != nil && r.owner == name {
		c.sendFollow(r, key, name, c.view.Load().links[name])
	}
}

// handleRefused handles the named node's refusal to send the messages of key, and schedules a
// retry.
func (c *Cluster) handleRefused(name, key string) {
	c.Stats.Refused.Add(1)
	s := c.relays.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.keys[key]; r != nil && r.owner == name {
		r.live = false
		r.wakeWaiters()
		time.AfterFunc(followRetryDelay, func() { c.handleDropped(name, key) })
	}
}
