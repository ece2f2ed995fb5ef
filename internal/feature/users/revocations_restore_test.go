package users

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"gopush/internal/store"
)

// losingStore is a fixture that can lose its revocations.
type losingStore struct {
	*fixture
	created int64
	reads   int // calls of GetItems
}

func newLosingStore(t *testing.T) *losingStore {
	s := &losingStore{fixture: newFixture(t)}
	s.cfg.Store = s
	return s
}

func (s *losingStore) Created() int64 { return s.created }

func (s *losingStore) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	s.reads++
	return s.fixture.GetItems(ctx, set, names)
}

func (s *losingStore) lose(t *testing.T) {
	t.Helper()
	items, err := s.ListItems(t.Context(), revokedSet, "", "", 0)
	if err == nil {
		err = s.DeleteItems(t.Context(), items)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.created++
}

func TestRevocationsAreWrittenBackAfterALoss(t *testing.T) {
	t.Parallel()
	s := newLosingStore(t)
	running := newRevocations(&s.cfg)
	const count = itemsPerCall + 1
	for i := range count {
		mustRevoke(t, running, fmt.Sprint(i))
	}
	revokedAt := s.now.Unix()
	s.now = s.now.Add(2 * time.Hour)
	s.lose(t)
	early := newRevocations(&s.cfg) // This node starts before the revocations are back.
	if err := early.load(t.Context()); err != nil {
		t.Fatal(err)
	}

	s.failures = 1
	if err := running.restoreAfterLoss(t.Context()); err == nil {
		t.Error("the store has failed, but there is no error")
	}
	if err := running.restoreAfterLoss(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, rs := range map[string]*revocations{"early": early, "late": newRevocations(&s.cfg)} {
		if err := rs.sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		rs.readRestored(t.Context())
		if rs.count() != count || !rs.covers("0", revokedAt) || rs.covers("0", revokedAt+1) {
			t.Errorf("the %s node knows %d revocations, want %d that cover only the old tokens", name, rs.count(), count)
		}
	}
}

func TestNothingIsWrittenBackWithoutALossOrAfterTheEnd(t *testing.T) {
	t.Parallel()
	s := newLosingStore(t)
	rs := newRevocations(&s.cfg)
	mustRevoke(t, rs, "a")
	s.failures, s.reads = 1, 0
	if err := rs.restoreAfterLoss(t.Context()); err != nil || s.reads > 0 {
		t.Errorf("without a loss, there are %d reads and the error %v, want no call of the store", s.reads, err)
	}
	s.created++
	if err := rs.restoreAfterLoss(t.Context()); err != nil {
		t.Errorf("after a loss of other data, there is a write: %v", err)
	}

	s.failures, s.now = 0, s.now.Add(25*time.Hour)
	rs.forgetExpired(s.now.Unix())
	s.lose(t)
	err := rs.restoreAfterLoss(t.Context())
	if n, _ := s.CountItems(t.Context(), revokedSet); err != nil || n != 0 || len(rs.recent) != 0 {
		t.Errorf("the store has %d items and the node %d users, error %v; want none", n, len(rs.recent), err)
	}
}

func TestOrdinaryReminderCausesNoReadOfAllRevocations(t *testing.T) {
	t.Parallel()
	rs := newRevocations(&newFixture(t).cfg)
	if err := errors.Join(rs.load(t.Context()), rs.remindNodes(t.Context()), rs.sync(t.Context())); err != nil {
		t.Fatal(err)
	}
	if rs.reads.needsAll.Load() {
		t.Error("the node will read all revocations, although none was written back")
	}
}
