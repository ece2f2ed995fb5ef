package postgres_test

import (
	"fmt"
	"testing"
	"time"

	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/testkit/server"
)

// openDuringLongTransaction opens a store in a database that keeps all row versions, as it does
// during pg_dump.
func openDuringLongTransaction(t *testing.T) (*clockedStore, *server.Database) {
	db := server.SharedPostgres(t).NewDatabase()
	s := openClocked(t, postgres.Config{DB: pg.Config{URL: db.URL()}})
	_, err := db.Connect().Exec(t.Context(), "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
	s.check(err)
	return s, db
}

// pagesFetched runs sql on a new connection, and returns how many pages of table it has fetched.
func pagesFetched(t *testing.T, db *server.Database, table, sql string) (pages int) {
	t.Helper()
	conn := db.Connect()
	_, err := conn.Exec(t.Context(), "BEGIN; "+sql)
	if err == nil {
		err = conn.QueryRow(t.Context(), "SELECT pg_stat_get_xact_blocks_fetched($1::text::regclass)", table).Scan(&pages)
	}
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

func TestAnnouncementsDuringLongTransaction(t *testing.T) {
	t.Parallel()
	_, db := openDuringLongTransaction(t)
	db.Exec(`INSERT INTO gopush.announcements
		SELECT n, 'dead', repeat('x', 200)::bytea, 'alone', true, now() - interval '1 day', now() - (10 + n) * interval '1 s'
		FROM generate_series(1, 10000) n`)
	const announce = "SELECT gopush.announce_v1('live', 'a', 'a:6970', 'store', true, false)"
	db.Exec(announce)
	var rows int
	db.Scan("SELECT count(*) FROM gopush.announcements", &rows)
	if rows != 1 {
		t.Errorf("the table has %d rows, want only the live node", rows)
	}
	if pages := pagesFetched(t, db, "gopush.announcements", announce); pages > 50 {
		t.Errorf("an announcement fetched %d pages, want only a few", pages)
	}
}

// Every append and every resume reads all versions of the row in the table meta.
func TestDroppingRecordsRarelyUpdatesMeta(t *testing.T) {
	t.Parallel()
	const keys = 10
	s := openClocked(t, postgres.Config{})
	for i := range keys {
		s.mustAppend(s.chain(fmt.Sprint("k", i), time.Second))
		s.sweepAfter(time.Minute)
	}
	s.sweepAfter(31*24*time.Hour - (keys+1)*time.Minute)
	s.wantRows("keys", keys)
	versions := map[int64]bool{}
	for range keys {
		s.sweepAfter(time.Minute + time.Millisecond)
		versions[s.number("SELECT xmin::text::bigint FROM gopush.meta")] = true
	}
	s.wantRows("keys", 0)
	if len(versions) > 1 {
		t.Errorf("%d sweeps have written %d versions of the row, want 1", keys, len(versions))
	}
}
