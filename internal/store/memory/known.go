package memory

import (
	"time"

	"gopush/internal/store"
)

// known contains the recent idempotency keys in two generations. The older generation is dropped as
// a whole when its last entry has expired, so no scan is needed.
type known struct {
	newer, older generation
}

type generation struct {
	firsts map[idemID]first
	full   time.Time // from this time on, a new generation may replace this one
	over   time.Time // when its last entry expires
}

// idemID identifies an idempotency key together with the key of its message.
type idemID struct {
	key  string
	name store.IdemHash
}

// first is the original message of an idempotency key.
type first struct {
	mid     int64
	expires time.Time // end of the idempotency window
}

// find returns the ID of the original message of id, or 0 if there is none.
func (k *known) find(id idemID, now time.Time) int64 {
	for _, g := range [...]*generation{&k.newer, &k.older} {
		if f, found := g.firsts[id]; found && f.expires.After(now) {
			return f.mid
		}
	}
	return 0
}

// add records mid as the original message of id for the duration of window.
func (k *known) add(id idemID, mid int64, now time.Time, window time.Duration) {
	k.turn(now)
	expires := now.Add(window)
	if k.newer.firsts == nil {
		k.newer = generation{firsts: map[idemID]first{}, full: expires}
	}
	if expires.After(k.newer.over) {
		k.newer.over = expires
	}
	k.newer.firsts[id] = first{mid, expires}
}

// len returns how many idempotency keys are in memory.
func (k *known) len() int { return len(k.newer.firsts) + len(k.older.firsts) }

// turn drops the older generation if it has expired, and then replaces it with the newer one if
// that is due.
func (k *known) turn(now time.Time) {
	if !now.Before(k.older.over) {
		k.older = generation{}
	}
	if k.older.firsts == nil && k.newer.firsts != nil && !now.Before(k.newer.full) {
		k.older, k.newer = k.newer, generation{}
	}
}
