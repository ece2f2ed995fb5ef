package fingerprints_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/access/fingerprints"
	"gopush/internal/store"
)

func TestNothingIsComparedWithoutSecretsOrAnIdentity(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	start(t, s, "A")
	if err := nodeWith("").Check(s.identity, s.all(t)); err != nil {
		t.Errorf("Check of a node without secrets = %v", err)
	}

	s.afterList = func() { t.Error("the store is read") }
	start(t, s, "")
	s.identity = ""
	start(t, s, "B")
	if err := fingerprints.Save(t.Context(), s, nodeWith("B").Secrets); err == nil {
		t.Error("Save succeeds without the salt")
	}
}

// countingStore counts the calls of a store.
type countingStore struct {
	*sharedStore
	reads, writes int
}

func (s *countingStore) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	s.reads++
	return s.sharedStore.ListItems(ctx, set, from, to, limit)
}

func (s *countingStore) PutItems(ctx context.Context, items []store.Item) error {
	s.writes++
	return s.sharedStore.PutItems(ctx, items)
}

func TestRunningNodeUsesTheStoreOnlyForNewSecrets(t *testing.T) {
	for _, tt := range []struct {
		secrets       string
		reads, writes int
	}{{"", 0, 0}, {"A", 1, 0}, {"A B", 1, 1}} {
		synctest.Test(t, func(t *testing.T) {
			s := &countingStore{sharedStore: newStore(t)}
			start(t, s.sharedStore, "A")
			s.created.Store(1)
			ctx, stop := context.WithTimeout(t.Context(), 5*time.Second)
			defer stop()
			fingerprints.Run(ctx, s, func() []string { return nodeWith(tt.secrets).Secrets })
			if s.reads != tt.reads || s.writes != tt.writes {
				t.Errorf("the secrets %q cause %d reads and %d writes, want %d and %d", tt.secrets, s.reads, s.writes, tt.reads, tt.writes)
			}
		})
	}
}
