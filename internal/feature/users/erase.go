package users

import (
	"context"
	"errors"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// Erased is the response to DELETE /v1/users/{user}.
type Erased struct {
	Closed
	Deleted int `json:"deleted"` // number of positions
}

// OnErase adds a function that deletes further data of a user who is being erased. Only the node on
// which Erase was called calls f, after the user's tokens have been revoked and the connections
// have been closed, and before the user's positions are deleted. If f returns message.MissingNodes,
// Erase reports these nodes. If f fails otherwise, Erase returns the error, and the backend is
// expected to repeat the request. Call OnErase before the node serves requests.
func (s *Service) OnErase(f func(ctx context.Context, user string) error) {
	s.onErase = append(s.onErase, f)
}

// Erase revokes the tokens of user, and deletes what the store holds about the user. Repeating it
// is safe. It returns the same errors as Revoke.
func (s *Service) Erase(ctx context.Context, user string) (Erased, error) {
	closed, err := s.revoke(ctx, revocation{user, terms{IsErasure: true}})
	if err != nil {
		return Erased{}, err
	}
	err = errors.Join(s.lastSeen.erase(ctx, user), s.forgetReturn(ctx, user))
	for _, f := range s.onErase {
		failure := f(ctx, user)
		if names, ok := errors.AsType[message.MissingNodes](failure); ok {
			closed.Missing = mergeNames(closed.Missing, names)
		} else {
			err = errors.Join(err, failure)
		}
	}
	if err != nil {
		// Keep the positions, because they tell the functions in which keys to look.
		return Erased{}, err
	}
	deleted, missing, err := s.positions.Erase(ctx, user)
	if err == nil {
		err = s.cfg.Quota.ForgetUser(ctx, user)
	}
	closed.Missing = mergeNames(closed.Missing, missing)
	return Erased{closed, deleted}, err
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

// forgetReturn deletes the note that user has returned after an earlier revocation.
func (s *Service) forgetReturn(ctx context.Context, user string) error {
	t, _ := s.revocations.get(user)
	note := store.Item{Set: returnedSet, Name: user, Version: max(t.version()-1, 0)}
	return timed.Items(s.cfg.Store, s.cfg.StoreTimeout).DeleteItems(ctx, []store.Item{note})
}
