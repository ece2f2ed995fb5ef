package users

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// noPositions is the service for positions of an app that has none.
type noPositions struct{ lastingPositions }

func (noPositions) KeptUntil(context.Context, string) (time.Time, error) { return time.Unix(0, 0), nil }

// openAfterToken returns a new node. Another one has accepted a JWT with the given lifetime.
func (f *fixture) openAfterToken(t *testing.T, lifetime time.Duration) *Service {
	t.Helper()
	other := f.open(t)
	other.NoteLifetime(lifetime)
	if err := other.notes.save(t.Context()); err != nil {
		t.Fatal(err)
	}
	s := f.open(t)
	s.SetGateway(emptyGateway{})
	s.SetPositions(noPositions{})
	return s
}

func TestRevocationLastsAsLongAsTheAcceptedTokens(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		lifetime, lasts time.Duration
		isExplicit      bool
	}{
		"short tokens":        {lifetime: day, lasts: day},
		"a long token":        {lifetime: 365 * day, lasts: 365 * day},
		"a token without exp": {lifetime: math.MaxInt64, lasts: maxLifetime},
		"an explicit setting": {lifetime: math.MaxInt64, lasts: day, isExplicit: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			f.cfg.FollowsTokens = func() bool { return !tt.isExplicit }
			s, start := f.openAfterToken(t, tt.lifetime), f.now
			_, err := s.Revoke(t.Context(), "stolen")
			_, erasureErr := s.RevokeForErasure(t.Context(), "erased")
			if err != nil || erasureErr != nil {
				t.Fatal(err, erasureErr)
			}
			if notes, _ := f.CountItems(t.Context(), lifetimeSet); (notes > 0) != (tt.lasts > day) {
				t.Errorf("%s: the store has %d notes of lifetimes", name, notes)
			}

			for _, age := range []time.Duration{tt.lasts, tt.lasts + time.Hour} {
				f.now = start.Add(age)
				for _, node := range []*Service{s, f.open(t)} {
					for _, user := range []string{"stolen", "erased"} {
						if got := node.Revoked(user, start.Unix()); got != (age == tt.lasts) || node.Revoked(user, start.Unix()+2) {
							t.Errorf("%s: after %v, the old token of %q is revoked: %v; a later one must never be", name, age, user, got)
						}
					}
				}
				items, _ := f.ListItems(t.Context(), revokedSet, "", "", 0)
				if age > day && strings.Contains(fmt.Sprint(items), "erased") {
					t.Errorf("%s: after %v, the store still has the ID of the erased user", name, age)
				}
			}
		})
	}
}

func TestUnsavedLifetimeCountsUntilItsTokenHasEnded(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.cfg.FollowsTokens = func() bool { return true }
	s, start := f.open(t), f.now
	s.NoteLifetime(10 * day)
	for age, counts := range map[time.Duration]bool{9 * day: true, 11 * day: false} {
		f.now = start.Add(age)
		if end, err := s.endOfTokens(t.Context()); err != nil || (end != 0) != counts {
			t.Errorf("after %v, endOfTokens = %d, %v; want an end: %v", age, end, err, counts)
		}
	}
}

func TestOldestRevocationMakesRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.cfg.FollowsTokens = func() bool { return true }
		s, other := f.openAfterToken(t, math.MaxInt64), f.open(t)
		s.revocations.limit, other.revocations.limit = 3, 3
		revoke := func(user string) error {
			f.now = f.now.Add(time.Minute)
			_, err := s.Revoke(t.Context(), user)
			return errors.Join(err, other.revocations.sync(t.Context()))
		}
		s.SetPositions(lastingPositions{})
		err := revoke("silenced")
		s.SetPositions(noPositions{})
		if err := errors.Join(err, revoke("oldest"), revoke("old")); err != nil {
			t.Fatal(err)
		}
		if err := revoke("early"); !errors.Is(err, ErrTooManyRevocations) {
			t.Errorf("while all revocations are younger than revocations_keep, Revoke = %v", err)
		}

		f.now = f.now.Add(2 * day)
		if err := errors.Join(revoke("new"), revoke("newest")); err != nil {
			t.Fatal(err)
		}
		other.revocations.limit++ // Leave the room that s has, so that both nodes agree exactly.
		if err := other.revocations.syncAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		for name, node := range map[string]*Service{"revoking": s, "other": other, "new": f.open(t)} {
			for user, want := range map[string]bool{"silenced": false, "oldest": false, "old": true, "new": true, "newest": true} {
				if node.Revoked(user, 0) != want {
					t.Errorf("on the %s node, %q is revoked: %v, want %v", name, user, !want, want)
				}
			}
			if banned, _ := node.Banned(t.Context(), []string{"silenced", "oldest"}); fmt.Sprint(banned) != "[silenced]" {
				t.Errorf("on the %s node, Banned = %q, want only the user who has positions", name, banned)
			}
		}
	})
}
