package channel

import (
	"fmt"
	"testing"
)

// A bucket caches only a few unused Channel objects. It caches a Channel only if that has the ID of
// its key's last stored message, and keeps the most recently added ones.
func TestBucketCachesFewUnusedChannels(t *testing.T) {
	t.Parallel()
	b := &bucket{channels: make(map[uint64]*Channel)}
	use := func(n int, s state) *Channel {
		// Only seven hash values are used, so that different keys have the same hash.
		c := b.open(uint64(n%7), fmt.Sprint("k", n))
		c.state |= s
		b.releaseIfUnused(uint64(n%7), c)
		return c
	}
	for n := range 1000 {
		use(n, loaded)
		use(2000+n, 0)
		use(4000+n, loaded|outcomeUnknown)
	}
	if len(b.cache) != cachedChannels || b.count() != cachedChannels {
		t.Errorf("%d channels are left, want %d", b.count(), cachedChannels)
	}
	for n := 1000 - cachedChannels; n < 1000; n++ {
		if b.find(uint64(n%7), fmt.Sprint("k", n)) == nil {
			t.Errorf("channel %d is not cached", n)
		}
	}
	busy := b.open(1, "busy")
	busy.addListener(0, 1)
	b.releaseIfUnused(1, busy)
	for n := range 100 {
		use(7*n+1, loaded)
	}
	if b.find(1, "busy") != busy {
		t.Error("a channel with a subscriber was dropped")
	}
}

func (b *bucket) count() (n int) {
	for _, c := range b.channels {
		for ; c != nil; c = c.next {
			n++
		}
	}
	return n
}
