package channel

import (
	"context"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/store"
)

// An ID that XADD chooses raises neither bucket.lastID nor the ID limit, so it can be above the
// start ID of a later subscriber. A single node must not take such a message for a new one of
// another process (Hub.mayBeUnnoticed). So each bucket remembers its highest chosen ID, and the
// store keeps one bound for the next process. That has two limits:
//   - Pushes do not wait until the bound is saved. If the node crashes first, a new subscriber may
//     get messages that were pushed before it subscribed.
//   - Below a chosen ID, a cold channel also skips the messages of an unnoticed process. That
//     affects the bucket of the ID or, after a restart, all buckets.

const chosenSet = "node:chosen" // has one item, whose version is the bound

// noteChosen records an ID that a push has chosen, or that follows directly on such an ID. The
// caller holds the bucket's lock.
func (k *idClock) noteChosen(b *bucket, id int64) {
	b.lastChosen = max(b.lastChosen, id)
	// The next process starts its subscribers above the limit, so lower IDs need no bound.
	if id > k.limit.Load() && k.chosenStore != nil {
		parallel.Raise(&k.highestChosen, id)
		k.requestRenewal()
	}
}

// loadChosen reads the bound that earlier processes have saved in s, and makes saveChosen use s.
func (k *idClock) loadChosen(ctx context.Context, s store.Items) error {
	items, err := s.GetItems(ctx, chosenSet, []string{""})
	if err != nil {
		return err
	}
	if items[0] != nil {
		k.savedChosen = items[0].Version
	}
	k.chosenStore = s
	return nil
}

// saveChosen raises the bound in the store if necessary. It adds a margin, so that most pushes
// cause no write. The store reports its own failures, and the next call tries again.
func (k *idClock) saveChosen(ctx context.Context) {
	highest := k.highestChosen.Load()
	if highest <= k.savedChosen {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	bound := highest + idsIn(time.Second)
	if err := k.chosenStore.PutItems(ctx, []store.Item{{Set: chosenSet, Version: bound}}); err != nil {
		return
	}
	k.savedChosen = bound
}
