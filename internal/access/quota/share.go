package quota

import (
	"maps"
	"time"
)

// No owner may fill the store alone: each may have at most the share, which is the same for all.
// What an owner has is only an estimate, because the ledger keeps a random sample of the stored
// objects, about one for each quantum of bytes. Small amounts may thus be due to chance, and the
// rules below allow for that.
//
// An owner is canonical if only the field that identifies it is set (Owner.canonical).

const (
	// assumedCapacity stands in for the capacity of a store that reports none.
	assumedCapacity = 1 << 30
	// minShareQuanta is the smallest share, as a multiple of ledger.quantum, the bytes for which one
	// sample stands. It is about 1 % of the store. A user with little data never has that many samples
	// by chance.
	minShareQuanta = 16
)

// shareLocked returns how many bytes one owner may have: half of what clients can still store. The
// share thus shrinks as the owner stores more. Of 90 MB, the first owner gets 30, which is half of
// the remaining 60. A second owner gets 20 of those, and so on. Space remains for others even if
// the ledger underestimates an owner several times over.
func (l *Limiter) shareLocked(limits Limits) int64 {
	// Without a known capacity, the share is a quarter of a store that is assumed to be large
	// enough.
	if l.space.measured.capacity == 0 {
		return max(assumedCapacity, l.ledger.totalBytes()) / 4
	}
	return max(l.space.current().room(limits.Reserve)/2, l.minShare())
}

func (l *Limiter) minShare() int64 { return minShareQuanta * l.ledger.quantum.Load() }

// checkShareLocked returns ErrShare if n more bytes would take a canonical owner above the share.
// It remembers such a refusal for the report.
func (l *Limiter) checkShareLocked(owner Owner, kind Kind, n int64, limits Limits) error {
	if l.fitsShareLocked(owner, kind, n, limits) {
		return nil
	}
	l.refusedAt.note(owner)
	return ErrShare
}

// fitsShareLocked reports whether a canonical owner may add n bytes of the given kind.
func (l *Limiter) fitsShareLocked(owner Owner, kind Kind, n int64, limits Limits) bool {
	// Without a reserve there are no shares.
	if limits.Reserve == 0 {
		return true
	}

	// The first object of an owner may have any size.
	held := l.ledger.holdingsOf(owner, kind)
	if held.total == 0 {
		return true
	}

	// To receive messages, an owner needs a little data of other kinds, such as positions, even if the
	// share is used up.
	if kind != Messages && held.ofKind < l.minShare() {
		return true
	}

	return held.total+l.guessUnreported(held)+n <= l.shareLocked(limits)
}

// guessUnreported returns the bytes that an owner may just have stored through other nodes, whose
// samples have not arrived yet. It assumes that each of them has taken as much as this node.
func (l *Limiter) guessUnreported(held holdings) int64 {
	// Sampling is random, so even an owner who stores little may have a few recent samples. Ignore
	// that many.
	byChance := l.minShare() / 2
	recentHere := max(held.recent-byChance, 0)
	otherNodes := l.others.Load()
	return recentHere * otherNodes
}

// isAtLimit reports whether a canonical owner has nearly used up the share, or was refused recently.
func (l *Limiter) isAtLimit(owner Owner) bool {
	limits := l.cfg.Limits()
	if limits.Reserve == 0 {
		return false
	}
	const noKind = "" // Only the total of all kinds is needed.
	total := l.ledger.holdingsOf(owner, noKind).total

	l.mu.Lock()
	defer l.mu.Unlock()
	isNearShare := total > l.shareLocked(limits)/5*4 // 80 %
	if isNearShare {
		return true
	}

	// A refusal alone is not enough, because one large message can be refused to an owner who has
	// almost nothing.
	_, wasRefused := l.refusedAt[owner]
	return wasRefused && total > l.minShare()/2
}

const (
	// refusalMemory is how long an owner is reported after a refusal.
	refusalMemory = time.Minute
	// maxRefused limits the owners whose refusals are remembered.
	maxRefused = 100
)

// refusals has the times at which owners last got ErrShare.
type refusals map[Owner]time.Time

// note records a refusal, unless maxRefused other owners are remembered.
func (r refusals) note(owner Owner) {
	if _, isKnown := r[owner]; isKnown || len(r) < maxRefused {
		r[owner] = time.Now()
	}
}

// forgetRefusals forgets the refusals that are older than refusalMemory.
func (l *Limiter) forgetRefusals() {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.refusedAt, func(_ Owner, at time.Time) bool { return time.Since(at) > refusalMemory })
}
