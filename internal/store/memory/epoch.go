package memory

import (
	"context"
	"fmt"
	"maps"
	"time"

	"gopush/internal/store"
)

// rememberOwner is how long the store keeps the owner of a key.
const rememberOwner = 7 * 24 * time.Hour

// owned is the owner of a key and the time of its claim.
type owned struct {
	store.Owner
	came time.Time
}

// BeginEpoch implements store.Epochs.
func (s *Store) BeginEpoch(ctx context.Context, known int64) (store.Epoch, error) {
	if err := s.lock(ctx); err != nil {
		return store.Epoch{}, err
	}
	defer s.mu.Unlock()
	s.begin(max(s.epoch.Number, known) + 1)
	return s.epoch, nil
}

// begin begins an epoch whose floor is not below any current limit.
func (s *Store) begin(number int64) {
	s.epoch = store.Epoch{Number: number, Floor: max(s.epoch.Floor, s.highestLimit())}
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
		s.begin(epoch + 1)
	}
	return s.epoch, nil
}

// Own implements store.Epochs.
func (s *Store) Own(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	if err := s.lock(ctx); err != nil {
		return store.Info{}, err
	}
	defer s.mu.Unlock()
	now := s.cfg.Now()
	s.sweep(now, 1)
	if err := s.mayOwn(key, &owner); err != nil {
		return store.Info{}, fmt.Errorf("own %q: %w", key, err)
	}
	s.owners[key] = owned{owner, now}
	return s.info(key), nil
}

// mayOwn returns a *store.OwnedError if the registered owner of key locks out owner.
func (s *Store) mayOwn(key string, owner *store.Owner) error {
	has, found := s.owners[key]
	if found && (has.Epoch > owner.Epoch || has.Epoch == owner.Epoch && (has.Name != owner.Name || has.Generation > owner.Generation)) {
		return &store.OwnedError{Epoch: has.Epoch}
	}
	return nil
}

// sweepOwners removes the claims that are older than rememberOwner.
func (s *Store) sweepOwners(now time.Time) {
	maps.DeleteFunc(s.owners, func(_ string, o owned) bool { return now.Sub(o.came) >= rememberOwner })
}
