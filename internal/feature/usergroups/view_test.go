package usergroups_test

import (
	"context"
	"errors"
	"testing"

	"gopush/internal/feature/usergroups"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// failingAcks is a store that cannot save acknowledgements.
type failingAcks struct{ store.Groups }

func (failingAcks) Ack(context.Context, string, string, ...int64) (int, error) {
	return 0, store.ErrUnavailable
}

func TestAckIgnoresAMissingGroupButNotAFailure(t *testing.T) {
	t.Parallel()
	s := memory.New(memory.Config{})
	defer s.Close()
	if err := s.CreateGroup(t.Context(), "k", "workers", 0, true); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		store store.Groups
		group string
		want  error
	}{{s, "missing", nil}, {failingAcks{s}, "workers", store.ErrUnavailable}} {
		groups := usergroups.New(usergroups.Config{Groups: test.store}).ForBackend()
		if n, err := groups.Ack(t.Context(), "k", test.group, 1); n != 0 || !errors.Is(err, test.want) {
			t.Errorf("Ack(%q) = %d, %v; want 0, %v", test.group, n, err, test.want)
		}
	}
}
