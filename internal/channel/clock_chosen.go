package channel

import (
	"context"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/store"
)

// Suppose that XADD stores a message with an ID that is ten minutes ahead of the clock, and that a
// client then subscribes to the key. The client starts at about the current time. When its channel
// reads the store, it finds a message above that start. A single node would conclude that another
// process has just stored the message (Hub.mayBeUnnoticed), and would post it, although it is older
// than the subscription.
//
// So each bucket remembers the highest ID that a push has chosen (bucket.lastChosen), and the node
// suspects no other process up to that ID. To remember this after a restart, the node also saves
// one ID in the store, the bound, which is at or above the chosen IDs of all buckets.
//
//	a push ──> bucket.lastChosen of its key
//	       └─> idClock.highestChosen ─ saveChosen ─> the bound in the store
//	a start:   the bound ─ loadChosen ─> bucket.lastChosen of all buckets
//
// idClock.savedChosen is the node's copy of the bound.
//
// This has two weaknesses:
//   - Pushes do not wait until the bound is saved. If the node crashes first, a new subscriber may
//     get messages that were pushed before it subscribed.
//   - Below a chosen ID, a cold channel also skips the messages of an unnoticed process. That
//     affects the bucket of the ID or, after a restart, all buckets.

const chosenSet = "node:chosen" // has one item, whose version is the bound

// noteChosen records an ID that a push has chosen, or that follows directly on such an ID. The
// caller holds the bucket's lock.
func (k *idClock) noteChosen(b *bucket, id int64) {
	b.lastChosen = max(b.lastChosen, id)
	// The next process starts its subscribers above the ID limit, so lower IDs need no bound. Only a
	// single node with a shared store has a chosenStore.
	if id > k.limit.Load() && k.chosenStore != nil {
		parallel.Raise(&k.highestChosen, id)
		k.requestRenewal() // idClock.run then calls saveChosen.
	}
}

// loadChosen reads the bound that earlier processes have saved in s, and makes saveChosen use s.
// The hub then initializes its buckets with k.savedChosen.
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
		return // This includes every node without a chosenStore, where both values stay 0.
	}
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	bound := highest + idsIn(time.Second)
	if err := k.chosenStore.PutItems(ctx, []store.Item{{Set: chosenSet, Version: bound}}); err != nil {
		return
	}
	k.savedChosen = bound
}
