package channel

import (
	"context"
	"maps"
	"slices"
	"sync"

	"gopush/internal/message"
)

// Reown updates all channels after the results of Config.Owns have changed. Keys that this node now
// owns are read from the store before anything else is emitted. Keys that it no longer owns become
// relays if they have listeners.
//
// The first result lists all keys that are now relays. The second lists the keys that this node may
// have appended to and no longer owns. The caller must tell the new owners of those keys to read
// the store; see Look.
func (h *Hub) Reown() (relays, left []string) {
	for i := range h.table.buckets {
		relays, left = h.relays.reown(h, &h.table.buckets[i], relays, left)
	}
	h.loader.queue.wake()
	return relays, append(left, h.relays.recent.take(h.elsewhere)...)
}

func (r *relays) reown(h *Hub, b *bucket, relays, left []string) (_, _ []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var idle []place
	for hash, c := range b.channels {
		for ; c != nil; c = c.next {
			elsewhere := h.elsewhere(c.key)
			if elsewhere && c.state&relayed == 0 && c.state&(loaded|used) != 0 {
				left = append(left, c.key)
			}
			switch {
			case c.listeners() == 0 && c.idle() && (c.state&relayed == 0 || !elsewhere):
				idle = append(idle, place{channel: c, hash: hash, bucket: b})
			case elsewhere && c.listeners() > 0:
				c.relay()
			case !elsewhere && c.state&relayed != 0:
				// While it was a relay, the channel may have cleared its doubtful bit without
				// claiming the key. So require a new claim.
				c.state = c.state&^(relayed|placed) | b.fresh
				h.loader.fallBehind(c)
			}
			if c.state&relayed != 0 && elsewhere {
				relays = append(relays, c.key)
			}
		}
	}
	for _, at := range idle {
		at.unknow()
	}
	return relays, left
}

// unknow resets an unused channel, so that it reads the store before its next push. Another node
// may have owned the key in the meantime. The bucket is locked.
func (at place) unknow() {
	c := at.channel
	if c.state&relayed != 0 {
		at.unplace()
		return
	}
	at.bucket.remember(c)
	c.state = c.state&withoutPlace | at.bucket.fresh
	c.released = at.bucket.last
	at.bucket.forget(at.hash, c)
}

// heard prepares c for a new listener. For the first listener, it sets the high-water mark, which
// becomes the start ID, so that the listener gets no message that was emitted earlier. In a
// cluster, a start ID that is too high would hide messages that another node stores. The start ID
// of a channel that has not been loaded is therefore at most Hub.Moment.
func (h *Hub) heard(b *bucket, c *Channel) {
	switch {
	case h.elsewhere(c.key):
		h.relays.heardAfar(h, c)
	case h.cfg.Owns != nil:
		if c.state&(used|loaded) == 0 && c.listeners() == 0 {
			c.released = min(c.released, h.Moment())
		}
	case c.state&used == 0 && c.unused():
		c.released = max(c.released, b.last)
	}
}

// FollowFor subscribes another node to key through sink. mid is that node's high-water mark, and
// later messages get higher IDs. The result named released is this node's high-water mark: all
// messages with a higher ID will be posted. The other node is not itself counted as a subscriber;
// use Weigh to report how many subscribers it has. ref and spare have the same meaning as in
// Subscribe.
//
// FollowFor may block until ctx ends while it reads the store. Each call must be undone by one
// UnfollowFor.
func (h *Hub) FollowFor(ctx context.Context, sink SinkID, key string, mid int64, spare uint32) (c *Channel, ref uint32, released int64, err error) {
	if err := message.CheckKey(key, int(h.limits.maxKey.Load())); err != nil {
		return nil, 0, 0, err
	}
	_ = h.Load(ctx, key) // new messages are posted even if this fails
	at := h.table.lock(key)
	c = at.bucket.open(at.hash, key)
	h.heard(at.bucket, c)
	if mid > c.newest() {
		at.bucket.last = max(at.bucket.last, min(mid, h.clock.most()))
		if !h.elsewhere(key) {
			h.loader.fallBehind(c)
		}
	}
	c.more().links++
	ref, released = c.join(sink, spare), c.released
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
	return c, ref, released, nil
}

// UnfollowFor undoes one FollowFor of sink.
func (h *Hub) UnfollowFor(sink SinkID, c *Channel) {
	at := h.table.lock(c.key)
	defer at.bucket.mu.Unlock()
	c.extra.links--
	c.leave(sink)
	at.bucket.forget(at.hash, c)
}

// Weigh sets the total number of connections on other nodes that subscribe to c through sink. c may
// belong to a key or a pattern.
func (h *Hub) Weigh(sink SinkID, c *Channel, n int) {
	if c.pattern {
		h.emitter.patterns.weigh(sink, c, n)
		return
	}
	at := h.table.lock(c.key)
	defer at.bucket.mu.Unlock()
	c.weigh(sink, n)
}

func (c *Channel) weigh(sink SinkID, n int) {
	if s := c.find(sink); s != nil && c.extra != nil && c.extra.links > 0 {
		c.extra.afar = n
		s.count = uint32(c.extra.links + n)
	}
}

// Strays waits until this node has appended to keys that another node owns, and returns those keys.
// The caller must tell their owners to read the store (Look). Strays returns nil if ctx ends.
func (h *Hub) Strays(ctx context.Context) []string { return h.relays.strays.take(ctx) }

// strays is a set of keys that this node has written to without owning them.
type strays struct {
	mu     sync.Mutex
	keys   map[string]struct{}
	filled chan struct{} // signals new keys; capacity 1
}

func (s *strays) init() { s.keys, s.filled = map[string]struct{}{}, make(chan struct{}, 1) }

func (s *strays) add(key string) {
	s.mu.Lock()
	s.keys[key] = struct{}{}
	s.mu.Unlock()
	select {
	case s.filled <- struct{}{}:
	default:
	}
}

func (s *strays) take(ctx context.Context) (keys []string) {
	for len(keys) == 0 { // an earlier call may have taken the signaled keys
		select {
		case <-ctx.Done():
			return nil
		case <-s.filled:
		}
		s.mu.Lock()
		keys = slices.Collect(maps.Keys(s.keys))
		clear(s.keys)
		s.mu.Unlock()
	}
	return keys
}

// relays turns channels into relays when another node owns their keys, and back. It also remembers
// the keys whose owners may not know all messages that this node has stored.
type relays struct {
	recent recent // keys that this node has recently appended to as their owner
	strays strays // keys that this node appended to although another node owns them
}
