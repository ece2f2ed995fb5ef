package memory

import (
	"context"
	"fmt"
	"maps"
	"time"

	"gopush/internal/store"
)

// ownerRetention is how long the store keeps the owner of a key.
const ownerRetention = 7 * 24 * time.Hour

// claim is the owner of a key and the time of its claim.
type claim struct {
	store.Owner
	claimedAt time.Time
}

// BeginEpoch implements store.Epochs.
func (s *Store) BeginEpoch(ctx context.Context, known int64) (store.Epoch, error) {
	if err := s.lock(ctx); err != nil {
		return store.Epoch{}, err
	}
	defer s.mu.Unlock()
	s.beginEpoch(max(s.epoch.Number, known) + 1)
	return s.epoch, nil
}

// beginEpoch begins an epoch whose floor is not below any current limit.
func (s *Store) beginEpoch(number int64) {
	s.epoch = store.Epoch{Number: number, LowerBound: max(s.epoch.LowerBound, s.highestLimit())}
}

// SetLimitIn implements store.Epochs.
func (s *Store) SetLimitIn(ctx context.Context, epoch int64, node string, limit int64) (store.Epoch, error) {
	if err := s.lock(ctx); err != nil {
		return store.Epoch{}, err
	}
	defer s.mu.Unlock()
	if s.epoch.Number > epoch {
		return s.epoch, nil
	}
	s.setLimit(node, limit)
	if s.epoch.Number < epoch {
		s.beginEpoch(epoch + 1)
	}
	return s.epoch, nil
}

// ClaimKey implements store.Epochs.
func (s *Store) ClaimKey(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	if err := s.lock(ctx); err != nil {
		return store.Info{}, err
	}
	defer s.mu.Unlock()
	now := s.cfg.Now()
	s.sweep(now, 1)
	if err := s.checkOwner(key, &owner); err != nil {
		return store.Info{}, fmt.Errorf("own %q: %w", key, err)
	}
	s.owners[key] = claim{owner, now}
	return s.info(key), nil
}

// checkOwner returns a *store.OwnedError if the registered owner of key locks out owner.
func (s *Store) checkOwner(key string, owner *store.Owner) error {
	current, found := s.owners[key]
	if found && (current.Epoch > owner.Epoch || current.Epoch == owner.Epoch && (current.Name != owner.Name || current.Generation > owner.Generation)) {
		return &store.OwnedError{Epoch: current.Epoch}
	}
	return nil
}

// sweepOwners removes the claims that are older than ownerRetention.
func (s *Store) sweepOwners(now time.Time) {
	maps.DeleteFunc(s.owners, func(_ string, o claim) bool { return now.Sub(o.claimedAt) >= ownerRetention })
}
