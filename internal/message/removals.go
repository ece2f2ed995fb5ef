package message

import (
	"errors"
	"hash/maphash"
	"sync/atomic"
)

// ErrRemoved is the error for a request during which the backend has removed the client from the
// key. The permission for the request may be older than the removal, so the client must ask again.
var ErrRemoved = errors.New("the client was unsubscribed while its request was in progress")

// Removals records when the backend has removed users from keys on this node. A node finds and ends
// existing subscriptions by itself. Removals is for the permissions that it cannot find: those of
// requests in progress, and those that a connection remembers for later requests.
//
// Its size is fixed, so Since can report a removal that concerned another user or key. After such a
// false positive, the backend is asked again, or one XACK command does not advance the device's
// position. The zero value is ready to use, and a nil *Removals has no removals. It is safe for
// concurrent use.
type Removals struct {
	count atomic.Uint64
	// latest has, for each hash of a user and a key, the value of count after the latest removal.
	latest [1 << 14]atomic.Uint64
}

// Removal says who has been removed from which keys.
type Removal struct {
	User     string // empty for the anonymous clients, or if AllUsers is set
	Key      string // empty for all keys
	AllUsers bool
}

var removalSeed = maphash.MakeSeed()

func (r *Removals) slot(removal Removal) *atomic.Uint64 {
	return &r.latest[maphash.Comparable(removalSeed, removal)%uint64(len(r.latest))]
}

// Add records a removal.
func (r *Removals) Add(removal Removal) {
	slot, count := r.slot(removal), r.count.Add(1)
	for old := slot.Load(); old < count && !slot.CompareAndSwap(old, count); {
		old = slot.Load()
	}
}

// Count returns the number of removals so far. Call it before a permission is obtained, and pass
// the result to Since when the permission is used.
func (r *Removals) Count() uint64 {
	if r == nil {
		return 0
	}
	return r.count.Load()
}

// Since reports whether user may have been removed from key since Count returned count.
func (r *Removals) Since(count uint64, user, key string) bool {
	return r.Count() != count && (r.slot(Removal{User: user, Key: key}).Load() > count ||
		r.slot(Removal{User: user}).Load() > count || r.slot(Removal{Key: key, AllUsers: true}).Load() > count)
}
