package postgres_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store/postgres"
)

func TestRowsOfVersionsLeaveWithTheirMessages(t *testing.T) {
	t.Parallel()
	s := openClocked(t, postgres.Config{})
	countRows := func() int64 {
		return s.number(`SELECT (SELECT count(*) FROM gopush.lineages) + (SELECT count(*) FROM gopush.series)
			+ (SELECT count(*) FROM gopush.series_chunks) + (SELECT count(*) FROM gopush.runs)`)
	}
	replace := func(key string, versionsPerName int) {
		entries := s.chain(key, slices.Repeat([]time.Duration{time.Hour}, 100)...)
		for i := range entries {
			e := &entries[i]
			e.Meta, e.Replaces, e.MaxStored = &message.Meta{Name: fmt.Sprint(i / versionsPerName)}, true, 2
		}
		s.mustAppend(entries)
	}
	replace("deleted", 100)
	_, err := s.Delete(t.Context(), "deleted")
	s.check(err)
	if countRows() != 0 {
		t.Errorf("a deleted key has %d rows", countRows())
	}
	replace("one name", 100)
	replace("many names", 2)
	if n := countRows(); n == 0 || n > 20 {
		t.Errorf("three messages have %d rows, want a few", n)
	}
	s.sweepAfter(2 * time.Hour)
	if countRows() != 0 {
		t.Errorf("expired messages have %d rows", countRows())
	}
}

func TestOnlyMigrationFromAnOlderDumpForgetsVersions(t *testing.T) {
	t.Parallel()
	s := openClocked(t, postgres.Config{})
	entries := s.chain("k", time.Hour)
	entries[0].Meta, entries[0].Replaces = &message.Meta{Name: "a"}, true
	s.mustAppend(entries)
	current, later := postgres.Part(), postgres.Part()
	later.Revision++
	s.check(s.DB().Migrate(t.Context(), later))
	s.wantRows("lineages", 1)

	// Restoring an older dump removes the marks of the revisions.
	drop := fmt.Sprintf("DROP INDEX gopush.store_revision_%d, gopush.store_revision_%d", current.Revision, later.Revision)
	s.check(s.DB().Write(t.Context(), nil, drop))
	s.check(s.DB().Migrate(t.Context(), current))
	s.wantRows("lineages", 0)
}
