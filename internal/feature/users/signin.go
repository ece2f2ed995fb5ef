package users

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/store"
)

// SignIn notes that a backend has seen user sign in at the given Unix second. That counts as a new
// token, so the user is woken again. It fails if the store does, and with auth.ErrRevoked if a
// revocation covers that time.
func (s *Service) SignIn(ctx context.Context, user string, at int64) error {
	ctx, cancel := context.WithTimeout(ctx, 2*s.cfg.StoreTimeout)
	defer cancel()
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	// As in Accept, the terms are read first, so that the call cannot lift a revocation that
	// follows.
	t, isRevoked := s.revocations.get(user)
	if !isRevoked {
		return nil
	}
	if s.Revoked(user, at) {
		return auth.ErrRevoked
	}
	// Unlike Accept, this waits for the write, because no later connection of the user may repeat
	// it.
	returned := store.Item{Set: returnedSet, Name: user, Version: t.version(), Expires: time.Unix(t.end(), 0)}
	if err := s.cfg.Store.PutItems(ctx, []store.Item{returned}); err != nil {
		return fmt.Errorf("record the sign-in: %w", err)
	}
	s.revocations.markReturned(user, t.version())
	return nil
}
