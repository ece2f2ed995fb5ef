package channel

import (
	"hash/maphash"
	"math/bits"
)

// numBuckets is a power of two, large enough that publishers seldom contend for a lock.
const numBuckets = 256

// A table contains the channels of all keys. It is divided into buckets, each with its own lock.
type table struct {
	seed    maphash.Seed // never changes
	buckets []bucket
}

// init allocates the buckets. New channels begin with the given state bits, and treat all message
// IDs up to lowerBound as used. The argument lastChosen becomes bucket.lastChosen.
func (t *table) init(lowerBound, lastChosen int64, initial state) {
	t.seed = maphash.MakeSeed()
	t.buckets = make([]bucket, numBuckets)
	for i := range t.buckets {
		b := &t.buckets[i]
		b.channels = make(map[uint64]*Channel)
		b.loads = make(map[string]*pendingLoad)
		b.initialState = initial
		b.lastID = lowerBound
		b.lastChosen = lastChosen
	}
}

// hash returns the seeded hash of key. The seed prevents untrusted clients from choosing keys that
// collide.
func (t *table) hash(key string) uint64 { return maphash.String(t.seed, key) }

// bucketOf returns the bucket for a hash, selected by its high bits.
func (t *table) bucketOf(hash uint64) *bucket {
	indexBits := bits.Len(uint(len(t.buckets) - 1))
	return &t.buckets[hash>>(64-indexBits)]
}

// A location is a channel together with its hash and bucket.
type location struct {
	channel *Channel
	hash    uint64
	bucket  *bucket
}

func (t *table) locate(c *Channel) location {
	hash := t.hash(c.key)
	return location{c, hash, t.bucketOf(hash)}
}

// lock locks the bucket of key, and returns the key's location. Its channel is nil if the key has
// none.
func (t *table) lock(key string) location {
	hash := t.hash(key)
	b := t.bucketOf(hash)
	b.mu.Lock()
	return location{b.find(hash, key), hash, b}
}

// lockOpen is like lock, but creates the key's channel if necessary.
func (t *table) lockOpen(key string) location {
	hash := t.hash(key)
	b := t.bucketOf(hash)
	b.mu.Lock()
	return location{b.open(hash, key), hash, b}
}

// invalidateClaims makes this node forget that it has registered in the store as the owner of its
// keys. It sets the state bit notClaimed in all channels. The node registers again for a key when a
// push to that key needs the registration.
func (t *table) invalidateClaims() {
	for i := range t.buckets {
		b := &t.buckets[i]
		b.mu.Lock()
		for _, c := range b.channels {
			for ; c != nil; c = c.next {
				c.state |= notClaimed
			}
		}
		b.mu.Unlock()
	}
}

// snapshot is the state of a channel at one moment. The zero value stands for a key without a
// channel.
type snapshot struct {
	highWater, lastStored int64
	state                 state
}

// snapshot returns the current state of c. The caller holds the bucket's lock.
func (c *Channel) snapshot() snapshot { return snapshot{c.highWater, c.lastStored, c.state} }

func (t *table) snapshotOf(key string) snapshot {
	at := t.lock(key)
	defer at.bucket.mu.Unlock()
	if c := at.channel; c != nil {
		return c.snapshot()
	}
	return snapshot{}
}

// knowsLast reports whether s.lastStored can be trusted as the ID of the key's last stored message.
// That is so if the channel has emitted the messages up to that ID, and will emit all later ones.
func (s snapshot) knowsLast() bool {
	if !s.state.has(loaded) || s.state.hasAny(outcomeUnknown|needsSync) {
		return false
	}
	// A relay drops the messages of its owner until it knows where they continue.
	if s.state.has(relayed) && !s.state.has(positioned) {
		return false
	}
	return s.lastStored <= s.highWater
}

// pin keeps the channel of key in the table until unpin is called. A pin counts as a listener of
// the channel, but receives no messages.
//
// Callers pin a channel while they read the key's last ID from the store. A push during the read
// makes that ID outdated. The pinned channel sees every such push, so it caches the ID only if the
// ID is still current. A client that subscribes afterwards then needs no second read.
func (t *table) pin(key string) location {
	at := t.lockOpen(key)
	defer at.bucket.mu.Unlock()
	at.channel.ensureExtra().pins++
	return at
}

func (t *table) unpin(at location) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	at.channel.extra.pins--
	at.channel.freeExtraIfEmpty()
	at.bucket.releaseIfUnused(at.hash, at.channel)
}
