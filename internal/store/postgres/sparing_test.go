package postgres_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/postgres"
)

func TestAppendReadsFewOfManyGroups(t *testing.T) {
	t.Parallel()
	const groups, appends, limit = 1000, 128, 3
	for _, test := range []struct {
		name, suffix string
		batch        int
	}{
		{"shared", "", 1},
		{"of users", store.UserSeparator + "ada", 1},
		{"batches", "", 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := openClocked(t, postgres.Config{MaxStoredPerKey: limit})
			s.Sparing().SetLimit(1000)
			s.mustAppend(s.chain("k", time.Hour))
			for i := range groups { // They have acknowledged all future messages.
				s.check(s.CreateGroup(t.Context(), "k", fmt.Sprint(i, test.suffix), 1<<62, false))
			}
			groupsRead := func() int64 {
				s.number("SELECT 0 FROM pg_stat_force_next_flush()")
				return s.number(`SELECT pg_stat_get_tuples_returned('gopush.groups'::regclass) + sum(pg_stat_get_tuples_returned(indexrelid))
					FROM pg_index WHERE indrelid = 'gopush.groups'::regclass`)
			}

			before := groupsRead()
			for range appends {
				s.mustAppend(s.chain("k", slices.Repeat([]time.Duration{time.Hour}, test.batch)...))
				if got := s.number("SELECT length FROM gopush.records"); got > limit+groups/16 {
					t.Fatalf("the key has %d messages, want at most %d above the limit", got, groups/16)
				}
			}
			if got := (groupsRead() - before) / appends; got > groups/3 {
				t.Errorf("an append reads %d of %d groups on average", got, groups)
			}
		})
	}
}
