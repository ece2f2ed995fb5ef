package streams

// A full store may refuse the message with which the owner deletes a stream, and would then stay
// full for ever. So the stream is removed from the store directly. Such a store refuses new streams
// and forks too, so the key cannot be used again in the meantime. Live readers get no message.

import (
	"context"
	"errors"

	"gopush/internal/message"
	"gopush/internal/store"
)

// isStoreFull reports whether a request may have failed with err because the store is full.
func (s *Service) isStoreFull(err error) bool {
	health, ok := s.cfg.Store.(store.Health)
	return ok && errors.Is(err, message.ErrUnavailable) && health.Healthy() != nil
}

// removeIfGone removes a stream that has expired or was deleted, and reports whether it did.
func (s *Service) removeIfGone(ctx context.Context, key string) bool {
	if _, err := s.live(ctx, key); err != ErrNotFound && err != ErrDeleted {
		return false
	}
	removed, _ := s.removeDirectly(ctx, key) // The leader checks the stream again.
	return removed
}

// removeDirectly removes a stream without its owner, and reports whether it did. It keeps a stream
// while one of its forks exists.
func (s *Service) removeDirectly(ctx context.Context, key string) (removed bool, err error) {
	r, id, err := s.head(ctx, key)
	if err == nil {
		err = s.loadTables(ctx, key, &r, id)
	}
	if err != nil {
		return false, err
	}
	for _, f := range r.forks {
		if exists, err := s.forkExists(ctx, f); exists || err != nil {
			return false, err
		}
	}
	if _, err = s.cfg.Store.Delete(ctx, key); err == nil && r.Origin.Key != "" {
		s.removeIfGone(ctx, r.Origin.Key)
	}
	return err == nil, err
}
