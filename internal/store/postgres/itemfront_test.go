package postgres_test

import (
	"fmt"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/testkit/server"
)

// The queue has three ranges. The first keeps an item, so the front of the whole set never moves.
func TestPollsOfRangesSkipDeletedItems(t *testing.T) {
	t.Parallel()
	db, ctx := server.SharedPostgres(t).NewDatabase(), t.Context()
	s := openClocked(t, postgres.Config{DB: pg.Config{URL: db.URL(), MaxConnections: 1}})
	_, err := db.Connect().Exec(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
	s.check(err)
	items := []store.Item{{Set: "q", Name: "a"}}
	for i := range 1000 {
		items = append(items, store.Item{Set: "q", Name: fmt.Sprintf("%c%d", "bc"[i%2], i)})
	}
	s.check(s.PutItems(ctx, items))
	s.check(s.DeleteItems(ctx, items[1:]))

	entriesRead := func() int64 {
		s.number("SELECT 0 FROM pg_stat_force_next_flush()")
		return s.number("SELECT sum(pg_stat_get_tuples_returned(indexrelid)) FROM pg_index WHERE indrelid = 'gopush.items'::regclass")
	}
	poll := func(want string) (entries int64) {
		t.Helper()
		before := entriesRead()
		lists, err := s.ReadItems(ctx, []store.Span{{Set: "q", To: "b", Limit: 1}, {Set: "q", From: "b", To: "c", Limit: 1}})
		s.check(err)
		for _, from := range []string{"c5", "c"} {
			list, err := s.ListItems(ctx, "q", from, "", 1)
			s.check(err)
			lists = append(lists, list)
		}
		got := ""
		for i, list := range lists {
			for _, it := range list {
				got += fmt.Sprintf("%d:%s ", i, it.Name)
			}
		}
		if got != want {
			t.Errorf("the polls find %q, want %q", got, want)
		}
		return entriesRead() - before
	}
	if first, second := poll("0:a "), poll("0:a "); first < 1000 || second > 20 {
		t.Errorf("the polls read %d and %d index entries, want all and then only a few", first, second)
	}
	late := []store.Item{{Set: "q", Name: "b2"}, {Set: "q", Name: "c3"}}
	s.check(s.PutItems(ctx, late))
	poll("0:a 1:b2 3:c3 ")
	s.check(s.DeleteItems(ctx, late))
	poll("0:a ")
	if entries := poll("0:a "); entries > 20 {
		t.Errorf("after further jobs, the polls read %d index entries, want only a few", entries)
	}
}
