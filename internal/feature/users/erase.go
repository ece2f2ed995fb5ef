package users

import (
	"context"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// Erased is the response to DELETE /v1/users/{user}.
type Erased struct {
	Closed
	Deleted int `json:"deleted"` // number of positions
	// Pending means that the leader will finish the erasure.
	Pending bool   `json:"pending,omitempty"`
	Warning string `json:"warning,omitempty"` // names the namespaces whose keys remain
}

// An Eraser erases users. *erasure.Service implements the interface and documents the methods.
type Eraser interface {
	Erase(ctx context.Context, user string) (Erased, error)
	IsPending(ctx context.Context, user string) (bool, error)
}

// RevokeForErasure is like Revoke, and also tells all nodes to store nothing more about user.
func (s *Service) RevokeForErasure(ctx context.Context, user string) (Closed, error) {
	return s.revoke(ctx, revocation{user, terms{IsErasure: true}})
}

// EraseVisits deletes what shows that user was online up to the given time.
func (s *Service) EraseVisits(ctx context.Context, user string, until time.Time) error {
	t, _ := s.revocations.get(user)
	return timed.Items(s.cfg.Store, s.cfg.StoreTimeout).DeleteItems(ctx, []store.Item{
		{Set: seenSet, Name: user, Version: until.UnixMilli()},
		// This is the note of a return after an earlier revocation.
		{Set: returnedSet, Name: user, Version: max(t.version()-1, 0)},
	})
}

// WasErased reports whether user was erased after the given time, or in the same second. Work that
// began at that time must then store nothing about the user. WasErased does no I/O.
func (s *Service) WasErased(user string, after time.Time) bool {
	t, _ := s.revocations.get(user)
	return t.IsErasure && after.Unix() < t.Cutoff
}

// ErasedAt returns when user was last erased. It returns the zero time if the user was never
// erased, or if the revocation has ended. It does no I/O.
func (s *Service) ErasedAt(user string) time.Time {
	if t, _ := s.revocations.get(user); t.lastErasure() != 0 {
		return time.UnixMilli(t.lastErasure())
	}
	return time.Time{}
}
