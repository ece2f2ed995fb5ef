package gateway

import (
	"hash/maphash"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// userIndex finds the open connections of a user, in all loops. The connections of one user form a
// linked list. The index is divided into shards, so that listing the users does not hold a lock for
// long.
type userIndex struct {
	// These fields are set by Init and never change.
	observer     UserObserver // may be nil
	clientPrefix string       // distinguishes the client IDs of this process from those of others
	clientKey    uint64

	count  atomic.Int64 // number of users
	shards [256]userShard
}

// userSeed keeps clients from choosing user IDs that all fall into one shard.
var userSeed = maphash.MakeSeed()

type userShard struct {
	// mu is held while the observer is called, so that the calls for one user are in order.
	mu     sync.Mutex
	newest map[string]*identifiedConn // the head of each user's list
}

// Init prepares x for use. The observer may be nil.
func (x *userIndex) Init(observer UserObserver) {
	const lowestWithNineDigits = 36 * 36 * 36 * 36 * 36 * 36 * 36 * 36
	x.observer, x.clientKey = observer, rand.Uint64()
	x.clientPrefix = strconv.FormatUint(lowestWithNineDigits+rand.Uint64N(35*lowestWithNineDigits), 36)
}

func (x *userIndex) shard(user string) *userShard {
	return &x.shards[maphash.String(userSeed, user)%uint64(len(x.shards))]
}

// Add adds a connection of user. It returns a copy of the user's ID for the connection to keep,
// because the argument may be part of a larger string, such as a token. It reports false and adds
// nothing if the user already has "limit" connections; 0 means no limit.
func (x *userIndex) Add(user string, entry *identifiedConn, limit int) (string, bool) {
	s := x.shard(user)
	s.mu.Lock()
	defer s.mu.Unlock()
	user = strings.Clone(user)
	for other := s.newest[user]; other != nil && limit > 0; other = other.next {
		limit--
		if limit == 0 {
			return user, false
		}
	}
	entry.next = s.newest[user]
	s.newest = with(s.newest, user, entry)
	if entry.next != nil {
		entry.next.prev = entry
	} else {
		x.count.Add(1)
		if x.observer != nil {
			x.observer.Online(user)
		}
	}
	return user, true
}

// Remove removes a connection of user, if the index has it.
func (x *userIndex) Remove(user string, entry *identifiedConn) {
	s := x.shard(user)
	s.mu.Lock()
	defer s.mu.Unlock()
	prev, next := entry.prev, entry.next
	entry.prev, entry.next = nil, nil
	if next != nil {
		next.prev = prev
	}
	switch {
	case prev != nil:
		prev.next = next
	case next != nil:
		s.newest[user] = next
	case s.newest[user] == entry:
		s.newest = without(s.newest, user)
		x.count.Add(-1)
		if x.observer != nil {
			x.observer.Offline(user)
		}
	}
}

// Numbers returns the Session.Number of each connection of user.
func (x *userIndex) Numbers(user string) (all []uint64) {
	s := x.shard(user)
	s.mu.Lock()
	defer s.mu.Unlock()
	for entry := s.newest[user]; entry != nil; entry = entry.next {
		all = append(all, entry.number)
	}
	return all
}

// HasUser reports whether user has an open connection to this node. It does not wait for the loops.
func (g *Gateway) HasUser(user string) bool {
	s := g.users.shard(user)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest[user] != nil
}

// NumUsers returns the number of users who have an open connection to this node.
func (g *Gateway) NumUsers() int { return int(g.users.count.Load()) }

// Users returns the users who have an open connection to this node, in no particular order. No lock
// is held while the caller handles a user. Users who connect or disconnect meanwhile may or may not
// be included.
func (g *Gateway) Users() iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range g.users.shards {
			s := &g.users.shards[i]
			s.mu.Lock()
			names := slices.Collect(maps.Keys(s.newest))
			s.mu.Unlock()
			for _, user := range names {
				if !yield(user) {
					return
				}
			}
		}
	}
}
