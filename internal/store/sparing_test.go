package store_test

import (
	"context"
	"errors"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
)

// longKey is a store whose key has 100 messages, of which one is pending in a shared group.
type longKey struct {
	store.Backend
	pendingErr error
	groupsErr  error
}

func (longKey) UnexpiredInfo(context.Context, string) (store.Info, error) {
	return store.Info{Length: 100}, nil
}

func (k longKey) GroupsOf(context.Context, string) ([]message.Group, error) {
	return []message.Group{{Name: "workers", Pending: 1}}, k.groupsErr
}

func (k longKey) PendingRange(context.Context, string, string, message.PendingFilter) ([]message.Pending, error) {
	return nil, k.pendingErr
}

func TestReportOfABacklogEndsWithItsKeyButNotWithAFailure(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		key  longKey
		want error
	}{
		{longKey{groupsErr: message.ErrNoKey}, nil},
		{longKey{pendingErr: store.ErrUnavailable}, store.ErrUnavailable},
	} {
		var s store.Sparing
		s.SetLimit(200)
		s.Note("jobs", 100)

		// Only the second check reads the store.
		err := errors.Join(s.Recheck(t.Context(), tt.key), s.Recheck(t.Context(), tt.key))
		if !errors.Is(err, tt.want) || (s.Err() == nil) != (tt.want == nil) {
			t.Errorf("with %+v, Recheck = %v and the report is %v, want %v", tt.key, err, s.Err(), tt.want)
		}
	}
}

// laggingKey is like longKey, but its group has the given lag and no pending message.
type laggingKey struct {
	longKey
	lag int64
}

func (k laggingKey) GroupsOf(context.Context, string) ([]message.Group, error) {
	return []message.Group{{Name: "workers", Lag: k.lag}}, nil
}

func TestRecheckReadsOnlyWhatItNeeds(t *testing.T) {
	t.Parallel()
	unreadable := longKey{groupsErr: store.ErrUnavailable, pendingErr: store.ErrUnavailable}
	for _, tt := range []struct {
		name       string
		key        store.Backend
		limit      int
		noted      int
		checks     int
		isReported bool
	}{
		{"no report", unreadable, 200, 0, 2, false},
		{"a recent append", unreadable, 200, 150, 1, true},
		{"a key that has become short", unreadable, 400, 150, 2, false},
		{"workers that are behind", laggingKey{unreadable, 51}, 200, 150, 2, true},
		{"workers that have caught up", laggingKey{unreadable, 50}, 200, 150, 2, false},
	} {
		var s store.Sparing
		s.SetLimit(tt.limit)
		s.Note("jobs", tt.noted)

		for range tt.checks {
			if err := s.Recheck(t.Context(), tt.key); err != nil {
				t.Errorf("%s: Recheck = %v, want nil", tt.name, err)
			}
		}
		if err := s.Err(); (err != nil) != tt.isReported {
			t.Errorf("%s: Err = %v, want a report: %t", tt.name, err, tt.isReported)
		}
	}
}

func TestReportOfABacklogEndsWhenSparingIsTurnedOff(t *testing.T) {
	t.Parallel()
	var s store.Sparing
	s.SetLimit(200)
	s.Note("jobs", 100)
	s.SetLimit(0)
	if err := s.Err(); err != nil {
		t.Errorf("Err = %v, want nil", err)
	}
}
