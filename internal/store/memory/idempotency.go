package memory

import (
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// idemKeys contains the recent idempotency keys. The brief ones are kept apart, so that they need
// not wait for the others to expire.
type idemKeys struct {
	usual, brief generations
}

// generations holds idempotency keys in two generations. The older generation is dropped as a whole
// when its last entry has expired, so no scan is needed.
type generations struct {
	newer, older generation
}

type generation struct {
	originals map[idemID]original
	closesAt  time.Time // from this time on, a new generation may replace this one
	expiresAt time.Time // when its last entry expires
}

// idemID identifies an idempotency key together with the key of its message.
type idemID struct {
	key  string
	hash store.IdemHash
}

// original is the original message of an idempotency key.
type original struct {
	id      int64
	expires time.Time // end of the idempotency window
}

// find returns the ID of the original message of idem, or 0 if there is none.
func (k *idemKeys) find(idem idemID, now time.Time) int64 {
	for _, g := range [...]*generation{&k.brief.newer, &k.brief.older, &k.usual.newer, &k.usual.older} {
		if f, found := g.originals[idem]; found && f.expires.After(now) {
			return f.id
		}
	}
	return 0
}

// add records the message id as the original of idem for the duration of window.
func (k *idemKeys) add(idem idemID, id int64, now time.Time, window time.Duration) {
	if window <= message.BriefIdemWindow {
		k.brief.add(idem, id, now, window)
	} else {
		k.usual.add(idem, id, now, window)
	}
}

// len returns how many idempotency keys are in memory.
func (k *idemKeys) len() int { return k.usual.len() + k.brief.len() }

// sweep drops the generations that have expired.
func (k *idemKeys) sweep(now time.Time) {
	k.usual.rotate(now)
	k.brief.rotate(now)
}

func (k *generations) add(idem idemID, id int64, now time.Time, window time.Duration) {
	k.rotate(now)
	expires := now.Add(window)
	if k.newer.originals == nil {
		k.newer = generation{originals: map[idemID]original{}, closesAt: expires}
	}
	if expires.After(k.newer.expiresAt) {
		k.newer.expiresAt = expires
	}
	k.newer.originals[idem] = original{id, expires}
}

func (k *generations) len() int { return len(k.newer.originals) + len(k.older.originals) }

// rotate drops the older generation if it has expired, and then replaces it with the newer one if
// that is due.
func (k *generations) rotate(now time.Time) {
	if !now.Before(k.older.expiresAt) {
		k.older = generation{}
	}
	if k.older.originals == nil && k.newer.originals != nil && !now.Before(k.newer.closesAt) {
		k.older, k.newer = k.newer, generation{}
	}
}
