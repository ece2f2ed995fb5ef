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
