package quota

import (
	"context"
	"maps"
	"slices"
	"time"

	"gopush/internal/store"
)

const (
	// assumedCapacity stands in for the capacity of a store that reports none.
	assumedCapacity = 1 << 30
	// minShareQuanta is the smallest share, as a multiple of ledger.quantum, the bytes for which one
	// sample stands. It is about 1 % of the store. A user with little data never has that many samples
	// by chance.
	minShareQuanta = 16

	// refusalMemory is how long an owner is reported after a refusal.
	refusalMemory = time.Minute
	// maxRefused limits the owners whose refusals are remembered.
	maxRefused = 100
)

// Check returns ErrShare, ErrReserve or ErrTotal if the owner may not add data of the given kind
// now, and otherwise nil. It does not block. A nil Limiter allows everything.
//
// It is for all data but published messages. Such data has no rate limit, and an owner whose share
// is used up by other kinds may still have a little of it.
func (l *Limiter) Check(owner Owner, kind Kind) error {
	if l == nil {
		return nil
	}
	limits := l.cfg.Limits()
	l.mu.Lock()
	err := l.space.check(kind.reserve(limits.Reserve), 0)
	if err == nil {
		err = l.checkShareLocked(owner.canonical(), kind, 0, limits)
	}
	l.mu.Unlock()
	if err != nil {
		l.counters[err].Inc()
		l.cfg.Log.Debug("client write refused", "owner", owner, "kind", kind, "err", err)
	}
	return err
}

// Charge records that the objects are about to be stored for the owner, or have just been stored.
// Charging an item, a group, a consumer or a key again changes nothing, on any node. The charge ends
// by itself when the object leaves the store, or if it never arrives there. Charge does not block.
// On a nil Limiter it does nothing.
func (l *Limiter) Charge(owner Owner, objects ...Object) {
	if l == nil {
		return
	}
	for i := range objects {
		added := l.ledger.charge(owner.canonical(), &objects[i])

		// Admit has already subtracted published messages from the free space.
		if added > 0 && objects[i].place.Form != formMessage {
			l.mu.Lock()
			l.space.admitted += added
			l.mu.Unlock()
		}
	}
}

// checkShareLocked returns ErrShare if n more bytes would take a canonical owner above the share.
// It remembers such a refusal for the report.
func (l *Limiter) checkShareLocked(owner Owner, kind Kind, n int64, limits Limits) error {
	if l.fitsShareLocked(owner, kind, n, limits) {
		return nil
	}
	if _, isKnown := l.refusedAt[owner]; isKnown || len(l.refusedAt) < maxRefused {
		l.refusedAt[owner] = time.Now()
	}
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

	// This node does not know yet what the owner has just stored through other nodes. It assumes
	// that each of them has taken as much as this node. A few recent samples may have been taken by
	// chance, so the recent bytes count only above half of the smallest share.
	recentHere := max(held.recent-l.minShare()/2, 0)
	recentElsewhere := recentHere * l.others.Load()
	return held.total+recentElsewhere+n <= l.shareLocked(limits)
}

// shareLocked returns how many bytes one owner may have: half of what clients can still store. The
// share thus shrinks as the owner stores more. Of 90 MB, the first owner gets 30, which is half of
// the remaining 60. A second owner gets 20 of those, and so on. Space remains for others even if the
// ledger underestimates an owner several times over.
func (l *Limiter) shareLocked(limits Limits) int64 {
	// Without a known capacity, the share is a quarter of a store that is assumed to be large enough.
	if l.space.capacity == 0 {
		return max(assumedCapacity, l.ledger.totalBytes()) / 4
	}
	return max(l.space.room(limits.Reserve)/2, l.minShare())
}

func (l *Limiter) minShare() int64 { return minShareQuanta * l.ledger.quantum.Load() }

// isAtLimit reports whether a canonical owner has nearly used up the share, or was refused recently.
func (l *Limiter) isAtLimit(owner Owner) bool {
	limits := l.cfg.Limits()
	if limits.Reserve == 0 {
		return false
	}
	total := l.ledger.holdingsOf(owner, "").total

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

// forgetRefusals forgets the refusals that are older than refusalMemory.
func (l *Limiter) forgetRefusals() {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.refusedAt, func(_ Owner, at time.Time) bool { return time.Since(at) > refusalMemory })
}

// ForgetUser removes the samples that name a user from the store, for erasing the user. Other nodes
// forget them within a minute.
func (l *Limiter) ForgetUser(ctx context.Context, user string) error {
	if l == nil || user == "" {
		return nil
	}

	l.ledger.update(func(samples map[sampleID]*sample) {
		maps.DeleteFunc(samples, func(_ sampleID, s *sample) bool { return s.Owner.User == user })
	})

	_, err := store.RemoveDurably(ctx, l.cfg.Store, sampleSet, func() (int, error) {
		stored, err := readSamples(ctx, l.cfg.Store, "")
		if err != nil {
			return 0, err
		}
		ofUser := slices.DeleteFunc(stored, func(s *sample) bool { return s.Owner.User != user })
		return len(ofUser), deleteSamples(ctx, l.cfg.Store, ofUser)
	})
	return err
}
