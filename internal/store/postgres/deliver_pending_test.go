package postgres_test

import (
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store/postgres"
)

// Each delivery leaves an old version of the group's row, which a long transaction keeps alive. A
// delivery must not read all those versions once for each of its messages.
func TestLargeDeliveryDuringLongTransaction(t *testing.T) {
	t.Parallel()
	s, db := openDuringLongTransaction(t)
	s.mustAppend(s.chain("k", slices.Repeat([]time.Duration{time.Hour}, 100)...))
	s.check(s.CreateGroup(t.Context(), "k", "g", 0, false))
	db.Exec("DO $$ BEGIN FOR i IN 1..500 LOOP UPDATE gopush.groups SET read = -1; END LOOP; END $$")
	const deliver = "SELECT FROM gopush.deliver_v2('{k}', '{g}', '{c}', '{100}', '{0}', '{f}', '{NULL}', false, 0, 0, 0, 0, 0)"
	if pages := pagesFetched(t, db, "gopush.groups", deliver); pages > 100 {
		t.Errorf("a delivery of 100 messages fetched %d pages of the table groups", pages)
	}
}

func TestPendingEntriesAreRemovedWithTheirGroup(t *testing.T) {
	t.Parallel()
	s, ctx := openClocked(t, postgres.Config{}), t.Context()
	for _, key := range []string{"destroyed", "deleted", "dropped"} {
		s.mustAppend(s.chain(key, time.Hour))
		s.check(s.CreateGroup(ctx, key, "g", 0, false))
		_, err := s.ReadGroup(ctx, message.GroupRead{Key: key, Group: "g", Consumer: "c"})
		s.check(err)
	}
	_, err := s.DestroyGroup(ctx, "destroyed", "g")
	s.check(err)
	s.wantRows("pending", 2)
	_, err = s.Delete(ctx, "deleted")
	s.check(err)
	s.wantRows("pending", 1)
	s.sweepAfter(32 * 24 * time.Hour)
	s.wantRows("pending", 0)
}
