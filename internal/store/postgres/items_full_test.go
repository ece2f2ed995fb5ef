package postgres

import (
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/testkit/server"
)

func TestDeletionSucceedsBesideAWriteToAFullDisk(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), server.SharedPostgres(t)
	schema := pg.Schema(db.Schema)
	s, err := Open(Config{DB: pg.Config{URL: db.URL(), Schema: schema, MaxConnections: 1}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	job := []store.Item{{Set: "s", Name: "job"}}
	if err := s.PutItems(ctx, job); err != nil {
		t.Fatal(err)
	}
	db.Exec(schema.Expand(`
		CREATE FUNCTION gopush.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER refuse BEFORE INSERT ON gopush.items EXECUTE FUNCTION gopush.refuse()`))

	deletion := toColumns(job)
	clear(deletion.values)
	results := s.commitItems(ctx, []itemColumns{toColumns([]store.Item{{Set: "s", Name: "new"}}), deletion})
	if pg.Code(results[0].Err) != pg.CodeDiskFull || results[1].Err != nil {
		t.Errorf("the results are %v, want a full disk for the new item only", results)
	}
	if count, err := s.CountItems(ctx, "s"); count != 0 || err != nil {
		t.Errorf("%d items are left (%v), want none", count, err)
	}
}
