package streams

import (
	"context"
	"sync"
)

const (
	maxCacheBytes = 16 << 20
	slotBytes     = 1 << 10 // the memory of a slot without its tables, roughly
)

// The cache has a lock for each key with a request in progress, and keeps the state of open streams
// between their requests.
type cache struct {
	mu    sync.Mutex
	slots map[string]*slot
	bytes int // the sum of slot.bytes
}

type slot struct {
	key  string
	turn chan struct{} // has an element while the slot is locked

	users, bytes int // guarded by cache.mu; users counts the requests that hold or await the lock

	snapshot snapshot // guarded by the slot's lock; used only if its condition is alive
}

// tryLock locks and returns the slot of key if it exists and nobody uses it. Otherwise it returns
// nil.
func (c *cache) tryLock(key string) *slot {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.slots[key]
	if s == nil || s.users > 0 {
		return nil
	}
	s.users++
	s.turn <- struct{}{}
	return s
}

// lock locks and returns the slot of key. It returns nil if ctx ends first.
func (c *cache) lock(ctx context.Context, key string) *slot {
	c.mu.Lock()
	s := c.slots[key]
	if s == nil {
		s = &slot{key: key, turn: make(chan struct{}, 1)}
		c.slots[key] = s
	}
	s.users++
	c.mu.Unlock()
	select {
	case s.turn <- struct{}{}:
		return s
	case <-ctx.Done():
		c.mu.Lock()
		defer c.mu.Unlock()
		c.leave(s)
		return nil
	}
}

func (c *cache) unlock(s *slot) {
	bytes := 0
	if s.snapshot.condition == alive {
		bytes = slotBytes + 2*s.snapshot.tables.size()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	<-s.turn
	c.bytes, s.bytes = c.bytes+bytes-s.bytes, bytes
	c.leave(s)
	if c.bytes > maxCacheBytes {
		c.evict()
	}
}

// leave records that a request no longer uses s. The caller holds c.mu.
func (c *cache) leave(s *slot) {
	s.users--
	if s.users == 0 && s.bytes == 0 {
		delete(c.slots, s.key)
	}
}

// evict removes arbitrary unused slots until the cache is within its limit. The caller holds c.mu.
func (c *cache) evict() {
	for key, s := range c.slots {
		if c.bytes <= maxCacheBytes {
			return
		}
		if s.users == 0 {
			c.bytes -= s.bytes
			delete(c.slots, key)
		}
	}
}
