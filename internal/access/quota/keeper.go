package quota

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemlog"
)

// The ledger estimates each owner's bytes from samples. A sample describes one randomly chosen
// object that a client has stored, such as a message. Nodes share their samples as items:
//
//	       ── save: this node's new samples ───────────────>
//	ledger <─ load: those of other nodes and earlier runs ── store
//	       ── examine: does the object still exist? ───────>

// Store is the part of store.Backend that the package uses.
type Store interface {
	store.Items
	Info(ctx context.Context, key string) (store.Info, error)
	PendingRange(ctx context.Context, key, group string, f message.PendingFilter) ([]message.Pending, error)
	Consumers(ctx context.Context, key, group string) ([]message.Consumer, error)
}

const (
	// syncInterval is how often a node saves its new samples, and reads those of other nodes.
	syncInterval = time.Second
	// A node reads the samples of the last syncOverlap again, because they are saved with a delay.
	syncOverlap = 5 * time.Second
	// Once in reloadInterval it reads all, and so finds those that were saved even later.
	reloadInterval = time.Minute
)

// keeper keeps a ledger in step with the store. It removes the samples whose objects no longer
// exist, so no feature has to report that its data has expired or was trimmed, replaced or deleted.
// One goroutine uses it.
type keeper struct {
	ledger   *ledger
	store    Store
	timeout  time.Duration
	isShared func() bool      // reports whether other nodes may write samples
	isUrgent func(Owner) bool // reports whether an owner is at the limit

	follower *itemlog.Follower
	reloaded time.Time // when the last read of all samples began
}

func newKeeper(l *Limiter, isShared func() bool) *keeper {
	return &keeper{
		ledger:   l.ledger,
		store:    l.cfg.Store,
		timeout:  l.cfg.StoreTimeout,
		isShared: isShared,
		isUrgent: l.isAtLimit,
		follower: itemlog.Follow(syncOverlap, time.Now),
	}
}

// sync does the work of one syncInterval.
func (k *keeper) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()

	// Each step is useful even if another one fails.
	loadErr := k.load(ctx)
	saveErr := k.save(ctx)
	examineErr := k.examine(ctx)
	k.ledger.recount()
	return errors.Join(loadErr, saveErr, examineErr)
}

// needsSaving reports whether s must be written to the store now.
func (s *sample) needsSaving() bool {
	// Most pending entries are acknowledged at once, and writing their samples would be wasted work.
	// So such a sample waits until keeper.examine has found that its entries are still pending.
	if s.Place.Form == formPending && !s.isSeen {
		return false
	}
	return !s.isSaved
}

// save writes the new samples to the store.
func (k *keeper) save(ctx context.Context) error {
	unsaved := slices.DeleteFunc(k.ledger.list(), func(s *sample) bool { return !s.needsSaving() })
	for page := range slices.Chunk(unsaved, pageSize) {
		items := make([]store.Item, len(page))
		for i, s := range page {
			items[i] = s.item()
			items[i].Value, _ = json.Marshal(s) // A sample can always be encoded.
		}
		if err := k.store.PutItems(ctx, items); err != nil {
			return fmt.Errorf("save samples: %w", err)
		}
		for _, s := range page {
			s.isSaved = true
		}
	}
	return nil
}

// load reads the samples that this node does not have yet. Once in reloadInterval it reads all
// samples. In between, it reads the recent ones, and only if other nodes may have written any.
func (k *keeper) load(ctx context.Context) error {
	now := time.Now()
	readsAll := now.Sub(k.reloaded) >= reloadInterval
	if !readsAll && !k.isShared() {
		return nil
	}

	stored, err := k.read(ctx, readsAll)
	if err != nil {
		return err
	}
	if readsAll {
		k.reloaded = now
	}

	var replaced []*sample
	k.ledger.update(func(samples map[sampleID]*sample) { replaced = merge(samples, stored, readsAll) })
	return deleteSamples(ctx, k.store, replaced)
}

// read returns all stored samples, or only the recent ones. A read of all samples also agrees on
// the salt. Both kinds go through k.follower, which remembers where the next recent samples begin.
func (k *keeper) read(ctx context.Context, readsAll bool) (stored []*sample, err error) {
	err = k.follower.Sync(ctx, func(ctx context.Context, recentFrom, _ time.Time) (err error) {
		if readsAll {
			k.agreeOnSalt(ctx)
			stored, err = readSamples(ctx, k.store, "")
		} else {
			stored, err = readSamples(ctx, k.store, timePrefix(recentFrom))
		}
		return err
	})
	return stored, err
}

// merge adds the stored samples to the map. If several nodes have sampled one object, it keeps the
// newest sample, and returns the others. If the stored samples are complete, it also removes the
// samples that were deleted from the store.
func merge(samples map[sampleID]*sample, stored []*sample, isComplete bool) (replaced []*sample) {
	isStored := make(map[sampleID]bool, len(stored))
	for _, s := range stored {
		isStored[s.id] = true
		known := samples[s.id]
		if known == nil {
			samples[s.id] = s
			continue
		}

		// The store keeps the time in milliseconds.
		switch storedAt, knownAt := s.created.UnixMilli(), known.created.UnixMilli(); {
		case storedAt == knownAt:
			// Both are the same sample.
		case storedAt > knownAt:
			samples[s.id] = s
			replaced = append(replaced, known)
		default:
			replaced = append(replaced, s)
		}
	}

	if isComplete {
		maps.DeleteFunc(samples, func(id sampleID, s *sample) bool { return s.isSaved && !isStored[id] })
	}
	return replaced
}

// agreeOnSalt uses the salt in the store, or stores this node's salt if there is none. The salt
// determines which objects become samples, so all nodes need the same one. After a failure the node
// keeps its salt until the next attempt, and may count some objects twice.
func (k *keeper) agreeOnSalt(ctx context.Context) {
	own := store.Item{Set: saltSet, Value: []byte(*k.ledger.salt.Load())}
	if agreed, _, err := k.store.CreateItem(ctx, own); err == nil {
		k.ledger.salt.Store(new(string(agreed.Value)))
	}
}
