package auth

import (
	"crypto/subtle"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/message"
)

// CacheTime is how long a node with a shared store accepts a valid token without asking the store
// again. A token that another node has revoked is refused after this time at the latest.
const CacheTime = 5 * time.Second

// maxCached is the number of tokens in one generation of the cache. The cache holds at most twice
// as many, and an entry with the longest key takes about 400 bytes. If more tokens are checked
// within CacheTime, the oldest are evicted and must be read from the store again.
const maxCached = 16 << 10

// cache remembers tokens that were recently found valid. It does not remember refusals, for two
// reasons: a token that was just registered at one node must work at another node immediately, and
// untrusted clients must not be able to fill the cache.
type cache struct {
	most        int           // maximum number of tokens in a generation; 0 disables the cache
	revocations atomic.Uint64 // incremented only while mu is held

	mu sync.Mutex
	// When young is full or older than CacheTime, it replaces old, and a new young begins.
	young, old generation
	size       int       // number of tokens in young
	since      time.Time // when young was created
}

// generation maps each key to its valid tokens. A key has only a few, so a slice is sufficient.
type generation map[string][]goodToken

type goodToken struct {
	hash  [32]byte
	until time.Time // when to ask the store again
	life  life
}

// good reports whether the token is cached as valid. If so, again is the time after which a
// connection that uses the token must check it again.
func (c *cache) good(key string, hash [32]byte, now time.Time) (again time.Duration, good bool) {
	if c.most == 0 {
		return 0, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	is := func(g goodToken) bool {
		return subtle.ConstantTimeCompare(g.hash[:], hash[:]) == 1 && now.Before(g.until)
	}
	for _, g := range []generation{c.young, c.old} {
		if i := slices.IndexFunc(g[key], is); i >= 0 {
			return g[key][i].life.nextLook(now), true
		}
	}
	return 0, false
}

// put caches a token that was found valid at now. revocations is the value of c.revocations before
// the store was read. If the counter has changed since then, put does nothing: a caller that
// notices the change checks its token again, and must not get the outdated result.
func (c *cache) put(key string, token goodToken, revocations uint64, now time.Time) {
	if c.most == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.revocations.Load() != revocations {
		return
	}
	if c.young == nil || c.size >= c.most || now.Sub(c.since) >= CacheTime {
		c.young, c.old, c.size, c.since = generation{}, c.young, 0, now
	}
	c.size -= c.young.drop(key, message.TagOf(token.hash))
	c.young[key] = append(c.young[key], token)
	c.size++
}

// revoked removes the tokens of key with the given tags from the cache, or all tokens of key if
// tags is empty. It increments c.revocations.
func (c *cache) revoked(key string, tags []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.revocations.Add(1)
	c.size -= c.young.drop(key, tags...)
	c.old.drop(key, tags...)
}

// drop removes the tokens of key with the given tags, or all tokens of key if no tag is given. It
// returns how many it removed.
func (g generation) drop(key string, tags ...uint64) int {
	before := len(g[key])
	if before == 0 {
		return 0
	}
	left := slices.DeleteFunc(g[key], func(t goodToken) bool { return len(tags) == 0 || slices.Contains(tags, message.TagOf(t.hash)) })
	if len(left) == 0 {
		delete(g, key)
		return before
	}
	g[key] = left
	return before - len(left)
}
