package redis

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"gopush/internal/store"
)

// checkedAppends is the number of recent appends that a node looks for on a changed server. The
// latest would be enough, but replies do not always arrive in the order of execution.
const checkedAppends = 256

// A seenAppend is an append that Redis has acknowledged.
type seenAppend struct {
	key    string
	id     int64
	date   int64 // see witness
	number int   // the position among all appends of this node, from 1
}

// recentAppends holds a node's latest appends. It is safe for concurrent use. It has a fixed number
// of places, so a new append displaces an earlier one:
//
//	Deployment     Places             A new append displaces
//	one master     checkedAppends     the oldest append
//	Redis Cluster  one for each slot  the previous append to its slot
//
// In a Redis Cluster, the working shards thus never displace the appends of a shard that has
// failed.
type recentAppends struct {
	isCluster bool

	mu     sync.Mutex
	places []seenAppend // An unused place has the zero value.
	count  int          // of all appends so far
}

func newRecentAppends(isCluster bool) *recentAppends {
	if isCluster {
		return &recentAppends{isCluster: true, places: make([]seenAppend, slotCount)}
	}
	return &recentAppends{places: make([]seenAppend, checkedAppends)}
}

// add remembers the entries that Redis has, according to their results.
func (r *recentAppends) add(entries []store.Entry, results []error, date int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, err := range results {
		if err == nil {
			r.addNew(entries[i].Key, entries[i].ID, date)
		} else if duplicate, ok := errors.AsType[*store.DuplicateError](err); ok {
			r.addOriginal(entries[i].Key, duplicate.ID, date)
		}
	}
}

// addNew remembers a message that has just been stored. The caller must hold r.mu.
func (r *recentAppends) addNew(key string, id, date int64) {
	r.count++
	a := seenAppend{key, id, date, r.count}
	r.places[r.placeOf(a)] = a
}

// addOriginal remembers the message that a duplicate has repeated, because the node may never have
// learned that it was stored. That message may be old, so it displaces no later one. The caller
// must hold r.mu.
func (r *recentAppends) addOriginal(key string, id, date int64) {
	r.count++
	a := seenAppend{key, id, date, r.count}
	if i := r.placeOf(a); a.id > r.places[i].id {
		r.places[i] = a
	}
}

func (r *recentAppends) placeOf(a seenAppend) int {
	if r.isCluster {
		return slotOfKey(a.key)
	}
	return a.number % checkedAppends
}

// latest returns up to checkedAppends appends to s that are newer than the given date, newest
// first.
func (r *recentAppends) latest(s *shard, after int64) []seenAppend {
	r.mu.Lock()
	all := slices.Clone(r.places)
	r.mu.Unlock()

	all = slices.DeleteFunc(all, func(a seenAppend) bool {
		isUnused := a.number == 0
		return isUnused || a.date <= after || !s.hasSlot(slotOfKey(a.key))
	})
	slices.SortFunc(all, func(a, b seenAppend) int { return cmp.Compare(b.number, a.number) })
	return all[:min(len(all), checkedAppends)]
}

func (r *recentAppends) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.places)
}
