package users

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"gopush/internal/store"
)

// A revocation that ends before its tokens would make them valid again. So the nodes note the
// lifetimes of the JWTs that outlive Config.RevocationsKeep, and later revocations last as long.
// Such revocations may never end by themselves, so the oldest make room for new ones.

const (
	// lifetimeSet has an item for each such lifetime in whole days, until the tokens have ended. Its
	// name is the secondName of the lifetime.
	lifetimeSet = "users:lifetimes"

	day         = 24 * time.Hour
	maxLifetime = 36500 * day // also stands for a token without an end
	// notePause is the time after which a node notes a lifetime again.
	notePause = time.Hour

	// hashPrefix begins the result of hashUser. No user has it, because it is not UTF-8.
	hashPrefix = "\xff"
)

// notedLifetime describes the latest item that this node has added to lifetimeSet.
type notedLifetime struct {
	lifetime time.Duration
	at       time.Time
}

// NoteLifetime notes that the node has accepted a user's JWT with the given lifetime. It does no
// I/O.
func (s *Service) NoteLifetime(lifetime time.Duration) {
	if lifetime <= s.cfg.RevocationsKeep() || !s.followsTokens() {
		return
	}
	lifetime = (min(lifetime, maxLifetime) + day - 1).Truncate(day)
	now := s.cfg.Now()
	if last := s.noted.Load(); last != nil && lifetime <= last.lifetime && now.Sub(last.at) < notePause {
		return
	}

	s.noted.Store(&notedLifetime{lifetime, now})
	name := secondName(int64(lifetime / time.Second))
	s.notes.add(store.Item{Set: lifetimeSet, Name: name, Version: now.Unix(), Expires: now.Add(lifetime + notePause)})
}

func (s *Service) followsTokens() bool { return s.cfg.FollowsTokens != nil && s.cfg.FollowsTokens() }

// endOfTokens returns the Unix second by which the tokens that a revocation covers now will have
// ended. It returns 0 if Config.RevocationsKeep alone decides how long the revocation lasts.
func (s *Service) endOfTokens(ctx context.Context) (int64, error) {
	if !s.followsTokens() {
		return 0, nil
	}
	now, longest := s.cfg.Now(), int64(0)
	if last := s.noted.Load(); last != nil && now.Sub(last.at) < last.lifetime {
		longest = int64(last.lifetime / time.Second) // Its item may not be saved yet.
	}
	items, err := s.revocations.items().ListItems(ctx, lifetimeSet, "", "", 0)
	if err != nil {
		return 0, fmt.Errorf("read the lifetimes of accepted tokens: %w", err)
	}

	longest = slices.Max(appendSeconds([]int64{longest}, "", items))
	if longest == 0 {
		return 0, nil
	}
	return now.Add(2*syncOverlap).Unix() + longest, nil // The issuer's clock may be ahead.
}

// outlastTokens makes the new revocation r last as long as the tokens that it covers. An erased
// user's ID must not be kept for that long, so an erasure gets a second revocation under a hash.
func (s *Service) outlastTokens(ctx context.Context, r *revocation) error {
	end, err := s.endOfTokens(ctx)
	if err != nil || end == 0 {
		return err
	}
	if !r.IsErasure {
		r.Expires = end
		return nil
	}

	soon := s.cfg.Now().Add(syncOverlap).Unix() // An earlier Until would not fit into a row.
	hashed, err := s.revocations.create(ctx, revocation{hashUser(r.User), terms{Ahead: r.Ahead, Expires: end, Until: soon}})
	if err == nil {
		s.revocations.add(hashed)
	}
	return err
}

func hashUser(user string) string {
	hash := sha256.Sum256([]byte(user))
	return hashPrefix + string(hash[:16])
}

// makeRoom ends the oldest revocations if their number has reached the limit. It spares those that
// are younger than Config.RevocationsKeep. All nodes have the same revocations, so they choose the
// same ones without telling each other.
func (rs *revocations) makeRoom(ctx context.Context) error {
	rs.makingRoom.Lock()
	defer rs.makingRoom.Unlock()
	if rs.count() < rs.limit {
		return nil
	}
	now := rs.cfg.Now()
	cutoffs := rs.cutoffsBefore(now.Add(-rs.cfg.RevocationsKeep()).Unix(), now.Unix())
	if len(cutoffs) == 0 {
		return nil
	}

	// Ending some more than necessary spares the next revocations this work.
	floor := cutoffs[min(max(rs.count()-rs.limit, 0)+rs.limit/1000, len(cutoffs)-1)] + 1
	if err := rs.endInStore(store.WithReserve(ctx), secondName(cutoffs[0]), secondName(floor)); err != nil {
		return fmt.Errorf("end the oldest revocations: %w", err)
	}
	rs.mu.Lock()
	rs.floor = floor
	rs.mu.Unlock()
	rs.forgetExpired(now.Unix())
	return nil
}

// cutoffsBefore returns the sorted cutoffs below the limit of the revocations that still refuse
// tokens at the Unix second "now".
func (rs *revocations) cutoffsBefore(limit, now int64) (cutoffs []int64) {
	rs.mu.RLock()
	for t := range rs.byUser.all() {
		if t.Cutoff < limit && rs.applyFloor(t).Expires > now {
			cutoffs = append(cutoffs, t.Cutoff)
		}
	}
	rs.mu.RUnlock()
	slices.Sort(cutoffs)
	return cutoffs
}

// endInStore makes the stored revocations with from <= name < to refuse no more tokens. Those that
// still silence wake-ups remain.
func (rs *revocations) endInStore(ctx context.Context, from, to string) error {
	for {
		items, err := rs.items().ListItems(ctx, revokedSet, from, to, itemsPerCall)
		if err != nil || len(items) == 0 {
			return err
		}
		from = store.NameAfter(items[len(items)-1].Name)

		var shortened, ended []store.Item
		for i := range items {
			r, _ := revocationOf(&items[i])
			r.Expires = r.Cutoff
			if r.end() > rs.cfg.Now().Unix() {
				shortened = append(shortened, r.item())
			} else {
				ended = append(ended, items[i])
			}
		}
		if err := rs.items().PutItems(ctx, shortened); err != nil {
			return err
		}
		if err := rs.items().DeleteItems(ctx, ended); err != nil {
			return err
		}
	}
}

// applyFloor returns t as makeRoom has left it in the store. The caller holds rs.mu.
func (rs *revocations) applyFloor(t terms) terms {
	if t.Cutoff < rs.floor {
		t.Expires = t.Cutoff
	}
	return t
}
