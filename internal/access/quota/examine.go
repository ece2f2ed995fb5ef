package quota

import (
	"context"
	"time"

	"gopush/internal/base/parallel"
)

// A sample is one stored object, such as a message, that stands for many similar ones in the bytes
// that their owner is charged. To learn when those bytes are free again, the keeper looks the
// samples' objects up in the store, a limited number in each round, and removes the samples of
// those that have gone.

const (
	// writeDelay is how long an object may take to appear in the store after it was charged.
	writeDelay = 30 * time.Second
	// maxStoreCalls limits the samples that are examined concurrently.
	maxStoreCalls = 4
)

// examine is one round. It removes the samples whose objects have expired, or are no longer in the
// store.
func (k *keeper) examine(ctx context.Context) error {
	now := time.Now()
	expired, due := k.selectDue(now)                  // due: it is time for another look
	planned := planRound(due)                         // as many as fit into one round
	source := newConsumerLists(ctx, k.store, planned) // the store, but it lists each group only once

	// A failed look does not keep the other samples from being removed.
	gone, lookErr := findGone(ctx, source, planned, now)
	if err := k.remove(ctx, append(expired, gone...)); err != nil {
		return err
	}
	return lookErr
}

// findGone looks up the objects of the samples in the store, and returns the samples whose objects
// no longer exist. It records in each sample what it has found. The result is valid even after an
// error.
func findGone(ctx context.Context, source Store, samples []*sample, now time.Time) (gone []*sample, err error) {
	isGone := make([]bool, len(samples))
	err = parallel.Each(len(samples), maxStoreCalls, func(i int) error {
		s := samples[i]
		s.examined = now // Even after an error, so that a damaged key does not block the others.
		found, err := s.Place.lookUp(ctx, source)
		if err != nil {
			return err
		}
		s.note(found)
		isGone[i] = !found.exists && !s.mayStillArrive(now)
		return nil
	})

	for i, s := range samples {
		if isGone[i] {
			gone = append(gone, s)
		}
	}
	return gone, err
}

// remove deletes samples from the store, and then from the ledger.
func (k *keeper) remove(ctx context.Context, ended []*sample) error {
	if err := deleteSamples(ctx, k.store, ended); err != nil {
		return err
	}
	k.ledger.update(func(samples map[sampleID]*sample) {
		for _, s := range ended {
			delete(samples, s.id)
		}
	})
	return nil
}

// note records what a look at the store has found out about the object of s.
func (s *sample) note(found finding) {
	if found.exists {
		s.isSeen = true
	}
	if found.messageID != 0 {
		s.Place.To = found.messageID
	}
}

// mayStillArrive reports whether the object of s may be missing only because its write has not
// reached the store yet.
func (s *sample) mayStillArrive(now time.Time) bool {
	// Pending entries are charged after their write, so they were stored even if no look saw them.
	wasStored := s.isSeen || s.Place.Form == formPending
	return !wasStored && now.Sub(s.created) < writeDelay
}
