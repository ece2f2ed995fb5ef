package userkeys

import (
	"hash/maphash"
	"sync"
	"time"
)

// A cache knows which keys this node has added to the index, and which keys it is writing to.
type cache struct {
	cfg  *Config
	seed maphash.Seed // is secret, so nobody can choose two keys with the same hash

	mu         sync.Mutex
	entered    map[uint64]struct{} // hashes of keys; when it is full, a random one is dropped
	writes     map[*write]struct{} // those in progress
	version    int64               // is at least that of every entry that was written or evicted
	generation int                 // counts how often the cache was cleared
	clearedAt  time.Time
	loss       int64 // the result of Config.lastLoss at that time
}

// A write is one operation that adds data to keys.
type write struct {
	hashes     []uint64 // of all its keys
	version    int64    // for its entries
	generation int
}

// An eviction announces that the entries of some keys may be deleted. Nodes send it as JSON.
type eviction struct {
	Keys    []string `json:"keys"`
	Version int64    `json:"version"` // the highest version of these entries
}

func newCache(cfg *Config) *cache {
	c := &cache{cfg: cfg, seed: maphash.MakeSeed(), writes: map[*write]struct{}{}}
	c.clear()
	return c
}

func (c *cache) hash(key string) uint64 { return maphash.String(c.seed, key) }

func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clearLocked()
}

func (c *cache) clearLocked() {
	c.entered = map[uint64]struct{}{}
	c.generation++
	c.clearedAt, c.loss = time.Now(), c.cfg.lastLoss()
}

// validateLocked clears the cache if entries may have vanished without an eviction.
func (c *cache) validateLocked() {
	if lease := c.cfg.Lease; lease != nil && !lease.IsHeldSince(c.clearedAt) || c.cfg.lastLoss() != c.loss {
		c.clearLocked()
	}
}

func (c *cache) nextVersionLocked() int64 {
	c.version = max(c.version+1, c.cfg.Now().UnixMicro())
	return c.version
}

// begin registers a write to keys, and returns the keys whose index entries the caller must store.
// Call release afterwards.
func (c *cache) begin(keys []string) (w *write, missing []string) {
	w = &write{hashes: make([]uint64, len(keys))}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.validateLocked()
	for i, key := range keys {
		w.hashes[i] = c.hash(key)
		if _, ok := c.entered[w.hashes[i]]; !ok {
			missing = append(missing, key)
		}
	}
	if len(missing) > 0 {
		w.version = c.nextVersionLocked()
	}
	w.generation = c.generation
	c.writes[w] = struct{}{}
	return w, missing
}

// confirm caches the keys that w has entered. If the cache was cleared during w, it instead gives w
// a new version and returns false.
func (c *cache) confirm(w *write, keys []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.validateLocked()
	if w.generation != c.generation {
		w.version = c.nextVersionLocked()
		return false
	}
	for _, key := range keys {
		if len(c.entered) >= c.cfg.MaxCachedKeys {
			for hash := range c.entered {
				delete(c.entered, hash)
				break
			}
		}
		c.entered[c.hash(key)] = struct{}{}
	}
	return true
}

// release ends a write that can no longer take effect.
func (c *cache) release(w *write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.writes, w)
}

// evict makes later writes enter e.Keys again, with a version above e.Version. It returns the keys
// that are being written, whose entries must stay.
func (c *cache) evict(e eviction) (busy []string) {
	byHash := make(map[uint64]string, len(e.Keys))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version = max(c.version, e.Version)
	for _, key := range e.Keys {
		hash := c.hash(key)
		byHash[hash] = key
		delete(c.entered, hash)
	}
	for w := range c.writes {
		for _, hash := range w.hashes {
			if key, ok := byHash[hash]; ok {
				busy = append(busy, key)
				delete(byHash, hash)
			}
		}
	}
	return busy
}
