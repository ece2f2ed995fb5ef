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
//	want ─> asked ─ Handler.Followed ─> live ─ link down, dropped, new owner ─> asked again

const (
	relayShards = 64
	linger      = 10 * time.Second // how long a relay without listeners is kept
	followAgain = time.Second      // delay before a refused follow is retried
)

// relays holds all relays of a node, sharded by key.
type relays struct {
	seed   maphash.Seed
	shards [relayShards]relayShard
}

type relayShard struct {
	mu   sync.Mutex
	keys map[string]*relay // guarded by mu
}

// relay is the state of one relayed key. It is guarded by the lock of its shard.
type relay struct {
	owner string // the node at which the key is followed; "" if none
	live  bool   // the owner is sending the key's messages
	// closed when the owner confirms or the request fails; nil if no goroutine waits
	ready chan struct{}
	since time.Time // when the relay was last used without listeners; zero while it has listeners
}

func (rs *relays) init() {
	rs.seed = maphash.MakeSeed()
	for i := range rs.shards {
		rs.shards[i].keys = map[string]*relay{}
	}
}

func (rs *relays) of(key string) *relayShard {
	return &rs.shards[maphash.String(rs.seed, key)%relayShards]
}

// each calls f for every relay, with the lock of the relay's shard held.
func (rs *relays) each(f func(s *relayShard, key string, r *relay)) {
	for i := range rs.shards {
		s := &rs.shards[i]
		s.mu.Lock()
		for key, r := range s.keys {
			f(s, key, r)
		}
		s.mu.Unlock()
	}
}

// settled wakes the goroutines that wait for the owner to confirm the relay, whether or not the
// owner has done so.
func (r *relay) settled() {
	if r.ready != nil {
		close(r.ready)
		r.ready = nil
	}
}

// want starts or updates the relay of a key that another node owns. It returns a channel that is
// closed when the owner has confirmed the relay or the request has failed. It returns nil if there
// is nothing to wait for.
func (c *Cluster) want(key string) <-chan struct{} {
	s := c.relays.of(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	r, v := s.keys[key], c.view.Load()
	if v.owns(key) { // the owner has changed since the caller checked
		if r != nil {
			c.end(v, s, key, r)
		}
		return nil
	}
	if r == nil {
		r = new(relay)
		s.keys[key] = r
		c.Stats.Relays.Add(1)
	}
	r.since = time.Time{}
	subscribers, listeners := c.hub.Listening(key)
	if listeners == 0 {
		r.since = time.Now()
	}
	l := v.links[v.owner(key)]
	if owner := v.owner(key); r.owner != owner {
		c.ask(r, key, owner, l)
	} else if r.live && l != nil {
		l.Count(key, subscribers)
	}
	if r.live || l == nil || !l.Up() {
		return nil
	}
	if r.ready == nil {
		r.ready = make(chan struct{})
	}
	return r.ready
}

// ask requests the messages of key from the given owner, over the link l. If l is nil or down, the
// request is sent when the link comes up. The caller must hold the shard's lock.
func (c *Cluster) ask(r *relay, key, owner string, l *link.Link) {
	if r.owner != "" {
		c.Stats.Refollowed.Add(1)
		if old := c.view.Load().links[r.owner]; old != nil && r.owner != owner {
			old.Unfollow(key)
		}
	}
	r.owner, r.live = owner, false
	released := c.hub.Relay(key)
	if l != nil && l.Up() {
		l.Follow(key, released)
	} else {
		r.settled()
	}
}

// follow starts or updates the relay of each given key, unless this node owns the key.
func (c *Cluster) follow(keys []string) {
	for _, key := range keys {
		if !c.Owns(key) {
			c.want(key)
		}
	}
}

// followAll repeats the request for messages for every relayed key that the peer of l owns. It is
// called when the link has come up.
func (c *Cluster) followAll(l *link.Link) {
	name := l.Name()
	c.relays.each(func(_ *relayShard, key string, r *relay) {
		if r.owner == name {
			c.ask(r, key, name, l)
		}
	})
}

// unfed records that the named node no longer sends the messages of any relayed key. It is called
// when the link to that node goes down.
func (c *Cluster) unfed(name string) {
	c.relays.each(func(_ *relayShard, _ string, r *relay) {
		if r.owner == name {
			r.live = false
			r.settled()
		}
	})
}

// forgetOwned ends the relays of keys that this node owns now.
func (c *Cluster) forgetOwned() {
	v := c.view.Load()
	c.relays.each(func(s *relayShard, key string, r *relay) {
		if v.owns(key) {
			c.end(v, s, key, r)
		}
	})
}

// end removes a relay. The caller must hold the shard's lock.
func (c *Cluster) end(v *view, s *relayShard, key string, r *relay) {
	if l := v.links[r.owner]; l != nil {
		l.Unfollow(key)
	}
	r.settled()
	delete(s.keys, key)
	c.Stats.Relays.Add(-1)
}

// endRelays periodically removes relays that have had no listeners for longer than linger. It runs
// until ctx ends.
func (c *Cluster) endRelays(ctx context.Context) {
	tick := time.NewTicker(linger / 4)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			c.forgetStrays(now)
			v := c.view.Load()
			c.relays.each(func(s *relayShard, key string, r *relay) {
				if !r.since.IsZero() && now.Sub(r.since) > linger && c.hub.Unrelay(key) {
					c.end(v, s, key, r)
				}
			})
		}
	}
}

// followed handles the named node's confirmation of a relay. The argument "released" is the last
// message ID that the node had emitted for key. The node will send all messages with a higher ID.
func (c *Cluster) followed(name, key string, released int64) {
	s := c.relays.of(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.keys[key]
	if r == nil || r.owner != name {
		return
	}
	r.live = true
	c.hub.Followed(key, released)
	r.settled()
	if l := c.view.Load().links[name]; l != nil {
		if subscribers, _ := c.hub.Listening(key); subscribers > 0 {
			l.Count(key, subscribers)
		}
	}
}

// dropped follows key again after the named node has stopped sending its messages.
func (c *Cluster) dropped(name, key string) {
	s := c.relays.of(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.keys[key]; r != nil && r.owner == name {
		c.ask(r, key, name, c.view.Load().links[name])
	}
}

// refused handles the named node's refusal to send the messages of key, and schedules a retry.
func (c *Cluster) refused(name, key string) {
	c.Stats.Refused.Add(1)
	s := c.relays.of(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.keys[key]; r != nil && r.owner == name {
		r.live = false
		r.settled()
		time.AfterFunc(followAgain, func() { c.dropped(name, key) })
	}
}
