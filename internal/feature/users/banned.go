package users

import (
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/store"
)

// A user counts as banned from a revocation until the user returns, which means that a node accepts
// a credential of the user. A banned user keeps all positions, but is not woken. So the revocation
// is kept for as long as these positions, even if the tokens are revoked for a shorter time.

// returnedSet has an item for each user who has returned. Its version is terms.version.
const returnedSet = "users:returned"

// Accept is like Revoked, but for a credential that is valid otherwise, and with the opposite
// result. If it returns true, the user no longer counts as banned, and later revocations cover the
// credential. Accept does no I/O.
func (s *Service) Accept(user string, issuedAt int64) bool {
	// Get the terms before the check, so that the credential cannot lift a revocation that follows.
	t, isRevoked := s.revocations.get(user)
	if isRevoked && s.Revoked(user, issuedAt) {
		return false
	}
	if isRevoked && !t.hasReturned {
		s.revocations.markReturned(user, t.version())
		s.notes.add(store.Item{Set: returnedSet, Name: user, Version: t.version(), Expires: time.Unix(t.end(), 0)})
	}
	s.noteIfAhead(user, issuedAt)
	return true
}

// Banned returns those of the given users whose tokens were revoked, and who have not returned
// since. Call AwaitNewRevocations first if the result must reflect all revocations. Banned reads
// the store only for users with a revocation.
func (s *Service) Banned(ctx context.Context, users []string) (banned []string, err error) {
	var revoked []revocation
	now := s.cfg.Now().Unix()
	for _, user := range users {
		if t, ok := s.revocations.get(user); ok && !t.hasReturned && now < t.end() {
			revoked = append(revoked, revocation{user, t})
		}
	}
	for part := range slices.Chunk(revoked, itemsPerCall) {
		if banned, err = s.appendBanned(ctx, banned, part); err != nil {
			return nil, fmt.Errorf("read which users have returned: %w", err)
		}
	}
	return banned, nil
}

// RevokedAt returns when the tokens of user were last revoked, or the zero time. It does no I/O.
func (s *Service) RevokedAt(user string) time.Time {
	if t, ok := s.revocations.get(user); ok {
		return time.UnixMilli(t.version())
	}
	return time.Time{}
}

// appendBanned appends the users of those revocations for which the store knows of no return.
func (s *Service) appendBanned(ctx context.Context, banned []string, revoked []revocation) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StoreTimeout)
	defer cancel()
	names := make([]string, len(revoked))
	for i := range revoked {
		names[i] = revoked[i].User
	}
	returns, err := s.cfg.Store.GetItems(ctx, returnedSet, names)
	sightings := make([]*store.Item, len(names))
	if err == nil && slices.ContainsFunc(revoked, func(r revocation) bool { return r.Made == 0 }) {
		sightings, err = s.cfg.Store.GetItems(ctx, seenSet, names)
	}
	if err != nil {
		return nil, err
	}
	for i, r := range revoked {
		if returns[i] != nil && returns[i].Version >= r.version() || r.Made == 0 && isSeenAfter(sightings[i], r.Cutoff) {
			s.revocations.markReturned(r.User, r.version())
		} else {
			banned = append(banned, r.User)
		}
	}
	return banned, nil
}

// isSeenAfter reports whether an item of seenSet shows that its user has connected after a
// revocation with the given cutoff. Data of 0.3.0 has no other trace of a return.
func isSeenAfter(seen *store.Item, cutoff int64) bool {
	const closingSeconds = 2 // The revocation itself makes the user leave, within this time.
	if seen == nil {
		return false
	}
	wasOnline := len(seen.Value) > 0
	return seen.Version >= (cutoff+closingSeconds)*1000 || wasOnline && seen.Version >= cutoff*1000
}
