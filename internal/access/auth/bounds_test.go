package auth

import (
	"strconv"
	"testing"
	"time"
)

func TestCacheKeepsOnlyRecentTokens(t *testing.T) {
	t.Parallel()
	now := time.Now()
	c := &cache{capacity: 10}
	for i := range 3 {
		c.put(strconv.Itoa(i), cachedToken{}, 0, now.Add(time.Duration(i)*CacheTime))
	}
	if n := len(c.current) + len(c.previous); n != 2 {
		t.Errorf("the cache has %d keys, want those of the last two generations", n)
	}
	c.invalidate("2", nil)
	if n := len(c.current); n != 0 {
		t.Errorf("after a revocation, the current generation has %d keys, want none", n)
	}

	disabled := new(cache)
	disabled.put("k", cachedToken{validUntil: now.Add(CacheTime)}, 0, now)
	if _, isCached := disabled.lookup("k", [32]byte{}, now); isCached || disabled.size != 0 {
		t.Error("a cache without a capacity keeps a token")
	}
}

func TestFewUnknownTokensAreRemembered(t *testing.T) {
	t.Parallel()
	s := &jwks{now: time.Now, limit: fetchLimit{emptyAt: time.Now().Add(time.Hour)}}
	for i := range maxMisses + 1 {
		if err := s.refreshFor(t.Context(), &jws{signed: strconv.Itoa(i)}); err == nil {
			t.Fatal("a fetch has passed the rate limit")
		}
	}
	if n := len(s.misses); n > maxMisses {
		t.Errorf("%d tokens are remembered, want at most %d", n, maxMisses)
	}
}
