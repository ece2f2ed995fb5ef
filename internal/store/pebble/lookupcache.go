package pebble

import (
	"sync"
	"sync/atomic"
)

const (
	// maxLookups is the maximum number of lookups in a lookupCache. A full cache is emptied, and
	// commits then read their records from pebble again. The limit suffices for 16 concurrent
	// batches of 1,000 pushes, and takes about 3 MB.
	maxLookups = 16384
	// maxUnneededLookups replaces maxLookups while no commit asks for a record, for example because
	// clients only subscribe.
	maxUnneededLookups = 4096
)

// lookupCache caches the records that Info has recently read from pebble. A node calls Info before
// it appends to a key whose last ID it does not have in memory. The commit then finds the record
// here, and does not have to search the tables a second time.
//
// A reader calls lookupCache.begin before it reads, and a commit calls lookupCache.invalidate after
// it has written. So the cache never returns a record that a commit may have changed since the
// record was read.
type lookupCache struct {
	mu       sync.Mutex
	byKey    map[string]*lookup
	isNeeded bool // a commit has asked for a record since the cache was last emptied
}

// lookup is one read of a record.
type lookup struct {
	record record
	found  bool        // the key has a record
	done   atomic.Bool // the other fields are set
}

// begin registers a lookup of key. The caller then reads the record, and stores the result in the
// returned lookup.
func (l *lookupCache) begin(key string) *lookup {
	next := new(lookup)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byKey == nil {
		l.byKey = map[string]*lookup{}
	}
	if n := len(l.byKey); n >= maxLookups || n >= maxUnneededLookups && !l.isNeeded {
		clear(l.byKey)
		l.isNeeded = false
	}
	l.byKey[key] = next
	return next
}

// get returns the finished lookup of key, or nil.
func (l *lookupCache) get(key string) *lookup {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isNeeded = true
	if found := l.byKey[key]; found != nil && found.done.Load() {
		return found
	}
	return nil
}

// invalidate drops the lookups of the records that a commit has changed or removed.
func (l *lookupCache) invalidate(changed []*record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range changed {
		delete(l.byKey, r.key)
	}
}

// recordWithCaching is like instance.record, but caches the result for the next commit
// that needs it.
func (in *instance) recordWithCaching(key string) (r record, found bool, err error) {
	if r, found := in.hot.get(key); found {
		return r, true, nil
	}
	l := in.lookups.begin(key)
	r, found, err = in.record(key)
	if err == nil {
		l.record, l.found = r, found
		l.done.Store(true)
	}
	return r, found, err
}
